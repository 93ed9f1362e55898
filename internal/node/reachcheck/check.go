// Package reachcheck asks whether the peers of a Kafka node or a ZooKeeper server can reach it, and so drives
// core/reach. The check runs once after a start, so a peer that fails later never makes a running server
// unready.
package reachcheck

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/reach"
)

// roundBackoff gives the pause between two rounds.
var roundBackoff = clock.Backoff{First: 20 * time.Millisecond, Max: time.Second}

const (
	// logInterval is how often a wait is logged.
	logInterval = 5 * time.Second
	// avoidLeadingLimit bounds AvoidsLeading, during which partitions have one copy less.
	avoidLeadingLimit = time.Minute
)

var errAsking = errors.New("asking the other nodes whether they can reach this node")

// Peers maps the id of each peer to a function that asks it, within a timeout, to call this server.
type Peers map[int64]func(context.Context) reach.Answer

// Check is the part of readiness that depends on a server's peers. It is safe for concurrent use.
type Check struct {
	Peers   func() Peers  // called for each round
	Timeout time.Duration // of the whole check; negative for none
	Log     *slog.Logger

	latest atomic.Pointer[verdict] // nil until the first round ends
}

type verdict struct {
	wait          *reach.Wait // nil once the check has passed
	avoidsLeading bool
}

// Err returns nil once the check has passed, and otherwise what it waits for.
func (c *Check) Err() error {
	switch v := c.latest.Load(); {
	case v == nil && len(c.Peers()) > 0:
		return errAsking
	case v != nil && v.wait != nil:
		return v.wait
	}
	return nil
}

// AvoidsLeading reports whether the server should stay out of elections that can do without it, because
// some peer may be unable to follow it.
func (c *Check) AvoidsLeading() bool {
	v := c.latest.Load()
	return v == nil || v.avoidsLeading
}

// IsUnreached reports whether the check waits for a peer that has tried to call this server, and failed.
func (c *Check) IsUnreached() bool {
	v := c.latest.Load()
	return v != nil && v.wait != nil && v.wait.Outcome == reach.Unreached
}

// Run asks the peers until the check passes or ctx ends.
func (c *Check) Run(ctx context.Context) {
	survey, began := reach.NewSurvey(c.Timeout), time.Now()
	var loggedAt time.Time
	for round := 1; ; round++ {
		ids := ask(ctx, c.Peers(), survey)
		if ctx.Err() != nil {
			return
		}
		elapsed := time.Since(began)
		wait := survey.Wait(ids, elapsed)
		unreached := wait != nil && wait.Outcome == reach.Unreached
		c.latest.Store(&verdict{wait: wait, avoidsLeading: unreached && elapsed < avoidLeadingLimit})
		if wait == nil {
			c.logEnd(ids, survey)
			return
		}
		if time.Since(loggedAt) >= logInterval {
			loggedAt = time.Now()
			c.Log.Info("not ready; after a change of address, names may be cached for a while", "reason", wait.Error())
		}
		clock.Sleep(ctx.Done(), roundBackoff.Pause(round))
	}
}

// ask runs one round, and returns the ids of all peers in order.
func ask(ctx context.Context, peers Peers, survey *reach.Survey) []int64 {
	ids := slices.Sorted(maps.Keys(peers))
	open := slices.DeleteFunc(slices.Clone(ids), survey.Settled)
	answers := make([]reach.Answer, len(open))
	var calls sync.WaitGroup
	for i, id := range open {
		calls.Go(func() { answers[i] = peers[id](ctx) })
	}
	calls.Wait()
	for i, id := range open {
		survey.Record(id, answers[i])
	}
	return ids
}

func (c *Check) logEnd(ids []int64, survey *reach.Survey) {
	var confirmed []int64
	for _, id := range ids {
		switch a := survey.Answer(id); a.Outcome {
		case reach.Reached:
			confirmed = append(confirmed, id)
		case reach.Unreached:
			c.Log.Warn("no longer waiting for a node that cannot reach this one", "node", id, "reason", a.Cause)
		default:
			c.Log.Info("not waiting for a node to confirm that it can reach this one", "node", id, "reason", a.Cause)
		}
	}
	if len(confirmed) > 0 {
		c.Log.Info("other nodes can reach this one", "nodes", confirmed)
	}
}
