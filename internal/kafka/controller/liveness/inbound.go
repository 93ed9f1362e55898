package liveness

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
)

// Conn is a connection that a controller listener has accepted. A *wire.Conn implements it.
type Conn interface {
	// OnHangUp has fn called once, when the client stops sending or the connection is closed.
	OnHangUp(fn func())
}

// link names one of the two connections that a node keeps to a controller.
type link struct {
	node       meta.NodeID
	heartbeats bool // otherwise it carries the quorum's requests
}

// Inbound tracks the connections that other nodes have opened to this controller. The kernel closes them when
// a process dies, so an open one shows that a refused dial was not caused by a death.
//
// Only the newest connection of a link counts, because a power loss leaves older ones half open. A sender's
// id is not verified: a false one can only make the controller wait for the session timeout, or fence a
// broker that refuses connections and has none open. Inbound holds at most two entries for each open
// connection, and is safe for concurrent use.
type Inbound struct {
	onHangUp func(meta.NodeID)

	mu     sync.Mutex
	seen   map[Conn]bool
	newest map[link]Conn
}

// NewInbound returns an Inbound that calls onHangUp after a node's connection has ended.
func NewInbound(onHangUp func(meta.NodeID)) *Inbound {
	return &Inbound{onHangUp: onHangUp, seen: map[Conn]bool{}, newest: map[link]Conn{}}
}

// Observe attributes conn to the sender of req, unless an earlier request on it has named one.
func (in *Inbound) Observe(conn Conn, req kmsg.Request) {
	l := linkOf(req)
	if l.node < 0 {
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.seen[conn] {
		in.seen[conn], in.newest[l] = true, conn
		conn.OnHangUp(func() { in.remove(conn, l) })
	}
}

func (in *Inbound) remove(conn Conn, l link) {
	in.mu.Lock()
	delete(in.seen, conn)
	if in.newest[l] == conn {
		delete(in.newest, l)
	}
	in.mu.Unlock()
	in.onHangUp(l.node)
}

// Connected reports whether the node has a connection open.
func (in *Inbound) Connected(id meta.NodeID) bool {
	return in.Heartbeating(id) || in.isOpen(link{id, false})
}

// Heartbeating reports whether the connection for the broker's heartbeats is open.
func (in *Inbound) Heartbeating(id meta.NodeID) bool { return in.isOpen(link{id, true}) }

func (in *Inbound) isOpen(l link) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.newest[l] != nil
}

// linkOf returns a link with a negative node if req does not name its sender.
func linkOf(req kmsg.Request) link {
	switch r := req.(type) {
	case *kmsg.BrokerHeartbeatRequest:
		return link{meta.NodeID(r.BrokerID), true}
	case *kmsg.FetchRequest:
		if r.Version >= 15 {
			return link{node: meta.NodeID(r.ReplicaState.ID)}
		}
		return link{node: meta.NodeID(r.ReplicaID)}
	case *kmsg.VoteRequest:
		if len(r.Topics) > 0 && len(r.Topics[0].Partitions) > 0 {
			return link{node: meta.NodeID(r.Topics[0].Partitions[0].CandidateID)}
		}
	case *kmsg.BeginQuorumEpochRequest:
		if len(r.Topics) > 0 && len(r.Topics[0].Partitions) > 0 {
			return link{node: meta.NodeID(r.Topics[0].Partitions[0].LeaderID)}
		}
	}
	return link{node: meta.NoNode}
}
