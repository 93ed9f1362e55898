package balance

import (
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/ident"
)

// In seconds, which are the model's steps.
const testInterval, testDelay = 10, 200

func (m *model) startLoop(change ...func(*LoopConfig)) *model {
	cfg := LoopConfig{
		MaxDiskPercent: 85, Rate: testRate, MovesPerBroker: 2, MaxDownPercent: 25,
		Interval: testInterval * time.Second, RebuildDelay: testDelay * time.Second,
	}
	for _, fn := range change {
		fn(&cfg)
	}
	m.loop = NewLoop(cfg)
	m.Executor = m.loop.Executor()
	return m
}

// evenCluster has two replicas of three partitions for each broker.
func evenCluster(t *testing.T, brokers int) *model {
	c := newCluster(brokers, 0)
	c.addTopic("t", 3*brokers, 2, 0, sized(1000))
	return newModel(t, c)
}

func (m *model) wantLoop(state LoopState, copies int) {
	m.t.Helper()
	if m.loopStatus.State != state || m.copies != copies {
		m.t.Fatalf("%d copies and %+v, want %d and %v", m.copies, m.loopStatus, copies, state)
	}
}

func TestALoopBalancesAfterAnIntervalAndThenRests(t *testing.T) {
	m := growing(t).startLoop()
	m.steps(testInterval)
	m.wantLoop(LoopWaiting, 0)
	m.steps(2000)
	m.wantLoop(LoopIdle, 6)
	if m.wantNoThrottles(); m.loopStatus.Busy {
		t.Error("an idle loop asks for another step")
	}
}

func TestALoopRebuildsOnlyAfterTheDelayEvenIfTheBrokerIsUnregistered(t *testing.T) {
	for _, unregistered := range []bool{false, true} {
		m := evenCluster(t, 4).startLoop(func(cfg *LoopConfig) { cfg.Rate = 0 })
		if m.kill(4); unregistered {
			m.Brokers = m.Brokers[:3]
		}
		m.steps(testDelay)
		m.wantLoop(LoopWaiting, 0)
		m.steps(200)
		if m.wantLoop(LoopIdle, 6); len(m.Holders(4)) > 0 {
			t.Errorf("left: %v", m.Holders(4))
		}
	}
}

func TestALoopDoesNotRebuildABrokerThatMayBeAlive(t *testing.T) {
	for name, prepare := range map[string]func(*model){
		"not answering":     func(m *model) { m.Brokers[3].Down = true },
		"unlisted, in sync": func(m *model) { m.Brokers = m.Brokers[:3] },
		"rebuilds are off":  func(m *model) { m.startLoop(func(cfg *LoopConfig) { cfg.RebuildDelay = -1 }).kill(4) },
	} {
		t.Run(name, func(t *testing.T) {
			m := evenCluster(t, 4).startLoop()
			prepare(m)
			m.steps(5 * testDelay)
			m.wantLoop(LoopWaiting, 0)
		})
	}
}

func TestTheShareOfBrokersThatMayBeDown(t *testing.T) {
	for brokers, allowed := range map[int]NodeID{3: 1, 7: 1, 8: 2, 20: 5} {
		m := evenCluster(t, brokers).startLoop()
		for id := NodeID(1); id <= allowed+1; id++ {
			m.kill(id)
			if m.step(); (m.loopStatus.State == LoopHalted) != (id > allowed) {
				t.Errorf("%d of %d are down: %v", id, brokers, m.loopStatus.State)
			}
		}
	}
}

func TestAHaltedLoopCancelsNothingAndKeepsItsThrottles(t *testing.T) {
	m := growing(t).startLoop(func(cfg *LoopConfig) { cfg.RebuildDelay = 0 })
	m.steps(testInterval + 3)
	m.kill(4)
	m.kill(1)
	m.steps(1000)
	if m.wantLoop(LoopHalted, 2); m.cancels > 0 || !m.throttles(m.inFlight()[0], FollowerSide, 4) {
		t.Errorf("%d cancelled, throttled: %v", m.cancels, m.Throttled)
	}
}

func TestALoopTriesAgainWhereACommandWouldHaveToBeRepeated(t *testing.T) {
	m := evenCluster(t, 2).startLoop()
	m.step()
	m.Partitions[0].ISR = m.Partitions[0].ISR[:1]
	m.addBrokers(1, 0)
	m.steps(int(retryInterval.Seconds()) - 1)
	m.wantLoop(LoopWaiting, 0)
	m.steps(200)
	m.wantLoop(LoopIdle, 4)
}

func TestALoopAndACommandDoNotShareMarks(t *testing.T) {
	m := growing(t)
	m.steps(2)
	m.speed = func(*Partition) int64 { return 0 }
	for _, owner := range []Owner{CommandOwner, LoopOwner} {
		var moves []*Move
		for _, p := range m.inFlight() {
			moves = append(moves, new(p.moveInFlight()))
		}
		m.Throttled, m.Brokers[3].Rates = map[string][2][]string{}, [2]int64{}
		m.Brokers[0].Rates, m.Brokers[1].Rates, m.Brokers[2].Rates = [2]int64{}, [2]int64{}, [2]int64{}
		set, _ := owner.planThrottles(m.Cluster, moves, testRate, nil)
		m.configure(set, false)
		other := 1 - owner
		if _, remove := other.planThrottles(m.Cluster, nil, testRate, nil); !remove.Empty() ||
			m.marksMove(other, m.inFlight()[0]) || !m.marksMove(owner, m.inFlight()[0]) {
			t.Errorf("owner %d takes %v for its own", other, m.Throttled)
		}
	}
}

// Redpanda 5839: a full node was nearly emptied, because the moves in flight were not counted.
func TestASuccessorDoesNotRelieveAFullDiskTwice(t *testing.T) {
	m := evenCluster(t, 4).startLoop()
	for i := range m.Brokers {
		m.Brokers[i].Disks = []Disk{{Capacity: 100_000, Used: 10_000}}
	}
	m.Brokers[0].Disks[0].Used = 86_500
	m.speed = func(*Partition) int64 { return 0 }
	for range 3 {
		m.startLoop().steps(3 * testInterval)
	}
	leaving := slices.DeleteFunc(m.inFlight(), func(p *Partition) bool { return !slices.Contains(p.Removing, 1) })
	if len(leaving) != 2 {
		t.Errorf("%d replicas leave the full broker", len(leaving))
	}
}

func TestALoopCancelsAMoveToADeadBrokerHoweverLateThatBecomesPossible(t *testing.T) {
	for name, hinder := range map[string]func(*model){
		"the source is away": func(m *model) { m.kill(1); m.steps(300); m.revive(1) },
		"no step is taken":   func(m *model) { m.now = m.now.Add(5 * time.Minute) },
		"requests fail": func(m *model) {
			for range 300 {
				m.now = m.now.Add(time.Second)
				m.loop.Step(m.now, m.Cluster)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(8, 0)
			c.add("t", 0, 10_000, 1)
			c.Brokers[0].Drain = true
			m := newModel(t, c).startLoop()
			m.steps(testInterval + 3)
			m.kill(m.inFlight()[0].Adding[0])
			m.step()
			hinder(m)
			if m.steps(1000); m.cancels != 1 || len(m.Holders(1)) > 0 {
				t.Errorf("%d cancelled: %+v", m.cancels, c.Partitions)
			}
		})
	}
}

func TestOneFailedReadDoesNotPostponeARebuild(t *testing.T) {
	m := evenCluster(t, 4).startLoop()
	m.kill(4)
	for range testDelay + 100 {
		m.loop.ReadFailed(m.now)
		m.step()
	}
	m.wantLoop(LoopIdle, 6)
}

func TestSmallChangesOfSizeAtTheDiskLimitMoveNothing(t *testing.T) {
	c := newCluster(2, 0)
	c.Brokers[0].Disks, c.Brokers[1].Disks = []Disk{{10_000, 0}}, []Disk{{1_000_000, 0}}
	c.addTopic("t", 40, 1, 0, sized(500))
	m := newModel(t, c).startLoop()
	for second := range 3000 {
		size := int64(498 + second/300%2*5)
		for i := range c.Partitions {
			c.Partitions[i].Size = size
		}
		c.Brokers[0].Disks[0].Used = size * int64(len(c.Holders(1)))
		m.step()
	}
	m.wantLoop(LoopIdle, 4) // 16 replicas of 503 bytes fit, and 17 do not.
}

func TestLeftoverThrottlesAreThoseOfALoopsFinishedMoves(t *testing.T) {
	moving := Partition{ID: ident.TopicPartition{Topic: "t", Partition: 0}, Replicas: []NodeID{1, 2}, Adding: []NodeID{2}}
	move := moving.moveInFlight()
	own := []string{"0:2", "800000000:2", move.mark(LoopOwner)}
	others := []string{"1:2", "2:2", "1000000002:2"} // an operator's and a command's
	c := &Cluster{
		Brokers:    []Broker{{ID: 2, Rates: [2]int64{50_000, 19_346}}},
		Partitions: []Partition{moving},
		Throttled:  map[string][2][]string{"t": {FollowerSide: slices.Concat(own, others)}},
	}
	if remove, marked := LeftoverThrottles(c); !marked || !remove.Empty() {
		t.Errorf("during the move: %+v, marked %v", remove, marked)
	}
	c.Partitions[0].Adding = nil
	remove, _ := LeftoverThrottles(c)
	if !slices.Equal(remove.Rates, []RateChange{{2, FollowerSide, 0}}) ||
		len(remove.Lists) != 1 || !slices.Equal(remove.Lists[0].Entries, own) {
		t.Errorf("after the move: %+v", remove)
	}
	c.Throttled["t"] = [2][]string{FollowerSide: others}
	if remove, marked := LeftoverThrottles(c); marked || !remove.Empty() {
		t.Errorf("without marks: %+v, marked %v", remove, marked)
	}
}
