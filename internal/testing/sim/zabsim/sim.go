// Package zabsim runs an ensemble of core/zab nodes on one thread, over a simulated clock, network and disks.
// A seed decides everything: the membership, delays, partitions, power cuts, pauses, stalled and wiped disks,
// closed ports and reconfigurations. Zab's published invariants are checked as each transaction is delivered.
package zabsim

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sort"
	"time"

	"github.com/kalda/kalda/internal/core/zab"
	"github.com/kalda/kalda/internal/format/jute"
)

const (
	tick         = 400 * time.Millisecond
	faultPeriod  = 20 * time.Second
	settlePeriod = 30 * time.Second // after the faults, for the ensemble to converge
	maxEvents    = 1_000_000        // more means that servers answer each other in a loop
)

// Options select a run.
type Options struct {
	Seed uint64
	// Canary plants a bug that breaks this invariant, and turns the checks of all others off.
	Canary Invariant
	Trace  io.Writer // gets every message and change of role, if not nil
}

// Counts say what happened in a run, by the name of a packet or a fault.
type Counts map[string]int

type world struct {
	Options
	checker
	rng    *rand.Rand
	now    time.Duration
	events []event // the next one last
	counts Counts

	servers     []*server // the index is the id
	memberships map[string][]zab.Member
	reconfig    bool
	faulty      bool
	blocked     [maxServers][maxServers]bool
	lastLink    zab.LinkID
}

type event struct {
	at  time.Duration
	run func()
}

// Run simulates one seed. The error is the first Violation.
func Run(o Options) (Counts, error) {
	w := &world{
		Options: o, rng: rand.New(rand.NewPCG(o.Seed, 2)), counts: Counts{}, faulty: true,
		memberships: map[string][]zab.Member{}, only: o.Canary, leaders: map[int64]int64{},
	}
	w.createServers()
	w.repeat(300*time.Millisecond, w.write)
	w.repeat(w.upTo(2*time.Second)+300*time.Millisecond, w.injectFault)
	w.runUntil(faultPeriod)
	w.faulty = false
	w.heal()
	for w.violation == nil && !w.converged() {
		if w.now > faultPeriod+settlePeriod {
			w.fail(Liveness, "the ensemble did not converge: %v", w.servers)
			break
		}
		w.runUntil(w.now + tick)
	}
	if w.violation != nil {
		return w.counts, fmt.Errorf("seed %d at %v: %w", o.Seed, w.now, w.violation)
	}
	return w.counts, nil
}

func (w *world) runUntil(end time.Duration) {
	for n := 0; w.violation == nil; n++ {
		last := len(w.events) - 1
		if n > maxEvents {
			w.fail(Liveness, "more than %d events: %v", maxEvents, w.servers)
		}
		if last < 0 || w.events[last].at > end || n > maxEvents {
			w.now = end
			return
		}
		e := w.events[last]
		w.events, w.now = w.events[:last], max(w.now, e.at)
		e.run()
	}
}

// at schedules an event behind all others of the same time.
func (w *world) at(t time.Duration, run func()) {
	i := sort.Search(len(w.events), func(i int) bool { return w.events[i].at <= t })
	w.events = slices.Insert(w.events, i, event{t, run})
}

// repeat runs fn at random intervals for as long as there are faults.
func (w *world) repeat(maxInterval time.Duration, fn func()) {
	w.at(w.now+w.upTo(maxInterval), func() {
		if w.faulty {
			fn()
			w.repeat(maxInterval, fn)
		}
	})
}

func (w *world) oneIn(n int) bool { return w.rng.IntN(n) == 0 }

func (w *world) upTo(d time.Duration) time.Duration { return time.Duration(w.rng.Int64N(int64(d))) }

// latency is the time that a message or a disk write takes: mostly short, and sometimes long.
func (w *world) latency() time.Duration {
	if w.faulty && w.oneIn(25) {
		return w.upTo(300 * time.Millisecond)
	}
	return w.upTo(8 * time.Millisecond)
}

// write has every server that believes it leads propose a few transactions.
func (w *world) write() {
	for _, s := range w.servers {
		if s.node != nil && s.node.CanPropose() {
			s.step(func() {
				for range 1 + w.rng.IntN(3) {
					s.propose(nil)
				}
				if w.reconfig && w.oneIn(10) {
					s.propose(w.randomMembership(w.rng.IntN(len(w.servers)) + 1))
				}
			})
		}
	}
}

// converged reports whether all servers serve the same state, with a write from after the faults in it.
func (w *world) converged() bool {
	if n := len(w.committed); n == 0 || w.committed[n-1].at < faultPeriod {
		for _, s := range w.servers {
			s.step(func() { s.propose(nil) })
		}
		return false
	}
	for _, s := range w.servers {
		if s.node == nil || s.node.Status().Phase != zab.Broadcast || len(s.applied) != len(w.committed) ||
			s.node.Membership().Text() != w.servers[0].node.Membership().Text() {
			return false
		}
	}
	return true
}

// txn is a transaction that some leader proposed. Its index in checker.proposed is its session id.
type txn struct {
	zxid jute.Zxid
	data []byte
	at   time.Duration
}

func lastZxid(txns []*txn) jute.Zxid {
	if len(txns) == 0 {
		return 0
	}
	return txns[len(txns)-1].zxid
}

// countThrough returns how many of the transactions are not above zxid.
func countThrough(txns []*txn, zxid jute.Zxid) int {
	return sort.Search(len(txns), func(i int) bool { return txns[i].zxid > zxid })
}
