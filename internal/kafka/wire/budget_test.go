package wire

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// budgetModel performs random operations on a budget, and checks the invariant against its own list of
// claims.
type budgetModel struct {
	t      *testing.T
	seed   uint64
	random *rand.Rand
	budget budget
	claims [24]claim
	steps  int64
}

type claim struct {
	reservation
	rank, arrival int64
	granted       chan struct{}
}

const modelLimit = 32 * 100

func newBudgetModel(t *testing.T, seed uint64) *budgetModel {
	m := &budgetModel{t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 0))}
	m.budget.init(modelLimit)
	for i := range m.claims {
		m.claims[i].granted = make(chan struct{}, 1)
	}
	return m
}

func (m *budgetModel) require(ok bool, what string) {
	if !ok {
		m.t.Helper()
		m.t.Fatalf("seed %d, step %d: %s", m.seed, m.steps, what)
	}
}

// size returns a random size that usually fits into a share, and sometimes exceeds the whole budget.
func (m *budgetModel) size() int {
	if m.random.IntN(10) == 0 {
		return 1 + m.random.IntN(2*modelLimit)
	}
	return 1 + m.random.IntN(150)
}

func (m *budgetModel) step(shares []share) {
	m.steps++
	before := m.claims
	c, s := &m.claims[m.random.IntN(len(m.claims))], shares[m.random.IntN(len(shares))]
	var recorded *claim
	switch op := m.random.IntN(10); {
	case op == 0 && c.state != queued:
		recorded = c
		m.budget.forceAcquire(&c.reservation, s, m.size())
	case c.state != released:
		m.budget.release(&c.reservation)
		m.require(c.reservation == reservation{}, "release left a reservation")
	case op < 4 || !s.isQueued():
		hadQueue := m.budget.queueLength(s) > 0
		ok := m.budget.tryAcquire(&c.reservation, s, m.size())
		m.require(ok == (c.state == held) && !(ok && hadQueue), "tryAcquire overtook the queue, or its result does not match the reservation")
	default:
		c.rank, c.arrival = m.steps/8+m.random.Int64N(3), m.steps
		m.budget.acquire(&c.reservation, s, m.size(), c.rank, c.granted)
	}
	for i := range m.claims {
		c, signalled := &m.claims[i], len(m.claims[i].granted) > 0
		if signalled {
			<-c.granted
		}
		if c.state == held && before[i].state != held && c != recorded {
			m.require(signalled || before[i].state == released, "a grant was not signalled")
			m.checkGrant(c)
		}
	}
	m.checkShares()
}

func (m *budgetModel) checkGrant(c *claim) {
	state := &m.budget.shares[c.share]
	used := state.used.Load()
	m.require(used <= state.capacity || c.share.isQueued() && used == int64(c.bytes), "a grant exceeds its share")
	for _, other := range m.claims {
		precedes := other.rank < c.rank || other.rank == c.rank && other.arrival < c.arrival
		m.require(other.state != queued || other.share != c.share || !precedes, "a grant is out of order")
	}
}

func (m *budgetModel) checkShares() {
	var used [shareCount]int64
	var waiting [shareCount]int
	for _, c := range m.claims {
		switch c.state {
		case held:
			used[c.share] += int64(c.bytes)
		case queued:
			waiting[c.share]++
		}
	}
	for s := range shareCount {
		state := &m.budget.shares[s]
		m.require(m.budget.usedIn(s) == used[s], "used is not the sum of the held reservations")
		m.require(len(state.queue) == waiting[s], "the queue is not the set of queued reservations")
		m.require(m.budget.queueLength(s) == waiting[s], "queueLength is not the length of the queue")
		if waiting[s] > 0 {
			first := int64(state.queue[0].reservation.bytes)
			m.require(used[s] > 0 && used[s]+first > state.capacity, "the first reservation in a queue fits, but was not granted")
		}
	}
}

func TestBudgetKeepsItsInvariant(t *testing.T) {
	for seed := range uint64(200) {
		m := newBudgetModel(t, seed)
		shares := make([]share, 1+m.random.IntN(3))
		for i := range shares {
			shares[i] = share(m.random.IntN(int(shareCount)))
		}
		for range 300 {
			m.step(shares)
		}
	}
}

// Each claim is one stage of a request that takes frame, reply and decoding memory in that order, and then
// releases all three. Whatever the sizes and the schedule, all requests finish.
func TestBudgetCannotDeadlockWhenSharesAreTakenInOrder(t *testing.T) {
	const stages = 3
	for seed := range uint64(200) {
		m := newBudgetModel(t, seed)
		for finished := 0; finished < 50; m.steps++ {
			runnable := slices.DeleteFunc(slices.Collect(slices.Chunk(m.claims[:], stages)), func(r []claim) bool {
				return slices.ContainsFunc(r, func(c claim) bool { return c.state == queued })
			})
			m.require(len(runnable) > 0, "deadlock: every request is waiting")
			request, kind := runnable[m.random.IntN(len(runnable))], sharesOf[m.random.IntN(len(sharesOf))]
			if next := slices.IndexFunc(request, func(c claim) bool { return c.state == released }); next >= 0 {
				s := [stages]share{kind.frames, kind.replies, kind.decoding}[next]
				m.budget.acquire(&request[next].reservation, s, m.size(), m.random.Int64N(10), nil)
			} else {
				for i := range request {
					m.budget.release(&request[i].reservation)
				}
				finished++
			}
			m.checkShares()
		}
	}
}

// finishes fails the test if work hangs.
func finishes(t *testing.T, work func()) {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()
	select {
	case <-done:
	case <-time.After(hangTimeout):
		t.Fatal("the budget's callers hang")
	}
}

func TestShareWithRoomTakesNoLock(t *testing.T) {
	var b budget
	b.init(modelLimit)
	for s := readAhead; s < shareCount; s++ {
		b.shares[s].mu.Lock()
		finishes(t, func() {
			var r reservation
			if !b.tryAcquire(&r, s, 1) {
				t.Errorf("tryAcquire(share %d) = false; want true", s)
			}
			b.forceAcquire(&r, s, 2)
			b.release(&r)
		})
		b.shares[s].mu.Unlock()
	}
}

// Callers with and without the lock race for one share. A lost grant would make one of them hang.
func TestConcurrentCallersKeepTheBoundAndAreAllGranted(t *testing.T) {
	const callers, s = 8, fetchReplies
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(callers))
	var b budget
	b.init(modelLimit)
	capacity := b.shares[s].capacity
	var heldBytes atomic.Int64
	var wg sync.WaitGroup
	for seed := range uint64(callers) {
		wg.Go(func() {
			random, granted := rand.New(rand.NewPCG(seed, 0)), make(chan struct{}, 1)
			for range 2000 {
				var r reservation
				n := 1 + random.Int64N(capacity/2)
				if !b.tryAcquire(&r, s, int(n)) {
					b.acquire(&r, s, int(n), 0, granted)
					if givesUp := random.IntN(4) == 0; givesUp {
						b.release(&r)
						continue
					}
					for !b.isHeld(&r) {
						<-granted
					}
				}
				if total := heldBytes.Add(n); total > capacity {
					t.Errorf("callers hold %d bytes; want at most %d", total, capacity)
				}
				runtime.Gosched()
				heldBytes.Add(-n)
				b.release(&r)
			}
		})
	}
	finishes(t, wg.Wait)
	if used, waiting := b.used(), b.queueLength(s); used != 0 || waiting != 0 {
		t.Errorf("%d bytes are used and %d reservations wait at the end; want none", used, waiting)
	}
}

func TestSharesAddUpToTheBudget(t *testing.T) {
	var b budget
	b.init(modelLimit)
	sum := int64(0)
	for s := range b.shares {
		sum += b.shares[s].capacity
	}
	if sum != modelLimit {
		t.Errorf("init() gave the shares %d bytes; want %d", sum, modelLimit)
	}
}
