package quota

import "time"

// evictionSamples is the number of entries that Slots.Add chooses from.
const evictionSamples = 16

// Slots bounds a table of accounts, and chooses the entry that a new one replaces. It needs no notice of an
// entry's use, so requests that find their account write nothing that other accounts share.
//
// An evicted account starts anew, which is in its client's favour. One account for all further clients would
// instead throttle each of them for the others.
type Slots[E any] struct {
	Max int // the number of entries; at least one is kept

	entries []E
	turn    int // selects the samples of the next eviction
}

// Add gives e a slot. If all are taken, it evicts the entry with the earliest busyUntil among a few that are
// spread over the table. busyUntil is the time of an entry's latest use, plus the throttle time that it got.
// So idle accounts go first and throttled ones last.
func (s *Slots[E]) Add(e E, busyUntil func(E) time.Time) (evicted E, ok bool) {
	n := len(s.entries)
	if n < max(s.Max, 1) {
		s.entries = append(s.entries, e)
		return evicted, false
	}
	s.turn = (s.turn + 1) % n
	victim, earliest := s.turn, busyUntil(s.entries[s.turn])
	samples := min(n, evictionSamples)
	for sample := 1; sample < samples; sample++ {
		i := (s.turn + sample*n/samples) % n
		if until := busyUntil(s.entries[i]); until.Before(earliest) {
			victim, earliest = i, until
		}
	}
	evicted = s.entries[victim]
	s.entries[victim] = e
	return evicted, true
}
