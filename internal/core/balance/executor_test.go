package balance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/ident"
)

// model is a cluster that obeys an Executor, one second at a time. Each step checks that every copy of ours
// is throttled.
type model struct {
	*Cluster
	*Executor
	t       *testing.T
	now     time.Time
	speed   func(*Partition) int64        // bytes that a new replica copies in a second
	foreign map[ident.TopicPartition]bool // the operator's moves
	last    Actions
	status  Status
	copies  int
	cancels int

	loop       *Loop // if set, it steps in place of its Executor
	loopStatus LoopStatus

	needsWholeTarget bool // as older controllers do to end a reassignment
}

const testRate = 1_000_000

func newModel(t *testing.T, c *Cluster, remove ...NodeID) *model {
	goals := Goals{MaxDiskPercent: 85, Remove: remove}
	cfg := Config{Goals: goals, Rate: testRate, MovesPerBroker: 2, DownTimeout: time.Minute}
	return &model{
		Cluster: c, Executor: NewExecutor(cfg), t: t, now: time.Unix(1, 0), foreign: map[ident.TopicPartition]bool{},
		speed: func(*Partition) int64 { return 100 },
	}
}

// growing has 12 partitions of 1000 bytes on brokers 1 to 3, and an empty broker 4.
func growing(t *testing.T) *model {
	c := newCluster(3, 0)
	c.addTopic("t", 12, 2, 0, sized(1000))
	c.addBrokers(1, 0)
	return newModel(t, c)
}

func (m *model) restartExecutor() { m.Executor = NewExecutor(m.cfg) }

func (m *model) step() {
	m.t.Helper()
	m.now = m.now.Add(time.Second)
	if m.loop == nil {
		m.last, m.status = m.Step(m.now, m.Cluster)
	} else {
		m.last, m.loopStatus = m.loop.Step(m.now, m.Cluster)
	}
	m.configure(m.last.Throttle, false)
	for _, id := range m.last.Cancel {
		p := m.partition(id)
		if m.cancels++; m.foreign[id] || len(without(p.ISR, p.Adding)) == 0 {
			m.t.Fatalf("cancelled %+v", p)
		}
		p.NoLog = nil
		p.Replicas, p.ISR, p.Adding, p.Removing = without(p.Replicas, p.Adding), without(p.ISR, p.Adding), nil, nil
	}
	for _, move := range m.last.Start {
		m.copies += len(move.Added())
		m.reassign(m.partition(move.ID), move.To...)
	}
	for _, id := range m.last.Elect {
		m.partition(id).Leader = m.partition(id).Replicas[0]
	}
	m.configure(m.last.Unthrottle, true)
	for i := range m.Partitions {
		m.replicate(&m.Partitions[i])
	}
}

func (m *model) reassign(p *Partition, to ...NodeID) {
	if p.Reassigning() {
		m.t.Fatalf("replaced the reassignment of %+v", p)
	}
	p.Adding, p.Removing, p.Copied = without(to, p.Replicas), without(p.Replicas, to), map[NodeID]int64{}
	p.Replicas = slices.Concat(to, p.Removing)
}

func (m *model) configure(changes ThrottleChanges, remove bool) {
	for _, r := range changes.Rates {
		if m.Brokers[r.Broker-1].Down {
			m.t.Fatalf("asked broker %d, which is down", r.Broker)
		}
		m.Brokers[r.Broker-1].Rates[r.Side] = r.Rate
	}
	for _, l := range changes.Lists {
		lists := m.Throttled[l.Topic]
		lists[l.Side] = slices.DeleteFunc(lists[l.Side], func(e string) bool {
			return slices.Contains(l.Entries, e)
		})
		if !remove {
			lists[l.Side] = append(lists[l.Side], l.Entries...)
		}
		m.Throttled[l.Topic] = lists
	}
}

func (m *model) throttles(p *Partition, side Side, id NodeID) bool {
	list := m.Throttled[p.ID.Topic][side]
	return m.Brokers[id-1].Rates[side] > 0 &&
		(slices.Contains(list, "*") || slices.Contains(list, listEntry(0, p.ID.Partition, id)))
}

func (m *model) replicate(p *Partition) {
	for _, id := range without(p.Adding, p.ISR) {
		if m.Brokers[id-1].Down || p.Leader < 0 || slices.Contains(p.NoLog, id) {
			continue
		}
		if m.cfg.Rate > 0 && !m.foreign[p.ID] && !m.throttles(p, FollowerSide, id) {
			m.t.Fatalf("%v is copied to broker %d without a throttle", p.ID, id)
		}
		if p.Copied[id] += m.speed(p); p.Copied[id] >= p.Size {
			p.ISR = append(slices.Clone(p.ISR), id)
		}
	}
	needed := p.Adding
	if m.needsWholeTarget {
		needed = without(p.Replicas, p.Removing)
	}
	if p.Reassigning() && len(without(needed, p.ISR)) == 0 {
		p.Replicas, p.ISR = without(p.Replicas, p.Removing), without(p.ISR, p.Removing)
		p.Adding, p.Removing = nil, nil
		if !slices.Contains(p.ISR, p.Leader) {
			p.Leader = p.ISR[0]
		}
	}
}

func (m *model) kill(id NodeID) {
	m.Brokers[id-1].Down, m.Brokers[id-1].Fenced = true, true
	for i := range m.Partitions {
		p := &m.Partitions[i]
		if p.ISR = without(p.ISR, []NodeID{id}); p.Leader == id {
			p.Leader = append(slices.Clone(p.ISR), -1)[0]
		}
	}
}

func (m *model) revive(id NodeID) {
	m.Brokers[id-1].Down, m.Brokers[id-1].Fenced = false, false
	for i := range m.Partitions {
		if p := &m.Partitions[i]; slices.Contains(without(without(p.Replicas, p.Adding), p.ISR), id) {
			if p.ISR = append(p.ISR, id); p.Leader < 0 {
				p.Leader = id
			}
		}
	}
}

func (m *model) steps(n int) {
	m.t.Helper()
	for range n {
		m.step()
	}
}

func (m *model) finish() {
	m.t.Helper()
	for range 2000 {
		if m.step(); m.status.Done {
			return
		}
	}
	m.t.Fatalf("the run does not end: %+v", m.status)
}

func (m *model) inFlight() (parts []*Partition) {
	for i := range m.Partitions {
		if m.Partitions[i].Reassigning() {
			parts = append(parts, &m.Partitions[i])
		}
	}
	return parts
}

func (m *model) wantNoThrottles() {
	m.t.Helper()
	set, remove := m.cfg.Owner.planThrottles(m.Cluster, nil, 0, nil)
	for name, lists := range m.Throttled {
		if len(lists[0])+len(lists[1]) > 0 {
			m.t.Errorf("%s has %v", name, lists)
		}
	}
	if !set.Empty() || !remove.Empty() {
		m.t.Errorf("throttles are left: %+v", remove)
	}
}

// Cruise Control 150: moves saturated the brokers.
func TestMovesAreThrottledOnBothSidesBeforeTheyStart(t *testing.T) {
	m := growing(t)
	m.steps(2)
	for _, p := range m.inFlight() {
		if !m.throttles(p, LeaderSide, p.Leader) || m.Brokers[3].Rates[FollowerSide] != 999_347 {
			t.Errorf("%v is moving with the throttled replicas %v and the brokers %+v; want its leader throttled, and a follower rate of 999347 on broker 3",
				p.ID, m.Throttled, m.Brokers)
		}
	}
	m.finish()
	m.wantEven(t)
	if m.wantNoThrottles(); m.copies != 6 || m.status.BytesCopied != 6000 || m.status.BytesLeft != 0 {
		t.Errorf("%d copies, %+v", m.copies, m.status)
	}
}

// Cruise Control 2382: moves piled up on one broker until its replicas could not catch up.
func TestMovesAreLimitedForEachSourceAndDestination(t *testing.T) {
	for _, sources := range []int{1, 6} {
		c := newCluster(sources, 0)
		c.addTopic("t", 42, 1, 0, sized(1000))
		c.addBrokers(7-sources, 0)
		m, most := newModel(t, c), 0
		for !m.status.Done {
			m.step()
			most = max(most, len(m.inFlight()))
		}
		if most != 2 {
			t.Errorf("%d sources: %d moves at once", sources, most)
		}
	}
}

func TestNoMoveStartsAtABrokerWhoseReplicasLeaveTheISR(t *testing.T) {
	m := growing(t)
	m.add("other", 0, 0, 1, 4)
	m.steps(2)
	p := m.partition(ident.TopicPartition{Topic: "other", Partition: 0})
	p.ISR = []NodeID{1}
	if m.steps(30); m.copies != 2 || !strings.Contains(m.status.Waiting, "other-0 has left the ISR") {
		t.Fatalf("%d copies, %+v", m.copies, m.status)
	}
	p.ISR = p.Replicas
	m.finish()
	m.wantEven(t)
}

// Cruise Control 664: the destination died, and the plan hung for ever.
func TestMovesToADeadBrokerAreCancelledAndPlannedAgain(t *testing.T) {
	c := newCluster(5, 0)
	for i := range 8 {
		c.add("t", i, 1000, 1, 2)
	}
	m := newModel(t, c, 1)
	m.steps(3)
	m.kill(m.inFlight()[0].Adding[0])
	if m.steps(50); m.cancels > 0 || !strings.Contains(m.status.Waiting, "is down") {
		t.Fatalf("%d cancelled before the timeout: %+v", m.cancels, m.status)
	}
	m.finish()
	if m.wantNoThrottles(); m.cancels == 0 || len(m.Holders(1))+len(m.inFlight()) > 0 {
		t.Fatalf("%d cancelled: %+v", m.cancels, m.Partitions)
	}
}

func TestAMoveIsNotCancelledIfANewReplicaMayBeTheOnlyCopy(t *testing.T) {
	for _, isr := range [][]NodeID{{3}, {1, 3}, {4}, {}} {
		c := newCluster(4, 0)
		c.add("t", 0, 1000, 1, 2)
		m := newModel(t, c, 1, 2)
		m.steps(2)
		m.kill(4)
		m.speed = func(*Partition) int64 { return 0 }
		p := &m.Partitions[0]
		if p.ISR, p.Leader = isr, -1; len(without(isr, []NodeID{4})) > 0 {
			p.Leader = isr[0]
		}
		if m.steps(100); m.cancels > 0 {
			t.Errorf("ISR %v: %d cancelled, %+v", isr, m.cancels, m.status)
		}
		m.wantAbandoned(1, "broker 4 is down")
	}
}

func (m *model) wantAbandoned(n int, why string) {
	m.t.Helper()
	if m.finish(); m.cancels > 0 || len(m.status.Blocked) != n || len(m.inFlight()) != n {
		m.t.Fatalf("%d cancelled, %+v", m.cancels, m.status)
	}
	for _, b := range m.status.Blocked {
		if !strings.Contains(b.Why, why) || !m.marksMove(CommandOwner, m.partition(b.ID)) {
			m.t.Errorf("%+v, with the marks %v", b, m.Throttled)
		}
	}
}

func TestAMoveWhoseOnlySourceDiesIsNamedAndLeftToALaterRun(t *testing.T) {
	c := newCluster(2, 0)
	c.add("t", 0, 1000, 1)
	m := newModel(t, c, 1)
	m.steps(3)
	m.kill(1)
	if m.steps(50); m.status.Done || !strings.Contains(m.status.Waiting, "t-0") {
		t.Fatalf("before the timeout: %+v", m.status)
	}
	m.wantAbandoned(1, "no running leader")
	m.revive(1)
	m.restartExecutor()
	m.finish()
	if m.wantNoThrottles(); len(m.Holders(1)) > 0 || m.copies != 1 {
		t.Errorf("%d copies, %+v", m.copies, m.status)
	}
}

func TestMovesThatWaitForAStayingReplicaAreNamedAndHoldUpNoOthers(t *testing.T) {
	c := newCluster(4, 0)
	for i := range 6 {
		c.add("t", i, 1000, 1, 2)
	}
	c.add("unaffected", 0, 1000, 1, 3)
	m := newModel(t, c, 1)
	m.needsWholeTarget = true
	m.kill(2)
	m.wantAbandoned(6, "waits for its replica on broker 2")
}

func TestAMoveToAFailedDirectoryIsCancelled(t *testing.T) {
	c := newCluster(3, 0)
	c.add("t", 0, 1000, 1)
	c.add("u", 0, 1000, 3, 2)
	m := newModel(t, c, 1)
	m.steps(3)
	p, other := &m.Partitions[0], &m.Partitions[1]
	p.NoLog, other.NoLog, other.ISR = p.Adding, []NodeID{2}, []NodeID{3}
	if m.finish(); m.cancels != 1 || len(m.Holders(1)) > 0 {
		t.Errorf("%d cancelled, %+v", m.cancels, m.status)
	}
}

func TestARunEndsIfTheControllerRefusesToCancel(t *testing.T) {
	c := newCluster(2, 0)
	c.add("t", 0, 1000, 1)
	m := newModel(t, c, 1)
	m.steps(3)
	m.kill(2)
	for range 200 {
		m.now = m.now.Add(time.Second)
		if _, status := m.Step(m.now, c); status.Done && len(status.Blocked) == 1 {
			return
		}
	}
	t.Fatal("the run does not end")
}

func TestAMarkFitsOnlyItsOwnMove(t *testing.T) {
	m := newModel(t, newCluster(4, 0))
	ours := Move{ID: ident.TopicPartition{Topic: "t", Partition: 0}, From: []NodeID{1, 2}, To: []NodeID{3, 2}}
	m.Throttled["t"] = [2][]string{FollowerSide: {ours.mark(CommandOwner)}}
	for i, move := range [][2][]NodeID{
		{{1, 2}, {3, 2}}, {{1, 2}, {2, 3}}, {{1, 2}, {1, 2, 3}}, {{1, 2}, {3}}, {{4, 2}, {3, 2}}, {{2}, {3, 2}},
	} {
		p := Partition{ID: ours.ID, Replicas: move[0]}
		if m.reassign(&p, move[1]...); m.marksMove(CommandOwner, &p) != (i == 0) {
			t.Errorf("marksMove() of the move %v = %v; want %v", move, i != 0, i == 0)
		}
	}
}

// Cruise Control 1865 and 2187: removing a dead broker failed, because its throttle could not be set.
func TestADeadBrokerIsDrainedWithoutBeingAsked(t *testing.T) {
	m := newModel(t, growing(t).Cluster, 3)
	m.kill(3)
	if m.finish(); len(m.Holders(3)) > 0 {
		t.Fatalf("the dead broker holds %v with the status %+v; want it drained", m.Holders(3), m.status)
	}
}

// Cruise Control 1511 and 2385: a throttle was removed while a move ran, and an inherited one never was.
func TestTheOperatorsThrottlesAndMovesAreLeftAlone(t *testing.T) {
	m := growing(t)
	m.addTopic("all", 8, 1, 0, sized(1000))
	for i := range 8 {
		m.partition(ident.TopicPartition{Topic: "all", Partition: int32(i)}).Replicas[0] = 1
		m.partition(ident.TopicPartition{Topic: "all", Partition: int32(i)}).ISR[0] = 1
		m.partition(ident.TopicPartition{Topic: "all", Partition: int32(i)}).Leader = 1
	}
	m.addBrokers(1, 0)
	m.kill(5)
	theirs := m.add("theirs", 0, 1000, 1)
	m.foreign[theirs.ID] = true
	m.reassign(theirs, 5)
	m.Brokers[3].Rates = [2]int64{5000, 7000}
	m.Throttled = map[string][2][]string{
		"t": {{"0:1", "1:2"}, {"0:4", "1:4", "2:4"}}, "all": {{"*"}, {"*"}}, "theirs": {{"0:1"}, {"0:5"}},
	}
	before := fmt.Sprint(m.Throttled, m.Brokers)
	m.steps(5)
	m.speed = func(p *Partition) int64 { return int64(5 + p.ID.Partition) }
	m.finish()
	if after := fmt.Sprint(m.Throttled, m.Brokers); after != before || !theirs.Reassigning() || m.copies == 0 {
		t.Errorf("before: %s\nafter:  %s\n%+v", before, after, theirs)
	}
}

func TestThrottlesThatSomebodyRemovesAreSetAgain(t *testing.T) {
	m := growing(t)
	m.steps(3)
	clear(m.Throttled)
	m.Brokers[3].Rates = [2]int64{}
	m.finish()
	m.wantNoThrottles()
}

// Cruise Control 942: moves looked finished at once, and so were issued without limit.
func TestAMoveCountsUntilItsReplicasAreInSync(t *testing.T) {
	m := growing(t)
	m.steps(2)
	for _, p := range m.inFlight() { // The new replica is listed, but not the reassignment.
		p.Replicas, p.Adding, p.Removing = without(p.Replicas, p.Removing), nil, nil
	}
	if m.steps(10); m.copies != 2 || m.status.Running != 2 {
		t.Fatalf("%d copies, %+v", m.copies, m.status)
	}
}

// Redpanda 9593: each batch waited for its slowest move.
func TestEachMoveThatEndsIsReplacedAtOnce(t *testing.T) {
	m := growing(t)
	m.steps(2)
	slow := m.inFlight()[0]
	m.speed = func(p *Partition) int64 {
		if p == slow {
			return 1
		}
		return 1000
	}
	if m.steps(7); m.copies != 6 || len(m.inFlight()) != 1 {
		t.Fatalf("%d copies, %+v", m.copies, m.status)
	}
}

// Redpanda 9452: a removal made no progress under load, and did not say so.
func TestAStallIsReportedWithTheBytesLeft(t *testing.T) {
	m := growing(t)
	m.speed = func(p *Partition) int64 { p.Size += 20; return 10 }
	if m.steps(30); m.status.Stalled || m.status.BytesLeft <= 6000 {
		t.Fatalf("the status after 30 steps is %+v; want no stall, and more than 6000 bytes left", m.status)
	}
	if m.steps(40); !m.status.Stalled {
		t.Fatalf("the status after 70 steps is %+v; want a stall", m.status)
	}
	m.speed = func(*Partition) int64 { return 2000 }
	if m.steps(3); m.status.Stalled {
		t.Fatalf("the status after the copies sped up is %+v; want no stall", m.status)
	}
}

func TestAMoveThatNoLongerFitsDoesNotStart(t *testing.T) {
	m := growing(t)
	m.Brokers[3].Disks = []Disk{{Capacity: 100_000}}
	m.step()
	m.Brokers[3].Disks[0].Used = 84_500
	if m.finish(); len(m.Holders(4)) > 0 {
		t.Fatal(m.Holders(4))
	}
}

func TestAPartitionThatTheControllerKeepsRefusingIsNamed(t *testing.T) {
	c := newCluster(2, 0)
	c.add("t", 0, 1, 1)
	e := newModel(t, c, 1).Executor
	for second := range int64(100) {
		actions, status := e.Step(time.Unix(second, 0), c)
		for _, m := range actions.Start {
			e.NotStarted(m.ID, "no")
		}
		if status.Done && len(status.Blocked) == 1 && strings.HasSuffix(status.Blocked[0].Why, ": no") {
			return
		}
	}
	t.Fatal("the run does not end")
}

func TestAForbiddenMoveIsTriedOnce(t *testing.T) {
	c := newCluster(2, 0)
	c.add("t", 0, 1, 1)
	e := newModel(t, c, 1).Executor
	attempts := 0
	for second := range int64(100) {
		actions, status := e.Step(time.Unix(second, 0), c)
		for _, m := range actions.Start {
			attempts++
			e.Forbidden(m.ID, "no")
		}
		if status.Done && len(status.Blocked) == 1 && attempts == 1 {
			return
		}
	}
	t.Fatalf("%d attempts", attempts)
}

// Redpanda 5839: a full node was nearly emptied. Brokers free the space of a replica a minute after it left.
func TestAFullDiskIsRelievedOnceThoughItsSpaceIsFreedLate(t *testing.T) {
	for _, delay := range []int{0, 60} {
		c := newCluster(2, 0)
		c.Brokers[0].Disks, c.Brokers[1].Disks = []Disk{{1000, 900}}, []Disk{{100_000, 900}}
		c.addTopic("t", 18, 1, 0, sized(100))
		m, disk, lastHeld := newModel(t, c), &c.Brokers[0].Disks[0], map[ident.TopicPartition]int{}
		for second := 0; second < 100 && !m.status.Done; second++ {
			m.step()
			for _, id := range c.Holders(1) {
				lastHeld[id] = second
			}
			disk.Used = 0
			for _, at := range lastHeld {
				if second-at <= delay {
					disk.Used += 100
				}
			}
		}
		if !m.status.Done || m.copies != 1 || disk.Used != 800 {
			t.Errorf("delay %d: %d copies, %+v, %+v", delay, m.copies, disk, m.status)
		}
	}
}

func TestABrokerWithOneFullDiskOfTwoIsNamed(t *testing.T) {
	c := newCluster(2, 0)
	c.Brokers[0].Disks, c.Brokers[1].Disks = []Disk{{1000, 990}, {1000, 100}}, []Disk{{5000, 1090}, {5000, 0}}
	c.addTopic("t", 20, 1, 0, sized(109))
	m := newModel(t, c)
	if m.finish(); !slices.Equal(m.status.Overfull, []NodeID{1}) || m.copies > 0 {
		t.Errorf("%d copies, %+v", m.copies, m.status)
	}
}

func TestAPartitionWithUncleanElectionsIsCopiedOnlyToDrainABroker(t *testing.T) {
	eachSeed(t, 300, func(t *testing.T, r *rand.Rand) {
		c := hostileCluster(r)
		for i := range c.Partitions {
			c.Partitions[i].Unclean = true
		}
		plan := NewPlan(c, defaultGoals)
		for _, m := range plan.Moves {
			if slices.ContainsFunc(without(m.From, m.To), func(id NodeID) bool { return !c.Brokers[id-1].Drain }) {
				t.Fatalf("NewPlan() has the move %+v; want moves only off brokers that are drained", m)
			}
		}
		c.apply(t, plan)
	})
}

func TestEnablingUncleanElectionsWithholdsAndNamesThePlannedMoves(t *testing.T) {
	m := growing(t)
	m.step()
	for i := range m.Partitions {
		m.Partitions[i].Unclean = true
	}
	if m.finish(); m.copies > 0 || len(m.status.Blocked) != 6 {
		t.Errorf("%d copies, %+v", m.copies, m.status)
	}
}

func TestAMoveThatDidNotStartKeepsItsRank(t *testing.T) {
	c := newCluster(5, 0)
	for i := range 30 {
		c.add("a", i, 1000, 1, 4, 2)
	}
	urgent := c.add("z", 0, 1000, 1, 2).ID
	m := newModel(t, c)
	m.kill(2)
	m.Brokers[1].Drain = true
	m.step()
	for attempt := range 3 {
		a, _ := m.Step(m.now, m.Cluster)
		if len(a.Start) == 0 || a.Start[0].ID != urgent {
			t.Fatalf("attempt %d starts %v, want %v first, which has one replica in sync", attempt, a.Start, urgent)
		}
		for _, move := range a.Start {
			m.NotStarted(move.ID, "")
		}
	}
}

func TestARemovalGivesARestartedBrokerItsLeadershipsBack(t *testing.T) {
	c := newCluster(3, 0)
	c.addTopic("stays", 6, 2, 0, sized(1000))
	c.addBrokers(1, 0)
	c.add("moves", 0, 100_000, 4, 3)
	c.add("chosen", 0, 1000, 2, 3).Leader = 3 // The operator may want that.
	m := newModel(t, c, 4)
	m.steps(2)
	m.kill(1)
	m.steps(2)
	m.revive(1)
	m.finish()
	for _, p := range m.Partitions {
		if (p.Leader == p.Replicas[0]) == (p.ID.Topic == "chosen") {
			t.Errorf("after the run, a partition is %+v; want the preferred leader in every topic but chosen",
				p)
		}
	}
}
