package partition

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/kerr"
)

// roundWaiter waits for a round of confirmation.
type roundWaiter struct {
	round replica.Round
	fn    func(kerr.Code)
}

// ConfirmLeadership calls fn once: with None when the in-sync followers have shown that this broker still
// led at the time of the call, or with an error. fn runs as that of Await does.
func (p *Partition) ConfirmLeadership(fn func(kerr.Code)) {
	var n Notifications
	defer n.Wake()
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.leader == nil || p.Offline():
		n.complete(fn, kerr.NotLeaderOrFollower)
	case len(p.roundWaiters) >= maxCommitWaiters:
		n.complete(fn, kerr.NotEnoughReplicas)
	default:
		p.roundWaiters = append(p.roundWaiters, roundWaiter{p.leader.BeginRound(time.Now()), fn})
		p.confirming.Store(true)
		p.wakeFollowers()
		p.completeRoundWaiters(&n)
	}
}

// OwesConfirmation reports whether ConfirmLeadership waits for further fetches of a follower.
func (p *Partition) OwesConfirmation(id meta.NodeID) bool {
	if !p.confirming.Load() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.owesConfirmation(id)
}

func (p *Partition) owesConfirmation(id meta.NodeID) bool {
	return len(p.roundWaiters) > 0 && p.leader.OwesConfirmation(id)
}

// completeRoundWaiters collects those whose round is confirmed. The caller holds mu and leads.
func (p *Partition) completeRoundWaiters(n *Notifications) {
	if len(p.roundWaiters) == 0 {
		return
	}
	confirmed, done := p.leader.ConfirmedRound(), 0
	for ; done < len(p.roundWaiters) && p.roundWaiters[done].round <= confirmed; done++ {
		n.complete(p.roundWaiters[done].fn, kerr.None)
	}
	p.roundWaiters = slices.Delete(p.roundWaiters, 0, done)
	p.confirming.Store(len(p.roundWaiters) > 0)
}

// failRoundWaiters is due whenever p.leader changes, since rounds belong to one epoch. The caller holds mu.
func (p *Partition) failRoundWaiters(code kerr.Code, n *Notifications) {
	for _, w := range p.roundWaiters {
		n.complete(w.fn, code)
	}
	p.roundWaiters = nil
	p.confirming.Store(false)
}
