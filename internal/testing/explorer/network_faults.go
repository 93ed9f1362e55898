package explorer

import (
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/objectstore/storetest"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// hosts resolves the other end of a network fault: the node selectors, "clients", one of toolHosts, or
// "quorum" for the controllers or ZooKeeper.
func (r *run) hosts(selectors []string) (hosts []string) {
	nodes := r.selectNodes(selectors)
	if slices.Contains(selectors, "quorum") {
		voters := r.nodesWhere(func(n *clustertest.Node) bool { return n.Roles != clustertest.Broker })
		nodes = append(nodes, voters...)
		for _, z := range r.cluster.ZooKeepers {
			hosts = append(hosts, z.Host)
		}
	}
	if slices.Contains(selectors, "clients") {
		hosts = append(hosts, clustertest.ClientHost)
	}
	for _, host := range toolHosts {
		if r.mirror != nil && (slices.Contains(selectors, "clients") || slices.Contains(selectors, host)) {
			hosts = append(hosts, host)
		}
	}
	for _, n := range nodes {
		hosts = append(hosts, n.Host)
	}
	return hosts
}

// cut holds back the bytes between nodes and other hosts until the next heal: both ways, or only in or out.
func (r *run) cut(s Step) {
	others := r.hosts(s.List("from"))
	var links []link
	for _, n := range r.beginFault(s) {
		r.cluster.Logf("%s: cut off from %v", n.Host, others)
		for _, other := range others {
			if s.Text("way") != "in" {
				links = append(links, link{n.Host, other})
			}
			if s.Text("way") != "out" {
				links = append(links, link{other, n.Host})
			}
		}
	}
	r.progress.change(func(f faults) {
		for _, l := range links {
			r.cluster.Net.Block(l.from, l.to)
			f.blocked[l] = true
		}
	})
}

// slowLinks delays what nodes send to other hosts until the next heal. The delay must be far below every
// timeout, because it excuses nothing.
func (r *run) slowLinks(s Step) {
	others := r.hosts(s.List("from"))
	for _, n := range r.selectNodes(s.List("node")) {
		for _, other := range others {
			r.cluster.Net.Delay(n.Host, other, s.Duration("delay"))
		}
	}
}

// refuse makes a firewall reject the other nodes' connections to a node. If that is only a broker, it still
// reaches its controller, so it has not failed.
func (r *run) refuse(s Step) {
	for _, n := range r.selectNodes(s.List("node")) {
		r.cluster.Logf("%s: refuses connections", n.Host)
		r.disturbed = r.disturbed || n.Roles != clustertest.Broker
		r.loss.survivorsMayLag = true
		r.progress.change(func(f faults) {
			for _, other := range r.cluster.Except(n) {
				r.cluster.Net.Refuse(other.Host, n.Host)
				f.refused[link{other.Host, n.Host}] = true
			}
		})
		if n.Roles == clustertest.Combined {
			// If it is the active controller, its successor fences its broker early.
			r.progress.interrupt(func(f faults) { f.down[n.Host] = true })
		}
	}
}

// checkNobodyFenced reports a broker that is fenced although every node runs and reaches the controller.
func (r *run) checkNobodyFenced() {
	if r.disturbed || r.triggers.anyCrashing() {
		return
	}
	for _, n := range r.brokers() {
		if b := imageOf(n).Broker(meta.NodeID(n.ID)); b != nil && b.Fenced {
			r.history.report(liveBrokerFenced, "%s runs and sends heartbeats, but is fenced", n.Host)
		}
	}
}

func (r *run) resetConnections(s Step) {
	for _, n := range r.beginFault(s) {
		r.progress.interrupt(func(f faults) { f.down[n.Host] = true }) // It may be fenced early.
		for _, other := range r.hosts([]string{"all", "quorum", "clients"}) {
			r.cluster.Net.Reset(n.Host, other)
		}
	}
}

// heal ends the network faults, and gives full disks room again.
func (r *run) heal() {
	r.cluster.Net.Heal()
	r.cluster.Store.SetFault(storetest.Healthy)
	r.progress.change(func(f faults) {
		clear(f.blocked)
		clear(f.refused)
		clear(f.noSpace)
		clear(f.unwritable)
	})
	for _, n := range r.cluster.Nodes {
		n.Faults().ClearRules()
		n.Disk.SetLimit(vfs.Usage{})
	}
}
