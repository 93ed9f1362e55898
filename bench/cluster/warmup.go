//go:build linux

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/kalda/kalda/bench/compare"
	"github.com/kalda/kalda/bench/slow"
	"github.com/kalda/kalda/internal/clock"
)

// warmUp asks the next load on a cluster to run until it is level, and receives the outcome.
type warmUp struct {
	shortest, limit time.Duration
	outcome         compare.WarmUp
}

// rehearsals is how many short, unrecorded measurements precede a warm-up. A JVM discards compiled code when
// that first takes a new path, such as for a closed connection or a deleted topic, and then needs minutes to
// regain its rate. The rehearsals take those paths before the warm-up instead of after it.
const rehearsals = 3

// progress tells how much a running load has done.
type progress struct {
	count func() int64
	// paced says that the load's rate does not show how warm the servers are. The warm-up then watches the
	// count for each second of their CPU time.
	paced bool
}

// warmUp loads a side until it is level. It skips a side without a JVM, and one whose nodes have had a
// warm-up with the same load since they started.
func (b *benchmark) warmUp(ctx context.Context, r row, side string) error {
	if r.delayed {
		r.load, r.measure, r.steadyLoad, r.conditions = "mixed", measureMixedLoad, true, slow.Conditions{}
	}
	if r.fleetCase != "" {
		r.load, r.measure = "fleet", b.fleetMix.run
	}
	hasJVM := r.javaClients || side == apache && b.baseline == ""
	if !r.steadyLoad || !hasJVM || side == compare.Control || b.warmup <= 0 {
		return nil
	}
	c, err := b.cluster(ctx, side, r)
	if err != nil {
		return err
	}
	load := r.load
	if c.flushEveryWrite && !r.delayed {
		load += " with flush.messages=1"
	}
	if earlier, ok := c.warmedBy[load]; ok && !r.javaClients { // Each row has a new JVM for its clients.
		b.results.Note("%s: %s keeps its warm-up from %s", r.name, side, earlier)
		return nil
	}
	for range rehearsals {
		if _, err := b.measure(ctx, r, side, 3*time.Second); err != nil {
			return fmt.Errorf("rehearsing on %s: %w", side, err)
		}
	}
	w := &warmUp{shortest: compare.ShortestWarmUp(r.nodes, len(c.warmedBy) > 0), limit: b.warmup}
	if side != apache { // Only the clients have a JVM.
		w.shortest = compare.ShortestWarmUp(1, b.apache != "")
	}
	c.pendingWarmUp = w
	if _, err := b.measure(ctx, r, side, time.Second); err != nil {
		return fmt.Errorf("warming up %s: %w", side, err)
	}
	c.warmedBy[load] = fmt.Sprintf("%s: %v", r.name, w.outcome)
	b.results.AddWarmUp(r.name, side, w.outcome)
	return nil
}

// runUnmeasured lets a load run before a measurement of length d: briefly, or through a pending warm-up.
func (c *cluster) runUnmeasured(ctx context.Context, d time.Duration, p progress) (err error) {
	w := c.pendingWarmUp
	if w == nil {
		clock.Sleep(ctx.Done(), compare.RampUp(d))
		return context.Cause(ctx)
	}
	c.pendingWarmUp = nil
	w.outcome, err = compare.WarmUntilLevel(w.shortest, w.limit, func(window time.Duration) (float64, error) {
		start, before := time.Now(), p.count()
		spent, err := c.cpuDuring(ctx, window)
		if !p.paced {
			spent = time.Since(start)
		}
		return float64(p.count()-before) / spent.Seconds(), err
	})
	return err
}
