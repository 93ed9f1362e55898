package raft

import (
	"context"
	"iter"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/quorum"
)

// Leadership is who leads, as far as one node knows. Like [Status], it may be out of date, so two nodes can
// both be Leading for a moment. Their terms differ, which makes Term a fencing token.
type Leadership struct {
	Leader  int // 0 if none is known
	Term    uint64
	Leading bool // this node leads, and its state machine has applied the commands of all earlier terms
}

// WatchLeadership yields the current leadership, and then each change, until ctx ends or the node stops. If
// the node stops, the last value has no leader.
//
// Any number of loops may run, and they may call the Node. A slow loop delays nothing and gets only the
// latest state; a new Term tells it that another member may have led meanwhile.
func (n *Node) WatchLeadership(ctx context.Context) iter.Seq[Leadership] {
	return func(yield func(Leadership) bool) {
		waitCtx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(n.ctx, cancel)()
		var last Leadership
		for first := true; ctx.Err() == nil; first = false {
			stopped := n.ctx.Err() != nil
			current := n.leadership()
			if (first || current != last) && !yield(current) {
				return
			}
			if stopped {
				return
			}
			last = current
			n.awaitLeadershipChange(waitCtx, last)
		}
	}
}

func (n *Node) leadership() Leadership {
	if q := n.quorum.Load(); q != nil {
		return n.leadershipOf(q.Status())
	}
	return Leadership{}
}

func (n *Node) leadershipOf(s quorum.Status) Leadership {
	l := Leadership{Term: uint64(s.Epoch)}
	if n.ctx.Err() == nil && (s.InSync || s.Role == kraft.Follower.String()) {
		l.Leader = int(s.Leader)
	}
	l.Leading = l.Leader == n.cfg.ID && s.Active && n.applier.firstUnapplied() >= n.inheritedEnd.Load()
	return l
}

// awaitLeadershipChange returns when the leadership differs from last, or ctx has ended.
func (n *Node) awaitLeadershipChange(ctx context.Context, last Leadership) {
	changed := func(s quorum.Status) bool { return n.leadershipOf(s) != last }
	for attempt := 0; ctx.Err() == nil && n.leadership() == last; attempt++ {
		q := n.quorum.Load()
		replaying := last.Leader == n.cfg.ID && !last.Leading
		if q == nil || replaying {
			_ = n.backOff(ctx, attempt) // The engine does not announce the end of these states.
		} else if _, err := q.Await(ctx, changed); err != nil {
			<-ctx.Done() // The node stops after its engine.
		}
	}
}
