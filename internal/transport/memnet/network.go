// Package memnet is an in-memory TCP network for tests: named hosts, buffered connections, partitions and
// host failures. It fails with the operating system's error codes, so code that tells a dead peer from a
// silent one behaves as it does on real sockets.
//
// The network starts no goroutines and blocks only on sync.Cond, so it works inside a testing/synctest
// bubble.
package memnet

import (
	"net/netip"
	"sync"
	"time"
)

// Network is a set of hosts and the links between them. It is safe for concurrent use.
type Network struct {
	mu       sync.Mutex // guards everything in the package
	changed  sync.Cond  // dialers wait here for a link or a host to come back
	hosts    map[string]*Host
	names    map[string][]string // the hosts that a dial of each name reaches, as SetName gave them
	conns    map[*conn]struct{}
	blocked  map[link]bool
	refused  map[link]bool
	isolated map[string]bool
	delays   map[link]time.Duration
	latency  time.Duration
}

// link is one direction between two hosts.
type link struct{ from, to string }

// New returns a network without hosts or latency.
func New() *Network {
	n := &Network{
		hosts: map[string]*Host{}, conns: map[*conn]struct{}{},
		blocked: map[link]bool{}, refused: map[link]bool{}, isolated: map[string]bool{},
		delays: map[link]time.Duration{}, names: map[string][]string{},
	}
	n.changed.L = &n.mu
	return n
}

// Host returns the running host of that name, and boots it if it is new, killed or powered off. A name keeps
// its IP address across boots. The Host of an earlier boot stays dead, so goroutines that outlive a simulated
// crash cannot reach the network.
func (n *Network) Host(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	previous := n.hosts[name]
	if previous != nil && previous.state == running {
		return previous
	}
	number := len(n.hosts) + 1
	h := &Host{
		net: n, name: name, listeners: map[uint16]*listener{},
		ip: netip.AddrFrom4([4]byte{192, 168, byte(number >> 8), byte(number)}),
	}
	if previous != nil {
		h.ip = previous.ip
		previous.state = killed // the new kernel resets the connections that it does not know
	}
	n.hosts[name] = h
	n.wakeAll()
	return h
}

// SetName makes dials of a name reach the given hosts, as a DNS record with their addresses would. It takes
// precedence over a host of that name. Open connections stay as they are.
func (n *Network) SetName(name string, hosts ...string) { n.update(func() { n.names[name] = hosts }) }

// Hang boots a host that accepts connections on ports and reads nothing, as a paused process does.
func (n *Network) Hang(name string, ports ...uint16) {
	h := n.Host(name)
	n.update(func() {
		for _, port := range ports {
			h.bind(port)
		}
	})
}

// SetLatency delays the bytes written from now on by d. Under synctest, some latency keeps a busy exchange
// from stopping the clock.
func (n *Network) SetLatency(d time.Duration) { n.update(func() { n.latency = d }) }

// Delay adds d to the latency of the bytes that one host writes to another, until Heal.
func (n *Network) Delay(from, to string, d time.Duration) {
	n.update(func() { n.delays[link{from, to}] = d })
}

// Block makes a one-way partition. Until Heal, bytes from one host to the other are held back and its dials
// hang. The other direction works: requests arrive, and their replies do not.
func (n *Network) Block(from, to string) { n.update(func() { n.blocked[link{from, to}] = true }) }

// Partition blocks both directions between two hosts.
func (n *Network) Partition(a, b string) {
	n.update(func() { n.blocked[link{a, b}], n.blocked[link{b, a}] = true, true })
}

// Isolate partitions a host from every other host.
func (n *Network) Isolate(name string) { n.update(func() { n.isolated[name] = true }) }

// Refuse acts as a firewall that rejects what one host dials to another: until Heal, its dials are refused,
// and the connections that it has dialed are aborted. Connections that the other host dials are not affected.
func (n *Network) Refuse(from, to string) {
	n.update(func() {
		n.refused[link{from, to}] = true
		for c := range n.conns {
			if c.dialed && c.host.name == from && c.peer.host.name == to {
				c.aborted, c.peer.aborted = true, true
			}
		}
	})
}

// Heal ends all partitions, refusals and delays. The bytes that were held back arrive, as TCP would
// retransmit them.
func (n *Network) Heal() {
	n.update(func() {
		clear(n.blocked)
		clear(n.refused)
		clear(n.isolated)
		clear(n.delays)
	})
}

// Reset aborts the open connections between two hosts, as a firewall that lost its state would.
func (n *Network) Reset(a, b string) {
	n.update(func() {
		for c := range n.conns {
			if l := (link{c.host.name, c.peer.host.name}); l == (link{a, b}) || l == (link{b, a}) {
				c.aborted = true
			}
		}
	})
}

// Connections returns the number of open connections that one host has dialed to another.
func (n *Network) Connections(from, to string) (count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if c.dialed && !c.closed && c.host.name == from && c.peer.host.name == to {
			count++
		}
	}
	return count
}

// update changes the topology and lets every blocked call check its condition again.
func (n *Network) update(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
	n.wakeAll()
}

func (n *Network) wakeAll() {
	n.changed.Broadcast()
	for c := range n.conns {
		c.wake()
	}
}

// delivers reports whether packets get from one host to another.
func (n *Network) delivers(from, to *Host) bool {
	if from.state == poweredOff || to.state == poweredOff {
		return false
	}
	return from.name == to.name ||
		!n.blocked[link{from.name, to.name}] && !n.isolated[from.name] && !n.isolated[to.name]
}

// waitUntil waits for cond, but not past until. The zero time is no limit.
func waitUntil(cond *sync.Cond, until time.Time) {
	if !until.IsZero() {
		defer time.AfterFunc(time.Until(until), func() { broadcast(cond) }).Stop()
	}
	cond.Wait()
}

// broadcast takes the lock first, so that it cannot overtake a goroutine that is about to wait.
func broadcast(cond *sync.Cond) {
	cond.L.Lock()
	defer cond.L.Unlock()
	cond.Broadcast()
}
