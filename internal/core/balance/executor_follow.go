package balance

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/ident"
)

// flight is a move that was started.
type flight struct {
	Move
	seenAt time.Time // when it was requested, or last listed as a reassignment

	// copied is the size of the new replicas outside the ISR. They have had it, with no other hindrance,
	// since copiedAt.
	copied   int64
	copiedAt time.Time

	// stuck is what has kept the move from ending since stuckSince. It is zero while the move can end.
	stuck      hindrance
	stuckSince time.Time
	cancels    int // the attempts to cancel it for this hindrance
	// abandoned means that the run does not wait for the move while it stays stuck. The move keeps its mark and
	// its throttles, because it continues by itself when the hindrance goes.
	abandoned bool

	reportedOutrun bool // Status.NewlyOutrun has named it during the present stall.
}

// hindrance is what keeps a move in flight from ending, however long it copies.
type hindrance struct {
	why        string
	brokerDown bool // Other hindrances may only mean that the view lags.
	curable    bool // Another destination or a later start could help, so the move is worth cancelling.
	crowded    bool // The move must make way, because the moves in flight use up a throttle.
}

// followMoves notes the moves that have ended, and gives up those that cannot.
func (s *step) followMoves() {
	crowded := s.crowdedOut()
	for _, id := range slices.SortedFunc(maps.Keys(s.running), ident.TopicPartition.Compare) {
		f, p := s.running[id], s.parts[id]
		f.abandoned = false
		switch {
		case p == nil: // The topic was deleted.
			delete(s.running, id)
		case p.Reassigning() && !slices.Equal(without(p.Replicas, p.Removing), f.To):
			s.fail(id, "another client keeps reassigning it")
		case p.Reassigning():
			f.seenAt = s.now
			s.giveUpIfStuck(f, p, cmp.Or(s.hindranceOf(p), crowded[id]))
		case slices.Equal(p.Replicas, f.To) && len(without(f.Added(), p.ISR)) == 0:
			delete(s.running, id)
			s.finished++
			s.finishedBytes += int64(len(f.Added())) * p.Size
			s.progressAt, s.finishedAt, s.elections[id] = s.now, s.now, 0
		case s.now.Sub(f.seenAt) < settleTimeout:
		case f.cancels > 0 && f.stuck.crowded: // Making way for another move is no failure.
			delete(s.running, id)
			s.outdated = true
		default:
			why := "its moves were cancelled or had no effect on its replicas"
			if f.cancels > 0 {
				why = "its last move was cancelled, because " + f.stuck.why
			}
			s.fail(id, why)
		}
	}
}

// minBytesLeft is the room that a copy needs while it is outside the ISR. Sizes may suggest less, because the
// copy can be the largest replica after the leader has compacted its log.
const minBytesLeft = 1 << 20

// hindranceOf returns the hindrances whose cause the view shows.
func (s *step) hindranceOf(p *Partition) hindrance {
	copying := without(p.Adding, p.ISR)
	for _, id := range p.Adding {
		if !s.isUp(id) {
			return hindrance{why: fmt.Sprintf("destination broker %d is down", id), brokerDown: true, curable: true}
		}
	}
	if !s.isUp(p.Leader) {
		return hindrance{why: "it has no running leader to copy from", brokerDown: true}
	}
	for _, id := range copying {
		if slices.Contains(p.NoLog, id) {
			why := fmt.Sprintf("destination broker %d has no replica of the partition in an online log directory", id)
			return hindrance{why: why, curable: true}
		}
		if free, known := p.Free[id]; known && max(p.bytesLeft(id), minBytesLeft) > free {
			return hindrance{why: fmt.Sprintf("the disk of destination broker %d is too full", id), curable: true}
		}
	}
	if len(copying) > 0 {
		return hindrance{}
	}
	// Older controllers end a reassignment only when the whole target is in sync.
	if behind := without(without(p.Replicas, p.Removing), p.ISR); len(behind) > 0 {
		return hindrance{why: fmt.Sprintf("the controller waits for its replica on broker %d to join the ISR", behind[0])}
	}
	return hindrance{why: "the controller has not completed its reassignment"}
}

// lackOfProgress is a hindrance if the new replicas have kept their size for copyTimeout. That covers the
// causes which the view does not show, such as a disk quota. The partition's own traffic may also be using up
// the throttle for a while, so a partial copy is worth discarding only on a disk that is above its limit.
func (s *step) lackOfProgress(f *flight, p *Partition) hindrance {
	copying := without(p.Adding, p.ISR)
	var copied int64
	for _, id := range copying {
		copied += p.Copied[id]
	}
	if copied != f.copied || f.copiedAt.IsZero() {
		f.copied, f.copiedAt = copied, s.now
	}
	if s.now.Sub(f.copiedAt) < copyTimeout {
		return hindrance{}
	}
	overLimit := slices.ContainsFunc(copying, func(id NodeID) bool {
		room, _ := s.brokers[id].room(s.cfg.MaxDiskPercent)
		return room < 0
	})
	const format = "its copy to broker %d makes no progress (check that broker's log and the throttle)"
	nothingCopied := copied == 0 && len(copying) == len(p.Adding)
	return hindrance{why: fmt.Sprintf(format, copying[0]), curable: overLimit || nothingCopied}
}

// giveUpIfStuck bounds the wait for any hindrance. Then it cancels the move if that helps and is safe, and
// abandons it otherwise. An abandoned move is still cancelled once that has become safe.
func (s *step) giveUpIfStuck(f *flight, p *Partition, h hindrance) {
	if h.why == "" {
		h = s.lackOfProgress(f, p)
	} else {
		f.copiedAt = s.now
	}
	if h.why != f.stuck.why {
		f.cancels = 0
		// A destination that keeps restarting alternates between two hindrances, which share one wait.
		if !h.curable || !f.stuck.curable {
			f.stuckSince = s.now
		}
	}
	f.stuck = h
	if s.scope == scopeNothing { // The wait begins when the Executor may cancel again.
		f.stuckSince = s.now
		return
	}
	if f.stuck.why == "" {
		return
	}
	lasted, limit := s.now.Sub(f.stuckSince), s.cfg.DownTimeout
	if f.stuck.crowded { // The writes may fall again, but a small copy is not worth a long wait.
		limit = min(limit, s.timeToRepeat(p))
	}
	if !f.stuck.brokerDown {
		limit = max(limit, settleTimeout)
		if lasted < settleTimeout {
			return
		}
	}
	switch {
	case lasted < limit:
		if s.status.Waiting == "" {
			s.status.Waiting = fmt.Sprintf("the move of %v cannot finish, because %s", p.ID, f.stuck.why)
		}
	case f.stuck.curable && s.safeToCancel(p) && f.cancels < maxCancels:
		f.cancels++
		s.actions.Cancel = append(s.actions.Cancel, p.ID)
	default:
		f.abandoned = true
	}
}

// WhyCancelled returns the reason for an entry of the last step's Actions.Cancel.
func (e *Executor) WhyCancelled(id ident.TopicPartition) string { return e.running[id].stuck.why }

// safeToCancel reports whether the old replicas suffice. Cancelling deletes the new ones, and where unclean
// elections are enabled the controller does that even to the only replica in sync. The view is a moment old,
// so a new replica that is in sync is given up only if two old ones are.
func (s *step) safeToCancel(p *Partition) bool {
	old := without(p.ISR, p.Adding)
	needed := 1
	if len(old) < len(p.ISR) {
		needed = 2
	}
	old = slices.DeleteFunc(old, func(id NodeID) bool { return !s.isUp(id) })
	return len(old) >= needed && s.isUp(p.Leader)
}

// awaited counts the moves in flight that the run waits for.
func (e *Executor) awaited() (n int) {
	for _, f := range e.running {
		if !f.abandoned {
			n++
		}
	}
	return n
}

// allBlocked returns the partitions that the latest plan could not move, and those of abandoned moves.
func (e *Executor) allBlocked() []Blocked {
	if e.awaited() == len(e.running) {
		return e.blocked
	}
	all := slices.DeleteFunc(slices.Clone(e.blocked), func(b Blocked) bool { return e.running[b.ID] != nil })
	for id, f := range e.running {
		if f.abandoned {
			all = append(all, Blocked{id, f.stuck.why + " (the move is not cancelled)"})
		}
	}
	slices.SortFunc(all, func(a, b Blocked) int { return a.ID.Compare(b.ID) })
	return all
}
