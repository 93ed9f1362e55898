package balance

import (
	"cmp"
	"maps"
	"slices"
)

// A copy ends only if it is faster than its partition is written. A leader also charges its throttle with
// what it sends to the followers in sync (KIP-73). So five partitions of three replicas that are each written
// at an eighth of the throttle never end if they move together. Two rules prevent that: a move waits until
// the throttle has room for its writes, and a leader's rate is raised by what its followers in sync use.
//
// Writes can also rise after the moves have started. If they take most of a throttle, it is raised by them:
// the new replicas will receive them unthrottled anyway, once they are in sync. A rate that the operator has
// set on a broker is never raised, so there some moves are cancelled, and repeated after the others.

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
		rate, _ := s.cfg.rateAt(s.brokers[id.broker], id.side)
		used := t.upkeep[id]
		isQuiet := min(needed, used) <= rate/100
		if !isQuiet && used+needed > rate/2 {
			return false
		}
	}
	return true
}

// awaitsEstimate reports whether a move should wait until the writes have been measured for a whole window
// since the moves began. A shorter time can lie between two batches, and an earlier one before the producers'
// start. It waits only if the copies in flight keep one of its throttles busy beyond the next step.
func (s *step) awaitsEstimate(p *Partition, destinations []NodeID, t *traffic) bool {
	if s.cfg.Rate == 0 || len(destinations) == 0 || s.now.Sub(s.idleAt) >= growthWindow {
		return false
	}
	const busySeconds = 2
	isBusy := func(id NodeID, side Side, bytesLeft int64) bool {
		rate, _ := s.cfg.rateAt(s.brokers[id], side)
		return bytesLeft/busySeconds > rate
	}
	return isBusy(p.Leader, LeaderSide, t.outgoing[p.Leader]) ||
		slices.ContainsFunc(destinations, func(id NodeID) bool { return isBusy(id, FollowerSide, t.incoming[id]) })
}

// rateAt returns the throttle that applies at a broker, and whether it is the operator's, which gets no
// allowance. A rate below MinRate may stand for one whose value is hidden.
func (c *Config) rateAt(b *Broker, side Side) (rate int64, fixed bool) {
	foreign := c.Owner.IsForeignRate(b.Rates[side])
	if foreign && b.Rates[side] >= MinRate {
		return b.Rates[side], true
	}
	return cmp.Or(b.FileRates[side], c.Rate), foreign || b.FileRates[side] != 0
}

// writeShares returns the largest fraction that a partition's new records take of any of its move's
// throttles: of those that can be raised, and of those that are fixed.
func (g *Growth) writeShares(
	m *Move, p *Partition, brokers map[NodeID]*Broker, cfg *Config,
) (ofRaisable, ofFixed float64) {
	written := float64(g.rate(m.ID))
	if written == 0 || cfg.Rate == 0 || p == nil {
		return 0, 0
	}
	count := func(b *Broker, side Side, copies, inSync int) {
		if b == nil || copies == 0 {
			return
		}
		if rate, fixed := cfg.rateAt(b, side); fixed {
			ofFixed = max(ofFixed, written*float64(copies+inSync)/float64(rate))
		} else {
			ofRaisable = max(ofRaisable, written*float64(copies)/float64(rate))
		}
	}
	added := m.Added()
	count(brokers[p.Leader], LeaderSide, len(added), len(without(p.ISR, added))-1)
	for _, id := range added {
		count(brokers[id], FollowerSide, 1, 0)
	}
	return ofRaisable, ofFixed
}

// outruns reports whether a move's copies could not catch up even if they had their throttles to themselves.
func (s *step) outruns(m *Move) bool {
	_, ofFixed := s.growth.writeShares(m, s.parts[m.ID], s.brokers, &s.cfg)
	return ofFixed >= 1
}

// maxSafeShare is the part of a throttle that new records may take if the moves are to end. An allowance may
// fall short by a quarter of the throttle, and quiet partitions take a little more.
const maxSafeShare = 0.7

// AddHazards marks the plan's moves whose writes are too fast for the throttles that a run would use.
func (g *Growth) AddHazards(plan *Plan, c *Cluster, cfg *Config) {
	brokers, parts := map[NodeID]*Broker{}, map[PartitionID]*Partition{}
	for i := range c.Brokers {
		brokers[c.Brokers[i].ID] = &c.Brokers[i]
	}
	for i := range c.Partitions {
		parts[c.Partitions[i].ID] = &c.Partitions[i]
	}
	for i := range plan.Moves {
		m := &plan.Moves[i]
		switch ofRaisable, ofFixed := g.writeShares(m, parts[m.ID], brokers, cfg); {
		case ofFixed > maxSafeShare:
			m.Hazards = append(m.Hazards, "its new records would take most or all of the throttle, so its move may never end")
		case ofRaisable > maxSafeShare:
			m.Hazards = append(m.Hazards, "its new records would take most or all of the throttle, which will be raised by them")
		}
	}
}

// writeLoad is the bytes per second of new records that a throttle is charged with.
type writeLoad struct {
	inSync  int64 // for replicas in the ISR
	copying int64 // for the new replicas outside it
}

// writeLoads returns the load of each throttle from the moves in flight.
func (s *step) writeLoads() map[throttleID]writeLoad {
	loads := map[throttleID]writeLoad{}
	for id, f := range s.running {
		p, added := s.parts[id], f.Added()
		if len(added) == 0 || !s.isUp(p.Leader) {
			continue
		}
		charge := func(throttle throttleID, follower NodeID) {
			load := loads[throttle]
			if slices.Contains(p.ISR, follower) {
				load.inSync += s.growth.rate(id)
			} else if slices.Contains(added, follower) {
				load.copying += s.growth.rate(id)
			}
			loads[throttle] = load
		}
		for _, follower := range slices.Concat(f.From, added) {
			if follower == p.Leader || !s.isUp(follower) {
				continue
			}
			if slices.Contains(f.From, p.Leader) {
				charge(throttleID{p.Leader, LeaderSide}, follower)
			}
			if slices.Contains(added, follower) {
				charge(throttleID{follower, FollowerSide}, follower)
			}
		}
	}
	return loads
}

// allowance is what is added to Config.Rate for one throttle.
type allowance struct {
	rate int64
	// coversCopies means that it includes the new records of the copies. Otherwise it is at most what the
	// replicas in sync use, so the copies stay within Config.Rate.
	coversCopies bool
}

// next returns the allowance for a load. It ignores small changes, because each is a write to the cluster's
// metadata.
func (a allowance) next(load writeLoad, configured int64) allowance {
	share := float64(load.copying) / float64(configured)
	a.coversCopies = share > maxSafeShare || a.coversCopies && share > maxSafeShare/2
	least, most := load.inSync-configured/4, load.inSync
	if a.coversCopies {
		least = load.inSync + load.copying
		most = least + least/4
	}
	if a.rate < least || a.rate > most {
		a.rate = max((least+most)/2, 0)
	}
	return a
}

// updateAllowances sets how much each throttle is raised.
func (s *step) updateAllowances() {
	allowances := map[throttleID]allowance{}
	for id, load := range s.writeLoads() {
		if rate, fixed := s.cfg.rateAt(s.brokers[id.broker], id.side); rate > 0 && !fixed {
			allowances[id] = s.allowances[id].next(load, rate)
			s.status.RateRaised = s.status.RateRaised || allowances[id].coversCopies
		}
	}
	s.allowances = allowances
}

// exhaustedShare is the part of a fixed throttle that new records must take before a copy is given up for it.
const exhaustedShare = 0.9

// crowdedOut returns the moves that must make way, because the writes to all that are in flight use up a
// fixed throttle. They are those that hasBandwidth would not let start now. The order is the same at each
// step, since a hindrance has to last.
func (s *step) crowdedOut() map[PartitionID]hindrance {
	total, kept := s.currentTraffic().upkeep, &traffic{upkeep: map[throttleID]int64{}}
	crowded := map[PartitionID]hindrance{}
	for _, id := range slices.SortedFunc(maps.Keys(s.running), PartitionID.Compare) {
		f, p := s.running[id], s.parts[id]
		if p == nil || s.hindranceOf(p).why != "" || s.outruns(&f.Move) {
			continue
		}
		copying := without(p.Adding, p.ISR)
		upkeep, exhausted := s.upkeep(p, copying), false
		for throttle := range upkeep {
			rate, fixed := s.cfg.rateAt(s.brokers[throttle.broker], throttle.side)
			exhausted = exhausted || fixed && float64(total[throttle]) > exhaustedShare*float64(rate)
		}
		if exhausted && !s.hasBandwidth(p, copying, kept) {
			const why = "the writes to the moving partitions use up a broker's own throttle"
			crowded[id] = hindrance{why: why, curable: true}
			continue
		}
		for throttle, rate := range upkeep {
			kept.upkeep[throttle] += rate
		}
	}
	return crowded
}
