package balance

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/ident"
)

// traffic is the copying that each broker is busy with, whoever started it.
type traffic struct {
	sending, receiving map[NodeID]int
	outgoing, incoming map[NodeID]int64
	upkeep             map[throttleID]int64 // bytes per second of each throttle that new records use up
	// lagging has the brokers of replicas that have left the ISR during the run, and of their leaders. They
	// are overloaded or catching up after a restart, and more copies would make it worse.
	lagging map[NodeID]ident.TopicPartition
	// lists has the topics with copies that the run waits for, and how long their lists will be in this step.
	lists map[string]listBytes
}

func (s *step) addTraffic(t *traffic, p *Partition, destinations []NodeID) {
	// Nothing waits for the bandwidth of a move that may never end.
	if f := s.running[p.ID]; f != nil && !s.outruns(&f.Move) {
		for id, rate := range s.upkeep(p, destinations) {
			t.upkeep[id] += rate
		}
	}
	for _, id := range destinations {
		t.sending[p.Leader]++
		t.receiving[id]++
		t.outgoing[p.Leader] += p.bytesLeft(id)
		t.incoming[id] += p.bytesLeft(id)
	}
}

func (s *step) currentTraffic() *traffic {
	t := &traffic{
		sending: map[NodeID]int{}, receiving: map[NodeID]int{},
		outgoing: map[NodeID]int64{}, incoming: map[NodeID]int64{},
		upkeep: map[throttleID]int64{}, lagging: map[NodeID]ident.TopicPartition{}, lists: map[string]listBytes{},
	}
	for _, f := range s.running {
		if !f.abandoned {
			s.countListEntries(t, &f.Move)
		}
	}
	for i := range s.cluster.Partitions {
		p := &s.cluster.Partitions[i]
		adding, f := p.Adding, s.running[p.ID]
		if f != nil {
			adding = f.Added()
		}
		// A copy that is complete, or cannot proceed, must not keep other moves from starting.
		if s.isUp(p.Leader) && (f == nil || !f.abandoned) {
			s.addTraffic(t, p, slices.DeleteFunc(without(adding, p.ISR), func(id NodeID) bool { return !s.isUp(id) }))
		}
		for _, id := range without(without(without(p.Replicas, p.ISR), adding), p.NoLog) {
			if s.isUp(id) && s.isUp(p.Leader) && !s.drains(id) && !s.wasLagging[replicaID{p.ID, id}] {
				t.lagging[id], t.lagging[p.Leader] = p.ID, p.ID
			}
		}
	}
	return t
}

// countListEntries adds a move to t.lists. The count begins with the topic's present lists, because entries
// of moves that have ended are removed only after the new ones are added.
func (s *step) countListEntries(t *traffic, m *Move) {
	if len(m.Added()) == 0 {
		return
	}
	present := s.cluster.Throttled[m.ID.Topic]
	n, counted := t.lists[m.ID.Topic]
	if !counted {
		n = listBytes{len(strings.Join(present[LeaderSide], ",")), len(strings.Join(present[FollowerSide], ","))}
	}
	if !slices.Contains(present[FollowerSide], m.mark(s.cfg.Owner)) {
		n = n.plus(m, s.cfg.Owner)
	}
	t.lists[m.ID.Topic] = n
}

// startMoves starts every pending move that the limits allow, so each move that ends is replaced at once.
// It ranks them by the current view, because ISRs change and NotStarted appends.
func (s *step) startMoves() {
	slices.SortStableFunc(s.pending, func(a, b Move) int {
		return cmp.Compare(s.startRank(&a), s.startRank(&b))
	})
	t := s.currentTraffic()
	waitingRank := math.MaxInt // Less urgent moves must not take the bandwidth of one that awaits the estimate.
	s.pending = slices.DeleteFunc(s.pending, func(m Move) bool {
		p := s.parts[m.ID]
		if p == nil || !s.inScope(&m) || !s.stillValid(&m, p, t) {
			s.outdated = true
			return true
		}
		if len(s.actions.Start) >= maxBatch || !s.mayStart(&m, p, t) {
			return false
		}
		if rank := s.startRank(&m); rank > waitingRank || s.awaitsEstimate(p, m.Added(), t) {
			waitingRank = min(waitingRank, rank)
			return false
		}
		s.countListEntries(t, &m)
		s.running[m.ID] = &flight{Move: m, seenAt: s.now}
		s.addTraffic(t, p, m.Added())
		s.actions.Start = append(s.actions.Start, m)
		return true
	})
}

// stillValid checks what the plan assumed of the partition and its destinations.
func (s *step) stillValid(m *Move, p *Partition, t *traffic) bool {
	if p.Reassigning() || !slices.Equal(p.Replicas, m.From) || slices.ContainsFunc(m.To, s.drains) ||
		!s.isUp(p.Leader) {
		return false
	}
	if slices.ContainsFunc(m.To, s.changedRack) || slices.ContainsFunc(m.From, s.changedRack) {
		return false
	}
	rebuilds := m.Reason&Rebuild != 0
	if rebuilds && !slices.ContainsFunc(m.From, func(id NodeID) bool { return p.isLost(s.brokers[id]) }) {
		return false
	}
	if m.Reason == ChangeFactor && !m.keepsOnlyInSync(p) {
		return false
	}
	isWorthHazards := rebuilds || m.Reason == ChangeFactor || slices.ContainsFunc(m.From, s.drains)
	if p.copyHazards() != nil && len(m.Added()) > 0 && !isWorthHazards {
		return false
	}
	for _, id := range m.Added() {
		if b := s.brokers[id]; b != nil {
			if room, known := s.roomFor(m, b); known && p.Size > room-t.incoming[id]/b.volumes() {
				return false
			}
		}
	}
	return true
}

func (s *step) changedRack(id NodeID) bool {
	return s.isUp(id) && s.brokers[id].Rack != s.plannedFor[id].rack
}

func (s *step) mayStart(m *Move, p *Partition, t *traffic) bool {
	added := m.Added()
	// A drain or a rebuild needs only its destinations. Other moves also wait for the replicas that stay.
	for _, id := range m.To {
		if !s.isUp(id) && (m.Reason&(Drain|Rebuild) == 0 || slices.Contains(added, id)) {
			s.waitFor(id)
			return false
		}
	}
	if len(added) == 0 {
		return true
	}
	for _, id := range append(added, p.Leader) {
		if partition, lags := t.lagging[id]; lags {
			if s.status.Waiting == "" {
				s.status.Waiting = fmt.Sprintf("a replica of %v has left the ISR", partition)
			}
			return false
		}
	}
	limit := s.cfg.MovesPerBroker
	if t.sending[p.Leader]+min(len(added), limit) > limit ||
		slices.ContainsFunc(added, func(id NodeID) bool { return t.receiving[id] >= limit }) {
		return false
	}
	if !s.hasBandwidth(p, added, t) {
		return false
	}
	for _, id := range added { // All the copies in flight may be on the fullest disk.
		if room, known := s.roomFor(m, s.brokers[id]); known && p.Size > room-t.incoming[id] {
			return false
		}
	}
	// One move of a topic is always tried, so that lists which the operator has filled lead to a refusal that is
	// reported, and not to an endless wait.
	n, copying := t.lists[m.ID.Topic]
	n = n.plus(m, s.cfg.Owner)
	return !copying || max(n[LeaderSide], n[FollowerSide]) <= maxListBytes
}
