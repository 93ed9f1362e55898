package zookeeper

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/testing/explorer/search"
)

// link is one direction between two hosts.
type link struct{ from, to string }

// links returns the links between the hosts in node and those in from: both ways, or only in or out.
func (r *run) links(s search.Step) (links []link) {
	hosts, others := r.selectHosts(s.List("node")), r.selectHosts(s.List("from"))
	r.logf("between %v and %v", hosts, others)
	for _, host := range hosts {
		for _, other := range others {
			if host != other && s.Text("way") != "in" {
				links = append(links, link{host, other})
			}
			if host != other && s.Text("way") != "out" {
				links = append(links, link{other, host})
			}
		}
	}
	return links
}

// cut holds bytes back until the next heal.
func (r *run) cut(s search.Step) {
	for _, l := range r.links(s) {
		r.net.Block(l.from, l.to)
		r.impaired[l] = true
	}
}

// maxHarmlessDelay is the latency up to which a link counts as carrying a client's pings.
const maxHarmlessDelay = 50 * time.Millisecond

func (r *run) delay(s search.Step) {
	for _, l := range r.links(s) {
		r.net.Delay(l.from, l.to, s.Duration("by"))
		r.impaired[l] = r.impaired[l] || s.Duration("by") > maxHarmlessDelay
	}
}

// refuse makes a firewall reject the connections that the hosts in from make to those in node.
func (r *run) refuse(s search.Step) {
	for _, l := range r.links(append(slices.Clip(s), "way=in")) {
		r.net.Refuse(l.from, l.to)
	}
}

func (r *run) reset(s search.Step) {
	for _, l := range r.links(s) {
		r.net.Reset(l.from, l.to)
	}
}

// heal ends the network faults, and makes the disks fast again.
func (r *run) heal() {
	r.net.Heal()
	clear(r.impaired)
	for _, s := range r.servers {
		s.syncTime.Store(int64(r.Cluster.Duration("sync")))
	}
}
