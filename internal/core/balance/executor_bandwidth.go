package balance

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/ident"
)

// A copy ends only if it is faster than its partition is written. A leader also charges its throttle with
// what it sends to the followers in sync (KIP-73). So five partitions of three replicas that are each written
// at an eighth of the throttle never end if they move together. Two rules prevent that: a move waits until
// the throttle has room for its writes, and a leader's rate is raised by what its followers in sync use.
//
// Writes can also rise after the moves have started. The copies must stay within the throttle even then, and
// a move cannot be paused. So some moves are cancelled, and repeated after the others.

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

// writeShare returns the largest fraction of any of a move's throttles that its partition's new records take,
// and that throttle.
func (g *Growth) writeShare(
	m *Move, p *Partition, brokers map[NodeID]*Broker, cfg *Config,
) (share float64, tightest throttleID) {
	written := float64(g.rate(m.ID))
	if written == 0 || cfg.Rate == 0 || p == nil {
		return 0, throttleID{}
	}
	added := m.Added()
	if leader := brokers[p.Leader]; leader != nil && len(added) > 0 {
		rate, fixed := cfg.rateAt(leader, LeaderSide)
		followers := len(added)
		if fixed {
			followers += len(without(p.ISR, added)) - 1
		}
		share, tightest = written*float64(followers)/float64(rate), throttleID{p.Leader, LeaderSide}
	}
	for _, id := range added {
		b := brokers[id]
		if b == nil {
			continue
		}
		if rate, _ := cfg.rateAt(b, FollowerSide); written/float64(rate) > share {
			share, tightest = written/float64(rate), throttleID{id, FollowerSide}
		}
	}
	return share, tightest
}

// outruns reports whether a move's copies could not catch up even if they had their throttles to themselves.
func (s *step) outruns(m *Move) bool {
	share, _ := s.growth.writeShare(m, s.parts[m.ID], s.brokers, &s.cfg)
	return share >= 1
}

// maxSafeShare is the part of a throttle that a partition's writes may take if its move is sure to end. The
// rest allows for the error of the estimate, for an allowance that falls short, and for quiet partitions.
const maxSafeShare = 0.7

// reportOutrunMoves names the moves whose own writes explain a stall, once for each stall. They are not
// cancelled: the writes may be a burst, and the copy is then worth keeping.
func (s *step) reportOutrunMoves() {
	for _, id := range slices.SortedFunc(maps.Keys(s.running), ident.TopicPartition.Compare) {
		f := s.running[id]
		if !s.status.Stalled {
			f.reportedOutrun = false
			continue
		}
		share, throttle := s.growth.writeShare(&f.Move, s.parts[id], s.brokers, &s.cfg)
		if share <= maxSafeShare || f.reportedOutrun {
			continue
		}
		f.reportedOutrun = true
		const format = "Partition %v is written about as fast as the throttle lets it be copied, or faster. Its move waits until the writes fall. To end it sooner, %s."
		s.status.NewlyOutrun = append(s.status.NewlyOutrun, fmt.Sprintf(format, id, s.howToRaise(throttle)))
	}
}

// howToRaise tells the operator where a throttle's rate comes from.
func (s *step) howToRaise(t throttleID) string {
	if _, fixed := s.cfg.rateAt(s.brokers[t.broker], t.side); fixed {
		const format = "raise the rate that you have set on broker %d, with `kalda configs --alter --broker %[1]d --add-config %s=RATE`"
		return fmt.Sprintf(format, t.broker, t.side.RateKey())
	}
	if s.cfg.Owner == LoopOwner {
		return "raise kalda.balancer.throttle.bytes.per.second on the controllers, and restart them one at a time"
	}
	return "interrupt this command, and run it again with a higher --throttle"
}

// AddHazards marks the plan's moves that may not end with the throttles that a run would use.
func (g *Growth) AddHazards(plan *Plan, c *Cluster, cfg *Config) {
	brokers, parts := map[NodeID]*Broker{}, map[ident.TopicPartition]*Partition{}
	for i := range c.Brokers {
		brokers[c.Brokers[i].ID] = &c.Brokers[i]
	}
	for i := range c.Partitions {
		parts[c.Partitions[i].ID] = &c.Partitions[i]
	}
	for i := range plan.Moves {
		m := &plan.Moves[i]
		if share, _ := g.writeShare(m, parts[m.ID], brokers, cfg); share > maxSafeShare {
			m.Hazards = append(m.Hazards, "its new records would take most or all of the throttle, so its move may never end")
		}
	}
}

// updateAllowances sets how much each leader's rate is raised. An allowance is at most what the followers in
// sync use, so the copies stay within Config.Rate. It may be a quarter of that rate less, because each change
// is a write to the cluster's metadata. It is kept closer if the copies need that quarter to catch up.
func (s *step) updateAllowances() {
	inSync, copying := map[NodeID]int64{}, map[NodeID]int64{}
	for id, f := range s.running {
		p := s.parts[id]
		if len(f.Added()) > 0 && slices.Contains(f.From, p.Leader) {
			inSync[p.Leader] += s.growth.rate(id) * int64(len(p.ISR)-1)
			copying[p.Leader] += s.growth.rate(id) * int64(len(without(f.Added(), p.ISR)))
		}
	}
	allowances := map[NodeID]int64{}
	for id, used := range inSync {
		tolerance := s.cfg.Rate / 4
		if spare := s.cfg.Rate - copying[id]; spare > 0 {
			tolerance = min(tolerance, spare/2)
		}
		allowance := s.allowances[id]
		if allowance > used || allowance < used-tolerance {
			allowance = max(used-tolerance/2, 0)
		}
		allowances[id] = allowance
	}
	s.allowances = allowances
}

// exhaustedShare is the part of a throttle that new records must take before a copy is given up for it.
const exhaustedShare = 0.9

// crowdedOut returns the moves that must make way, because the writes to all that are in flight use up a
// throttle. They are those that hasBandwidth would not let start now. The order is the same at each step,
// since a hindrance has to last.
func (s *step) crowdedOut() map[ident.TopicPartition]hindrance {
	total, kept := s.currentTraffic().upkeep, &traffic{upkeep: map[throttleID]int64{}}
	crowded := map[ident.TopicPartition]hindrance{}
	for _, id := range slices.SortedFunc(maps.Keys(s.running), ident.TopicPartition.Compare) {
		f, p := s.running[id], s.parts[id]
		if p == nil || s.hindranceOf(p).why != "" || s.outruns(&f.Move) {
			continue
		}
		copying := without(p.Adding, p.ISR)
		upkeep, exhausted := s.upkeep(p, copying), false
		for throttle := range upkeep {
			rate, fixed := s.cfg.rateAt(s.brokers[throttle.broker], throttle.side)
			used := total[throttle]
			if throttle.side == LeaderSide && !fixed {
				used -= s.allowances[throttle.broker]
			}
			exhausted = exhausted || float64(used) > exhaustedShare*float64(rate)
		}
		if exhausted && !s.hasBandwidth(p, copying, kept) {
			const why = "the writes to the moving partitions use up the throttle"
			crowded[id] = hindrance{why: why, curable: true, crowded: true}
			continue
		}
		for throttle, rate := range upkeep {
			kept.upkeep[throttle] += rate
		}
	}
	return crowded
}

// timeToRepeat returns how long it would take to copy again what a partition's new replicas have.
func (s *step) timeToRepeat(p *Partition) time.Duration {
	sendRate, _ := s.cfg.rateAt(s.brokers[p.Leader], LeaderSide)
	var seconds int64
	for _, id := range p.Adding {
		receiveRate, _ := s.cfg.rateAt(s.brokers[id], FollowerSide)
		seconds += p.Copied[id] / min(sendRate, receiveRate)
	}
	return time.Duration(seconds) * time.Second
}
