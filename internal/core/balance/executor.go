package balance

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/ident"
)

// Defaults of Config.
const (
	DefaultRate           = 50_000_000
	DefaultMovesPerBroker = 5
	DefaultDownTimeout    = 2 * time.Minute
)

const (
	// settleTimeout is how long a broker's metadata may take to show what the controller has done.
	settleTimeout = 15 * time.Second
	// stallTimeout is how long the bytes left may fail to fall before Status says so.
	stallTimeout = time.Minute
	// copyTimeout is how long a copy may keep its size before it counts as stuck.
	copyTimeout = 5 * time.Minute
	// maxCancels is how many steps may fail to cancel a move before the move is abandoned.
	maxCancels = 60
	// maxAttempts bounds the failed moves of a partition, and its elections, so that a run ends.
	maxAttempts = 5
	// maxBatch bounds the moves and the elections of one step.
	maxBatch = 500
)

// Config is what an Executor does, and how fast.
type Config struct {
	Goals
	// Rate is what each broker may send, and receive, for moves, in bytes per second. Zero means no limit.
	Rate int64
	// MovesPerBroker bounds the copies that a broker sends at a time, and those that it receives.
	MovesPerBroker int
	// DownTimeout is how long a plan waits for a broker that went down, so that a restart costs no extra
	// moves, and how long a run waits for a move that cannot end.
	DownTimeout time.Duration
	Owner       Owner
	// FinishOnly plans nothing. The run lets the moves of an earlier one end, and removes their throttles.
	FinishOnly bool
}

// balancesAll reports whether the run is about the whole cluster.
func (c *Config) balancesAll() bool {
	return len(c.Remove) == 0 && len(c.Factors) == 0 && !c.FinishOnly
}

// Actions are to be carried out in the order of their fields. After a failure the rest must be left out, and
// the moves that were not started reported with NotStarted. A refusal of one topic's lists stops only that
// topic's moves, and a failure of one broker's rates only the copies that need them.
type Actions struct {
	Throttle   ThrottleChanges
	Cancel     []ident.TopicPartition
	Start      []Move
	Elect      []ident.TopicPartition // preferred elections
	Unthrottle ThrottleChanges
}

// Status is the progress of a run.
type Status struct {
	Finished, Running, Pending int // moves
	BytesCopied, BytesLeft     int64
	Waiting                    string // what holds moves back, apart from the limits
	Stalled                    bool   // for a minute, Waiting was empty and the moves made no progress
	// Done means that nothing more can be done, and that running brokers are left with no throttles but those
	// of abandoned moves.
	Done     bool
	Blocked  []Blocked // of the latest plan, and the abandoned moves
	Overfull []NodeID  // the brokers that stay and that the latest plan marks as BrokerLoad.Overfull
	Notes    []string  // of the latest plan
	// NewlyOutrun has sentences on each move whose own writes explain why Stalled is set, with the remedy. A
	// move appears in one step of a stall.
	NewlyOutrun []string
}

// Executor carries out plans. It keeps a plan while that is valid: planning at every step could undo the
// first half of an exchange.
type Executor struct {
	cfg      Config
	pending  []Move
	running  map[ident.TopicPartition]*flight
	blocked  []Blocked
	overfull []NodeID
	notes    []string
	// outdated asks for a new plan. plannedFor is the brokers' state that the plan assumed.
	outdated   bool
	plannedFor map[NodeID]brokerState
	scope      scope

	downSince  map[NodeID]time.Time
	wasUp      map[NodeID]bool
	wasLagging map[replicaID]bool // out of sync at the first step; nil before it
	failures   map[ident.TopicPartition]int
	excluded   map[ident.TopicPartition]string
	elections  map[ident.TopicPartition]int // attempts; has an entry for each partition that is watched
	lackRates  []NodeID                     // the brokers at which the last step's rates could not be set

	growth Growth
	idleAt time.Time // the first step, or the latest that began with no move in flight
	// allowances has how much each leader's rate is raised for its followers in sync. updateAllowances
	// replaces it.
	allowances map[NodeID]int64

	lastView   []Partition
	departures []departure // of the last freeTimeout, the oldest first

	finishedAt    time.Time // of the latest move
	finished      int
	finishedBytes int64
	leastLeft     int64
	progressAt    time.Time
}

type brokerState struct {
	down, drain bool
	rack        string // set only in Executor.plannedFor, for a broker that is up
}

// scope is how much an Executor may do at present. A Loop narrows it.
type scope int

const (
	scopeAll      scope = iota
	scopeRebuilds       // start only the moves that replace a dead broker or a failed disk
	scopeNothing        // start, cancel and elect nothing; only keep the throttles in line with the moves
)

type replicaID struct {
	partition ident.TopicPartition
	broker    NodeID
}

// NewExecutor returns an Executor that plans at its first step.
func NewExecutor(cfg Config) *Executor {
	return &Executor{
		cfg: cfg, outdated: true, running: map[ident.TopicPartition]*flight{}, downSince: map[NodeID]time.Time{},
		wasUp: map[NodeID]bool{}, failures: map[ident.TopicPartition]int{},
		excluded: map[ident.TopicPartition]string{}, elections: map[ident.TopicPartition]int{},
	}
}

// step is the work on one view of the cluster.
type step struct {
	*Executor
	now     time.Time
	cluster *Cluster
	brokers map[NodeID]*Broker
	parts   map[ident.TopicPartition]*Partition
	actions Actions
	status  Status
}

// Step decides what to do next.
func (e *Executor) Step(now time.Time, c *Cluster) (Actions, Status) {
	s := &step{
		Executor: e, now: now, cluster: c, brokers: map[NodeID]*Broker{},
		parts: make(map[ident.TopicPartition]*Partition, len(c.Partitions)),
	}
	s.observe()
	e.growth.Observe(now, c)
	if e.idleAt.IsZero() || e.awaited() == 0 {
		e.idleAt = now
	}
	s.noteDepartures()
	s.followMoves()
	// A new plan starts at the next step, if that view agrees: this one may be from a broker that lags.
	planned := s.planIfNeeded()
	if !planned {
		s.startMoves()
	}
	s.electLeaders()
	var moves []*Move
	for _, f := range e.running {
		moves = append(moves, &f.Move)
	}
	s.updateAllowances()
	s.actions.Throttle, s.actions.Unthrottle = e.cfg.Owner.planThrottles(c, moves, e.cfg.Rate, e.allowances)
	s.status.Done = planned && !e.HasMoves() && len(s.actions.Elect) == 0 &&
		s.actions.Unthrottle.Empty() && !s.waitForSpace()
	s.measure()
	return s.actions, s.status
}

// NotStarted reports that a move of the last step certainly did not start. With a refusal by the controller
// it counts as a failure; without one it is tried again.
func (e *Executor) NotStarted(id ident.TopicPartition, refusal string) {
	f := e.running[id]
	if f == nil {
		return
	}
	if refusal != "" {
		e.fail(id, "the controller refused to move it: "+refusal)
		return
	}
	delete(e.running, id)
	e.pending = append(e.pending, f.Move)
}

// Forbidden reports that a policy of the cluster has refused a move of the last step. The answer would stay
// the same, so the partition is not tried again.
func (e *Executor) Forbidden(id ident.TopicPartition, refusal string) {
	e.failures[id] = maxAttempts
	e.NotStarted(id, refusal)
}

// ThrottleRefused reports that a topic's lists could not be written. It counts as a failure of all the
// topic's planned copies, so that they keep no others waiting. Call NotStarted for the last step's first.
func (e *Executor) ThrottleRefused(topic, refusal string) {
	e.pending = slices.DeleteFunc(e.pending, func(m Move) bool {
		fails := m.ID.Topic == topic && len(m.Added()) > 0
		if fails {
			e.fail(m.ID, "the replication throttles of its topic could not be set: "+refusal)
		}
		return fails
	})
}

// RatesNotSet reports the brokers, if any, at which the last step's rates could not be set.
func (e *Executor) RatesNotSet(brokers []NodeID) { e.lackRates = brokers }

// LacksRate reports whether a move needs a rate that could not be set.
func (e *Executor) LacksRate(m *Move) bool {
	return slices.ContainsFunc(e.lackRates, func(id NodeID) bool {
		return slices.Contains(m.From, id) || slices.Contains(m.To, id)
	}) && len(m.Added()) > 0
}

// AwaitsMoves reports whether moves that were not abandoned are in flight.
func (e *Executor) AwaitsMoves() bool { return e.awaited() > 0 }

// HasMoves reports whether moves are planned or awaited.
func (e *Executor) HasMoves() bool { return len(e.pending)+e.awaited() > 0 }

func (e *Executor) fail(id ident.TopicPartition, why string) {
	delete(e.running, id)
	e.outdated = true
	e.failures[id]++
	if e.failures[id] >= maxAttempts {
		e.excluded[id] = why
	}
}

func (s *step) isUp(id NodeID) bool { return s.brokers[id] != nil && !s.brokers[id].Down }

func (s *step) rackIfUp(id NodeID) string {
	if !s.isUp(id) {
		return ""
	}
	return s.brokers[id].Rack
}

func (s *step) drains(id NodeID) bool {
	return slices.Contains(s.cfg.Remove, id) || s.brokers[id] != nil && s.brokers[id].Drain
}

// observe indexes the view, notes since when brokers are down, and adopts the moves of an earlier run.
func (s *step) observe() {
	for i := range s.cluster.Brokers {
		b := &s.cluster.Brokers[i]
		s.brokers[b.ID] = b
		if !b.Down {
			s.wasUp[b.ID] = true
			delete(s.downSince, b.ID)
		}
	}
	for id := range s.wasUp {
		if _, noted := s.downSince[id]; !noted && !s.isUp(id) {
			s.downSince[id] = s.now
		}
	}
	first := s.wasLagging == nil
	if first {
		s.wasLagging = map[replicaID]bool{}
	}
	for i := range s.cluster.Partitions {
		p := &s.cluster.Partitions[i]
		s.parts[p.ID] = p
		if first {
			for _, id := range without(p.Replicas, p.ISR) {
				s.wasLagging[replicaID{p.ID, id}] = true
			}
		}
		if s.running[p.ID] == nil && s.cluster.marksMove(s.cfg.Owner, p) {
			m := p.moveInFlight()
			s.running[p.ID] = &flight{Move: m, seenAt: s.now}
		}
	}
}

// givenUp reports whether a broker has been down for too long to wait for it.
func (s *step) givenUp(id NodeID) bool {
	since, down := s.downSince[id]
	return down && s.now.Sub(since) >= s.cfg.DownTimeout
}

func (s *step) waitFor(id NodeID) {
	if s.status.Waiting == "" {
		s.status.Waiting = fmt.Sprintf("broker %d is down", id)
	}
}

// planIfNeeded makes a new plan when the last one is used up or outdated.
func (s *step) planIfNeeded() bool {
	state := map[NodeID]brokerState{}
	for id := range s.wasUp {
		state[id] = brokerState{down: !s.isUp(id), drain: s.drains(id), rack: s.rackIfUp(id)}
	}
	for _, id := range slices.Sorted(maps.Keys(state)) {
		// A broker that is being drained is not waited for: it may have been stopped for good.
		if state[id].down && !state[id].drain && !s.givenUp(id) {
			s.waitFor(id)
			return false
		}
	}
	for _, f := range s.running {
		if !s.parts[f.ID].Reassigning() || slices.Contains(s.actions.Cancel, f.ID) {
			return false // The view does not show where this partition will be.
		}
	}
	if !s.outdated && maps.Equal(state, s.plannedFor) && s.HasMoves() {
		return false
	}
	var plan Plan
	if !s.cfg.FinishOnly {
		plan = planExcept(s.cluster, s.cfg.Goals, s.cfg.Owner, s.excluded, s.freeing())
	}
	plan.Moves = slices.DeleteFunc(plan.Moves, func(m Move) bool { return !s.inScope(&m) })
	s.pending, s.blocked, s.plannedFor, s.outdated = plan.Moves, plan.Blocked, state, false
	if len(plan.Moves) > 0 { // They add to the bytes left.
		s.progressAt = time.Time{}
	}
	s.overfull, s.notes = nil, plan.Notes
	for _, b := range plan.Brokers {
		if b.Overfull && !b.Drain {
			s.overfull = append(s.overfull, b.ID)
		}
	}
	return true
}

// startRank puts first the moves that replace a replica outside the ISR, and among them the partitions with
// the fewest replicas in sync. Those are the nearest to refusing writes and to losing records.
// Moves that lacked a rate, or that cannot catch up, come last, so that they do not use up MovesPerBroker.
func (s *step) startRank(m *Move) int {
	if s.LacksRate(m) || s.outruns(m) {
		return math.MaxInt
	}
	p := s.parts[m.ID]
	if p != nil && m.Reason&(Drain|Rebuild) != 0 && len(without(without(m.From, m.To), p.ISR)) > 0 {
		return len(p.ISR)
	}
	return math.MaxInt - 1
}

func (s *step) inScope(m *Move) bool {
	if s.scope != scopeRebuilds {
		return s.scope == scopeAll
	}
	isDead := func(id NodeID) bool { return s.drains(id) && !s.isUp(id) }
	return m.Reason&Rebuild != 0 || slices.ContainsFunc(without(m.From, m.To), isDead)
}

// electLeaders returns leadership to the first replica. A Loop does so only for the partitions that it moved.
// The removal of a broker adds those that it has seen led by their first replica, which a restart may undo.
func (s *step) electLeaders() {
	if s.scope == scopeNothing {
		return
	}
	onlyWatched := !s.cfg.balancesAll() || len(s.pending) > 0 || s.cfg.Owner == LoopOwner
	for i := range s.cluster.Partitions {
		p := &s.cluster.Partitions[i]
		preferred := len(p.Replicas) > 0 && p.Leader == p.Replicas[0]
		if _, watched := s.elections[p.ID]; preferred && !watched && !s.cfg.balancesAll() {
			s.elections[p.ID] = 0
		}
		if len(p.Replicas) == 0 || preferred || p.Reassigning() || s.running[p.ID] != nil {
			continue
		}
		first := p.Replicas[0]
		attempts, watched := s.elections[p.ID]
		if !watched && onlyWatched || attempts >= maxAttempts {
			continue
		}
		if s.isUp(first) && !s.drains(first) && slices.Contains(p.ISR, first) && len(s.actions.Elect) < maxBatch {
			s.elections[p.ID]++
			s.actions.Elect = append(s.actions.Elect, p.ID)
		}
	}
}

func (s *step) measure() {
	st := &s.status
	st.Finished, st.Running, st.Pending, st.Blocked = s.finished, s.awaited(), len(s.pending), s.allBlocked()
	st.BytesCopied, st.Overfull, st.Notes = s.finishedBytes, s.overfull, s.notes
	count := func(m *Move) {
		if p := s.parts[m.ID]; p != nil {
			for _, id := range m.Added() {
				st.BytesLeft += p.bytesLeft(id)
				st.BytesCopied += p.Size - p.bytesLeft(id)
			}
		}
	}
	for i := range s.pending {
		count(&s.pending[i])
	}
	for _, f := range s.running {
		if !f.abandoned {
			count(&f.Move)
		}
	}
	if s.progressAt.IsZero() || s.progressAt.Equal(s.now) || st.BytesLeft < s.leastLeft || st.Waiting != "" {
		s.progressAt, s.leastLeft = s.now, st.BytesLeft
	}
	st.Stalled = s.now.Sub(s.progressAt) >= stallTimeout
	s.reportOutrunMoves()
}
