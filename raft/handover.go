package raft

import (
	"context"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/quorum"
)

// Elections compare logs, not state machines. So a member that is restoring a snapshot or replaying its log
// can win, and must if its log is the longest. Such a leader takes no proposals, and hands over to a voter
// that has applied everything. That voter has nothing to replay, so the leadership does not move again.

// isReplaying reports whether this leader has yet to apply commands of earlier terms.
func (n *Node) isReplaying() bool {
	s := n.quorum.Load().Status()
	return int(s.Leader) == n.cfg.ID && (!s.Active || n.applier.firstUnapplied() < n.inheritedEnd.Load())
}

// handOverWhileReplaying runs until the node stops.
func (n *Node) handOverWhileReplaying() {
	var epoch int32
	elected := func(s quorum.Status) bool { return int(s.Leader) == n.cfg.ID && s.InSync && s.Epoch > epoch }
	for {
		s, err := n.quorum.Load().Await(n.ctx, elected)
		if err != nil {
			return
		}
		epoch = s.Epoch
		for n.isReplaying() {
			successor, found := n.findCaughtUpVoter()
			// The pause saves an election if this node is only a little behind.
			if !clock.Sleep(n.ctx.Done(), n.cfg.ElectionTimeout/2) {
				return
			}
			if found && n.isReplaying() {
				n.cfg.Logger.Info("handing over the leadership, because the state machine is behind", "successor", successor)
				n.callEngine(n.ctx, kraft.TransferRequest{To: kraft.ID(successor)})
			}
		}
	}
}

// findCaughtUpVoter looks for another voter that has applied every committed command.
func (n *Node) findCaughtUpVoter() (id int, found bool) {
	s := n.Status()
	voters := n.quorum.Load().Voters()
	for _, in := range n.identifyPeers(n.ctx, s.Voters) {
		if in.err != nil || in.Identity.ID == n.cfg.ID || in.Applied == nil || *in.Applied < s.CommitIndex {
			continue
		}
		// A member that has lost its folder answers at a voter's address, but cannot lead.
		if slices.ContainsFunc(voters, func(v kraft.Voter) bool { return v.Dir == in.Identity.Folder }) {
			return in.Identity.ID, true
		}
	}
	return 0, false
}

// awaitMachineOf waits until a voter has applied what this node has applied now. It returns false if the
// voter still reports less after half an election timeout. A silent voter is left to the engine.
func (n *Node) awaitMachineOf(ctx context.Context, id int) bool {
	s := n.Status()
	i := slices.IndexFunc(s.Voters, func(p Peer) bool { return p.ID == id })
	if i < 0 {
		return true
	}
	deadline := time.Now().Add(n.cfg.ElectionTimeout / 2)
	for attempt := 0; ; attempt++ {
		in := n.identify(ctx, s.Voters[i])
		if in.Applied == nil || *in.Applied >= s.AppliedIndex {
			return true
		}
		if time.Now().After(deadline) || n.backOff(ctx, attempt) != nil {
			return false
		}
	}
}
