package balance

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// retryInterval is how long a Loop must have had no move in flight before it forgets what held moves back:
// failed attempts, and replicas that left the ISR. It stands in for the operator who repeats a command.
const retryInterval = 10 * time.Minute

// LoopConfig is when a Loop acts, and how fast.
type LoopConfig struct {
	MaxDiskPercent int   // as in Goals
	Rate           int64 // as in Config
	MovesPerBroker int   // as in Config
	// Interval is how long the brokers must be unchanged, and nobody else's move in flight, before the Loop
	// starts a move other than a rebuild.
	Interval time.Duration
	// RebuildDelay is how long a broker must be fenced to count as dead, and how long the replicas of a failed
	// disk are waited for. A negative one means for ever.
	RebuildDelay time.Duration
	// MaxDownPercent is the share of the brokers that may be down while the Loop acts. One always may.
	MaxDownPercent int
}

// LoopState sums up what a Loop does.
type LoopState int

// The states of a Loop.
const (
	LoopIdle    LoopState = iota // there is nothing that it could improve
	LoopMoving                   // moves are in flight, or about to start
	LoopWaiting                  // for a broker, a replica or somebody else's moves
	LoopHalted                   // too many brokers are down
)

func (s LoopState) String() string { return [...]string{"idle", "moving", "waiting", "halted"}[s] }

// LoopStatus is the outcome of a Loop's step.
type LoopStatus struct {
	Status
	State LoopState
	Dead  []NodeID // the brokers that count as dead and still have replicas
	// NewlyBlocked is the part of Blocked that no earlier step has reported with the same reason.
	NewlyBlocked []Blocked
	// Busy asks for the next step at once. Otherwise it is due after LoopConfig.Interval.
	Busy bool
}

// Loop keeps a cluster balanced without an operator. Its clocks are in memory only, so a successor waits
// again in full: it may act later than this Loop would have, but never earlier.
type Loop struct {
	cfg      LoopConfig
	executor *Executor

	fencedSince map[NodeID]time.Time
	dead        []NodeID
	lostSince   map[replicaID]time.Time // the replicas of failed disks
	rebuildsDue int                     // for how many of them the delay had passed at the last step
	// readFailingSince is when reads of the cluster began to fail. It is zero if the last read succeeded.
	readFailingSince time.Time
	// brokers is the state of each broker at the last step. lastChangeAt is when that state last changed, or
	// when another client's reassignment was last seen.
	brokers      map[NodeID]brokerState
	lastChangeAt time.Time
	retryAt      time.Time
	// pending is the number of pending moves. It has not changed since pendingSince.
	pending      int
	pendingSince time.Time
	reported     map[Blocked]bool
}

// NewLoop returns a Loop that takes over the moves and throttles of earlier ones.
func NewLoop(cfg LoopConfig) *Loop {
	downTimeout := DefaultDownTimeout
	if cfg.RebuildDelay >= 0 {
		downTimeout = min(downTimeout, cfg.RebuildDelay)
	}
	return &Loop{cfg: cfg, fencedSince: map[NodeID]time.Time{}, executor: NewExecutor(Config{
		MaxDiskPercent: cfg.MaxDiskPercent, Rate: cfg.Rate, MovesPerBroker: cfg.MovesPerBroker,
		DownTimeout: downTimeout, Owner: LoopOwner,
	})}
}

// Executor returns the Executor that is to be told of moves that did not start.
func (l *Loop) Executor() *Executor { return l.executor }

// Explain returns the reason of a move that the last step started.
func (l *Loop) Explain(m *Move) string {
	for _, id := range without(m.From, m.To) {
		if slices.Contains(l.dead, id) {
			return fmt.Sprintf("rebuild a replica of dead broker %d", id)
		}
	}
	return m.Reason.String()
}

// ReadFailed takes the place of a step if the cluster could not be read. Failures that last for an interval
// may mean that all brokers are down, so the rebuild delay begins again. A single one must not postpone it.
func (l *Loop) ReadFailed(now time.Time) {
	if l.readFailingSince.IsZero() {
		l.readFailingSince = now
	} else if now.Sub(l.readFailingSince) >= l.cfg.Interval {
		clear(l.fencedSince)
	}
}

// Step decides what to do next.
func (l *Loop) Step(now time.Time, view *Cluster) (Actions, LoopStatus) {
	l.readFailingSince = time.Time{}
	c := *view
	c.Brokers = relevantBrokers(view)
	allowed, why := l.checkDownBrokers(now, c.Brokers)
	if waitReason := l.reasonToWait(now, &c); allowed == scopeAll && waitReason != "" {
		allowed, why = scopeRebuilds, waitReason
	}
	// The others are down and empty. The Executor needs them only to leave their throttles for later.
	for _, b := range view.Brokers {
		if _, relevant := l.brokers[b.ID]; !relevant {
			b.Drain = true // so that no plan waits for it
			c.Brokers = append(c.Brokers, b)
		}
	}
	l.delayRebuilds(now, &c)
	e := l.executor
	if e.scope != allowed {
		e.scope, e.outdated = allowed, true
	}
	l.renewIdlePlan(now)
	if e.awaited() > 0 || l.retryAt.IsZero() {
		l.retryAt = now.Add(retryInterval)
	} else if !now.Before(l.retryAt) {
		l.retryAt = now.Add(retryInterval)
		e.forgetObstacles()
	}
	actions, status := e.Step(now, &c)
	return actions, l.report(status, &actions, why)
}

// renewIdlePlan asks for a new plan while no move starts, so that slow moves do not keep the balancer from
// following the disks. Pending moves may be halves of exchanges, so a plan that has some is kept longer.
func (l *Loop) renewIdlePlan(now time.Time) {
	e, limit := l.executor, l.cfg.Interval
	if len(e.pending) > 0 {
		limit = max(limit, retryInterval)
	}
	if len(e.pending) != l.pending {
		l.pending, l.pendingSince = len(e.pending), now
	} else if now.Sub(l.pendingSince) >= limit {
		l.pendingSince, e.outdated = now, true
	}
}

// relevantBrokers returns the brokers that run or have replicas, including those that only partitions name.
func relevantBrokers(c *Cluster) (brokers []Broker) {
	holds, inSync := map[NodeID]bool{}, map[NodeID]bool{}
	for i := range c.Partitions {
		p := &c.Partitions[i]
		for _, id := range p.Replicas {
			holds[id], inSync[id] = true, inSync[id] || p.Leader >= 0 && slices.Contains(p.ISR, id)
		}
	}
	for _, b := range c.Brokers {
		if !b.Down || holds[b.ID] {
			brokers = append(brokers, b)
		}
		delete(holds, b.ID)
	}
	for _, id := range slices.Sorted(maps.Keys(holds)) {
		// A running broker is not listed either if it lacks the listener on which the view was read.
		brokers = append(brokers, Broker{ID: id, Down: true, Fenced: !inSync[id], unlisted: true})
	}
	return brokers
}

// checkDownBrokers marks the dead brokers to be drained, and returns what the ones that are down allow.
//
// A broker that only fails to answer never counts as dead, because the fault may be on this side.
func (l *Loop) checkDownBrokers(now time.Time, brokers []Broker) (allowed scope, why string) {
	var down []NodeID
	fencedSince := map[NodeID]time.Time{}
	for _, b := range brokers {
		if b.Down {
			down = append(down, b.ID)
		}
		if since, noted := l.fencedSince[b.ID]; b.Fenced && noted {
			fencedSince[b.ID] = since
		} else if b.Fenced {
			fencedSince[b.ID] = now
		}
	}
	l.fencedSince, l.dead = fencedSince, nil
	if len(down) > max(1, len(brokers)*l.cfg.MaxDownPercent/100) {
		// After an outage the brokers return one by one, and the last must not count as dead at once.
		clear(l.fencedSince)
		return scopeNothing, fmt.Sprintf("too many brokers are down: %v", down)
	}
	for i := range brokers {
		b := &brokers[i]
		if b.Fenced && l.cfg.RebuildDelay >= 0 && now.Sub(fencedSince[b.ID]) >= l.cfg.RebuildDelay {
			b.Drain, l.dead = true, append(l.dead, b.ID)
		} else if b.Down {
			b.Drain = false // Even a cordoned broker may only be restarting.
			allowed, why = scopeRebuilds, fmt.Sprintf("broker %d is down", b.ID)
		}
	}
	return allowed, why
}

// delayRebuilds marks the partitions whose replicas on failed disks are not yet to be rebuilt, because the
// operator may still repair the disk. It leaves the caller's partitions unchanged.
func (l *Loop) delayRebuilds(now time.Time, c *Cluster) {
	failed := slices.DeleteFunc(slices.Clone(c.Brokers), func(b Broker) bool { return !b.FailedDisk })
	if len(failed) > 0 {
		c.Partitions = slices.Clone(c.Partitions)
	}
	lostSince, due := map[replicaID]time.Time{}, 0
	for _, b := range failed {
		for i := range c.Partitions {
			p := &c.Partitions[i]
			if !p.isLost(&b) {
				continue
			}
			id := replicaID{p.ID, b.ID}
			lostSince[id] = cmp.Or(l.lostSince[id], now)
			if l.cfg.RebuildDelay < 0 || now.Sub(lostSince[id]) < l.cfg.RebuildDelay {
				p.awaitsRebuild = true
			} else {
				due++
			}
		}
	}
	if due > l.rebuildsDue {
		l.executor.outdated = true
	}
	l.lostSince, l.rebuildsDue = lostSince, due
}

// reasonToWait returns why it is too early to balance, or "". The wait lets several new brokers join before a
// plan is made, and keeps the balancer from interfering with an operator who is running a command or a series
// of reassignments.
func (l *Loop) reasonToWait(now time.Time, c *Cluster) (why string) {
	brokers := map[NodeID]brokerState{}
	for _, b := range c.Brokers {
		brokers[b.ID] = brokerState{down: b.Down, drain: b.Drain}
	}
	if !maps.Equal(brokers, l.brokers) {
		l.lastChangeAt = now
	}
	l.brokers = brokers
	for i := range c.Partitions {
		if p := &c.Partitions[i]; p.Reassigning() && !l.owns(c, p) {
			l.lastChangeAt = now
			return "another client's reassignment is in progress"
		}
	}
	if now.Sub(l.lastChangeAt) < l.cfg.Interval {
		return "brokers or assignments have just changed"
	}
	return ""
}

func (l *Loop) owns(c *Cluster, p *Partition) bool {
	f := l.executor.running[p.ID]
	return f != nil && slices.Equal(without(p.Replicas, p.Removing), f.To) || c.marksMove(LoopOwner, p)
}

func (l *Loop) report(status Status, actions *Actions, why string) LoopStatus {
	s, allowed := LoopStatus{Status: status, Dead: l.dead}, l.executor.scope
	moving := s.Running > 0 || s.Pending > 0 && s.Waiting == ""
	switch {
	case allowed == scopeNothing:
		s.State, s.Waiting, moving = LoopHalted, why, false
	case moving:
		s.State = LoopMoving
	case why != "":
		s.State, s.Waiting = LoopWaiting, why
	case s.Waiting != "":
		s.State = LoopWaiting
	}
	s.Stalled = s.Stalled && moving
	if !s.Stalled {
		s.NewlyOutrun = nil
	}
	s.Busy = moving || len(actions.Elect) > 0
	// While a broker restarts, all its partitions are blocked. That is not worth a report.
	if allowed == scopeAll || len(l.dead) > 0 {
		blocked := make(map[Blocked]bool, len(s.Blocked))
		for _, b := range s.Blocked {
			blocked[b] = true
			if !l.reported[b] {
				s.NewlyBlocked = append(s.NewlyBlocked, b)
			}
		}
		l.reported = blocked
	}
	return s
}

// forgetObstacles lets the Executor try again what a new one would. It keeps the moves in flight.
func (e *Executor) forgetObstacles() {
	e.wasLagging, e.outdated = nil, true
	clear(e.failures)
	clear(e.excluded)
	clear(e.elections)
	for _, f := range e.running {
		f.cancels = 0
	}
}
