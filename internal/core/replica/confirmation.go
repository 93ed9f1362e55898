package replica

import "github.com/kalda/kalda/internal/core/meta"

// A leader that was replaced without learning of it can commit nothing, but it could answer reads from its
// old state. Before such a read it starts a round of confirmation, as Raft's ReadIndex does. A successor
// comes from the ISR, so there was none if every member still follows this epoch after the round began.
//
// A fetch that merely arrives after that moment may have been sent long before. The next one on its
// connection was sent after the answer, so only that one counts.

// Round numbers the confirmations of one leader epoch, from 1.
type Round int64

// confirmation is a follower's progress through the rounds.
type confirmation struct {
	current   Round // when its last fetch arrived
	confirmed Round
}

func (c *confirmation) onFetch(sameConnection bool, current Round) {
	if sameConnection {
		c.confirmed = max(c.confirmed, c.current)
	}
	c.current = current
}

// BeginRound starts a confirmation.
func (l *Leader) BeginRound() Round {
	l.round++
	return l.round
}

// ConfirmedRound returns the newest round that every member of the maximal ISR has confirmed.
func (l *Leader) ConfirmedRound() Round {
	confirmed := l.round
	for i := range l.followers {
		if f := &l.followers[i]; l.inMaximalISR(f.Replica) {
			confirmed = min(confirmed, f.confirmation.confirmed)
		}
	}
	return confirmed
}

// OwesConfirmation reports whether a follower's fetch should be answered at once, so that it sends the next.
func (l *Leader) OwesConfirmation(id meta.NodeID) bool {
	f := l.follower(id)
	return f != nil && l.inMaximalISR(id) && f.confirmation.confirmed < l.round
}

// inMaximalISR also counts a replica whose addition the controller may have committed already (KIP-497).
func (l *Leader) inMaximalISR(id meta.NodeID) bool { return l.InISR(id) || l.pending.has(id) }
