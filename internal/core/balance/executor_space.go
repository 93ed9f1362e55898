package balance

import (
	"fmt"
	"slices"
	"time"
)

// freeTimeout is how long the files of a replica that has left may stay on the disk. Brokers delete them
// after log.segment.delete.delay.ms, which is a minute by default, and list them nowhere meanwhile.
const freeTimeout = 2 * time.Minute

// reliefDivisor makes a run wait only for deletions that free more than a thousandth of a disk.
const reliefDivisor = 1000

// roomFor is how many bytes a broker may take at once if a move is among them.
func (s *step) roomFor(m *Move, b *Broker) (bytes int64, known bool) {
	bytes, known = b.room(s.cfg.MaxDiskPercent)
	if known && m.overLimit {
		bytes = max(bytes, b.ampleRoom(s.cfg.MaxDiskPercent))
	}
	return bytes, known
}

// departure is a replica that has left a broker.
type departure struct {
	broker NodeID
	bytes  int64
	at     time.Time
}

// noteDepartures compares the view with the last one, so it also finds others' moves and deleted topics.
func (s *step) noteDepartures() {
	s.departures = slices.DeleteFunc(s.departures, func(d departure) bool {
		return s.now.Sub(d.at) >= freeTimeout
	})
	for i := range s.lastView {
		old := &s.lastView[i]
		left := old.Replicas
		if p := s.parts[old.ID]; p != nil {
			left = without(left, p.Replicas)
		}
		for _, id := range left {
			bytes := old.Size
			if slices.Contains(old.Adding, id) {
				bytes = old.Copied[id]
			}
			s.departures = append(s.departures, departure{id, bytes, s.now})
		}
	}
	s.lastView = append(s.lastView[:0], s.cluster.Partitions...)
}

// freeing returns the most that each broker has yet to free.
func (e *Executor) freeing() map[NodeID]int64 {
	bytes := map[NodeID]int64{}
	for _, d := range e.departures {
		bytes[d.broker] += d.bytes
	}
	return bytes
}

// waitForSpace reports whether a broker that was relieved still looks too full. The run must not end then:
// the broker may need more relief, and a new run would not know what it is about to free.
func (s *step) waitForSpace() bool {
	if !s.cfg.balancesAll() || s.now.Sub(s.finishedAt) >= freeTimeout {
		return false
	}
	freeing := s.freeing()
	for _, b := range s.cluster.Brokers {
		awaitsRelief := slices.ContainsFunc(b.Disks, func(d Disk) bool {
			return d.room(s.cfg.MaxDiskPercent) < 0 && freeing[b.ID] > d.Capacity/reliefDivisor
		})
		if awaitsRelief && !b.Down && !b.Drain {
			if s.status.Waiting == "" {
				s.status.Waiting = fmt.Sprintf("broker %d lacks space until it has deleted the replicas that were moved off it", b.ID)
			}
			return true
		}
	}
	return false
}
