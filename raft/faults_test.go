//go:build long

package raft

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// ledger records what callers were told.
type ledger struct {
	mu         sync.Mutex
	positions  map[string]int // of acknowledged commands
	notApplied map[string]bool
	length     int // the longest journal that any caller has seen
}

// use proposes and reads through one node until it is closed.
func (l *ledger) use(c *cluster, n *Node, state *journal, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	for i, closed := 0, false; !closed; i++ {
		time.Sleep(time.Duration(rng.IntN(100)) * time.Millisecond)
		ctx, cancel := context.WithTimeout(c.Context(), time.Millisecond<<rng.IntN(12))
		l.mu.Lock()
		before, seen := l.length, 0
		l.mu.Unlock()
		if i%2 == 0 && n.Read(ctx, func() { seen = len(state.commands) }) == nil && seen < before {
			c.Errorf("stale read: %d commands after %d were seen", seen, before)
		}
		command := fmt.Sprint(seed, "-", i)
		result, err := n.Propose(ctx, []byte(command))
		cancel()
		l.mu.Lock()
		if err == nil {
			fmt.Sscan(string(result), &seen)
			l.positions[command] = seen
			seen++
		} else if errors.Is(err, ErrNotApplied) == errors.Is(err, ErrOutcomeUnknown) {
			c.Errorf("no single outcome: %v", err)
		}
		l.length, l.notApplied[command] = max(l.length, seen), errors.Is(err, ErrNotApplied)
		l.mu.Unlock()
		closed = errors.Is(err, ErrClosed)
	}
}

func TestPromisesHoldUnderPartitionsAndPowerLoss(t *testing.T) {
	for seed := range uint64(4) {
		withCluster(t, 3, func(c *cluster) { runFaults(c, rand.New(rand.NewPCG(seed, 0))) })
	}
	for seed := range uint64(2) {
		withCluster(t, 3, func(c *cluster) {
			c.net.SetLatency(roundTrip / 2)
			runFaults(c, rand.New(rand.NewPCG(seed, 1)))
		})
	}
}

func runFaults(c *cluster, rng *rand.Rand) {
	c.config.SnapshotBytes, c.config.SegmentBytes = 3000, 2000
	c.stored = map[int]*storedJournal{1: {}, 2: {}} // Member 3 rebuilds its state at every start.
	c.startLedByOne()
	l := &ledger{positions: map[string]int{}, notApplied: map[string]bool{}}
	var callers sync.WaitGroup
	c.Cleanup(callers.Wait)
	use := func(id int) {
		for range 2 {
			n, state, seed := c.nodes[id], c.states[id], uint64(rng.Uint32())
			callers.Go(func() { l.use(c, n, state, seed) })
		}
	}
	for id := range 3 {
		use(id + 1)
	}
	for range 25 {
		switch id := 1 + rng.IntN(3); rng.IntN(6) {
		case 0:
			c.net.Isolate(host(id))
		case 1:
			c.net.Block(host(id), host(1+id%3))
		case 2:
			c.nodes[1].TransferLeadership(c.within(time.Second), id)
		case 3:
			c.must(c.nodes[id].Err())
			c.net.Heal()
			c.faults[id].HaltAfter(1 + rng.IntN(40))
			time.Sleep(time.Second)
			c.net.Host(host(id)).PowerOff()
			synctest.Wait() // The node must acknowledge nothing after its disk is copied.
			c.disks[id] = c.disks[id].AfterPowerLoss(rng.Uint64())
			c.nodes[id].Close()
			c.start(id)
			use(id)
		default:
			c.net.Heal()
		}
		time.Sleep(time.Duration(rng.IntN(2000)) * time.Millisecond)
	}
	c.net.Heal()
	c.stop(1, 2, 3)
	callers.Wait()
	for _, n := range c.nodes {
		c.must(n.Err())
	}
	c.start(1, 2, 3)
	final := c.read(1)
	c.expect(2, final...)
	c.expect(3, final...)
	applied := map[string]bool{}
	for _, command := range final {
		if applied[command] || l.notApplied[command] {
			c.Errorf("%s was applied twice, or after ErrNotApplied", command)
		}
		applied[command] = true
	}
	for command, i := range l.positions {
		if i >= len(final) || final[i] != command {
			c.Errorf("%s was acknowledged at position %d, and is not there", command, i)
		}
	}
	if len(l.positions) < 100 {
		c.Errorf("only %d commands were acknowledged", len(l.positions))
	}
}
