package balance

import (
	"cmp"
	"slices"
)

// A copy ends only if it is faster than its partition is written. A leader also charges its throttle with
// what it sends to the followers in sync (KIP-73). So five partitions of three replicas that are each written
// at an eighth of the throttle never end if they move together. Two rules prevent that: a move waits until
// the throttle has room for its writes, and a leader's rate is raised by what its followers in sync use.

// throttleID names one of a broker's two throttles.
type throttleID struct {
	broker NodeID
	side   Side
}

// upkeep returns the bytes per second with which a partition's new records burden each throttle of a move.
func (s *step) upkeep(p *Partition, destinations []NodeID) map[throttleID]int64 {
	written := s.growth.rate(p.ID)
	if written == 0 || len(destinations) == 0 {
		return nil
	}
	followers := len(p.ISR) - 1 + len(destinations)
	upkeep := map[throttleID]int64{{p.Leader, LeaderSide}: written * int64(followers)}
	for _, id := range destinations {
		upkeep[throttleID{id, FollowerSide}] = written
	}
	return upkeep
}

// hasBandwidth reports whether half of each throttle would be left for old records. A move that needs more
// than that by itself runs beside quiet partitions only.
func (s *step) hasBandwidth(p *Partition, destinations []NodeID, t *traffic) bool {
	if s.cfg.Rate == 0 {
		return true
	}
	for id, needed := range s.upkeep(p, destinations) {
		rate, used := s.rateOf(id), t.upkeep[id]
		isQuiet := min(needed, used) <= rate/100
		if !isQuiet && used+needed > rate/2 {
			return false
		}
	}
	return true
}

// rateOf returns the throttle that applies at a running broker. A rate below MinRate may stand for one whose
// value is hidden.
func (s *step) rateOf(id throttleID) int64 {
	b := s.brokers[id.broker]
	if rate := b.Rates[id.side]; rate >= MinRate && s.cfg.Owner.IsForeignRate(rate) {
		return rate
	}
	return cmp.Or(b.FileRates[id.side], s.cfg.Rate)
}

// updateAllowances sets how much each leader's rate is raised. An allowance is at most what the followers in
// sync use, so the copies stay within Config.Rate. It may be a quarter of that rate less, because each change
// is a write to the cluster's metadata.
func (s *step) updateAllowances() {
	inSync := map[NodeID]int64{}
	for id, f := range s.running {
		p := s.parts[id]
		if len(f.Added()) > 0 && slices.Contains(f.From, p.Leader) {
			inSync[p.Leader] += s.growth.rate(id) * int64(len(p.ISR)-1)
		}
	}
	allowances, tolerance := map[NodeID]int64{}, s.cfg.Rate/4
	for id, used := range inSync {
		allowance := s.allowances[id]
		if allowance > used || allowance < used-tolerance {
			allowance = max(used-tolerance/2, 0)
		}
		allowances[id] = allowance
	}
	s.allowances = allowances
}
