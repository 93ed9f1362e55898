package explorer

import (
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

// directName leads to a node whatever its addresses are. Clients use it: only the nodes must follow a move.
func directName(n *clustertest.Node) string { return "direct-" + n.Host }

// addrUnder returns the address of a node's listener for clients under another name.
func addrUnder(n *clustertest.Node, name string) string {
	return name + strings.TrimPrefix(n.Addr(), n.Host)
}

// move kills brokers, which come back under other advertised addresses. A single one gets a new name, and its
// old one no longer resolves. Several get each other's. Controllers keep theirs, which are in the voter set.
func (r *run) move(s Step) {
	r.disturbed = true
	nodes := r.plainBrokers(s)
	r.killNodes(s, nodes...)
	var names []string
	for _, n := range nodes {
		names = append(names, r.machines[n].advertised)
	}
	if len(names) == 1 {
		r.cluster.Net.SetName(names[0], "nowhere")
		names[0] += "-moved"
	}
	for i, n := range nodes {
		name := names[(i+1)%len(names)]
		r.cluster.Logf("%s: advertises %s", n.Host, name)
		r.cluster.Net.SetName(name, n.Host)
		r.machines[n].advertised = name
		n.Properties = append([]string{"advertised.listeners=PLAINTEXT://" + addrUnder(n, name)}, r.balancer...)
	}
}

// misroute restarts nodes at each other's IP addresses, as Kubernetes may: for a while, each one's name leads
// to the next. The connections that were opened meanwhile stay open when the names are right again.
func (r *run) misroute(s Step) {
	nodes := r.beginFault(s)
	r.killNodes(s, nodes...)
	for i, n := range nodes {
		r.cluster.Net.SetName(r.machines[n].advertised, nodes[(i+1)%len(nodes)].Host)
	}
	r.launch(nodes)
	r.wait(s.Duration("for"))
	for _, n := range nodes {
		r.cluster.Net.SetName(r.machines[n].advertised, n.Host)
	}
	r.progress.interrupt(func(f faults) {
		for _, n := range nodes {
			for _, other := range slices.Concat(r.progress.voters, r.progress.brokers) {
				f.refused[link{other, n.Host}] = true
			}
			if slices.Contains(r.progress.voters, n.Host) {
				// A connection from before the change may keep it the leader, while no heartbeat reaches it.
				for _, broker := range r.progress.brokers {
					f.down[broker] = true
				}
			}
		}
	})
}
