// Package repair finds damaged batches in replicated logs and replaces them with another replica's copy.
//
// Only the damaged range is fetched, and nothing intact is truncated. So a leader repairs itself as a
// follower does, and replicas that are damaged in different places all become whole again. Damage is found by
// recovery, by readers, where a follower makes no progress, and by a throttled scrub of all replicated logs.
//
// It also restores the end of a log that a crash has shortened, when that replica is elected leader.
package repair

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/server/partition"
	"github.com/kalda/kalda/internal/transport"
)

// Config is what Run needs.
type Config struct {
	NodeID  meta.NodeID
	Network transport.Network
	// Addr returns the address of a broker's inter-broker listener.
	Addr func(meta.NodeID) (string, error)
	// Table returns the hosted partitions.
	Table func() *partition.Table
	// OnRepaired is called after a range has been replaced.
	OnRepaired func(*partition.Partition)
	// Elected signals that a partition has begun to catch up after an unclean election.
	Elected <-chan struct{}
	// OnCaughtUp is called when such a partition may lead.
	OnCaughtUp func(p *partition.Partition, leaderEpoch int32)
	// ScrubRate is kalda.log.scrub.bytes.per.second. 0 turns the scrub off.
	ScrubRate int64
	Log       *slog.Logger
}

const (
	checkInterval = 2 * time.Second
	retryInterval = 10 * time.Second // after a round in which a repair failed
)

type repairer struct {
	Config
	limitedLog *slog.Logger
	lagging    map[position]int // for how many rounds a follower has been about to fetch it
}

type position struct {
	partition *partition.Partition
	offset    batch.Offset
}

// Run scrubs and repairs until stop is closed.
func Run(stop <-chan struct{}, cfg Config) {
	r := &repairer{Config: cfg, limitedLog: obs.RateLimited(cfg.Log)}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { r.repairLoop(ctx) })
	wg.Go(func() { r.catchUpLoop(ctx) })
	if cfg.ScrubRate > 0 {
		wg.Go(func() { r.scrubLoop(ctx) })
	}
	<-stop
	cancel()
	wg.Wait()
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// replicated iterates over the online partitions that have other replicas.
func (r *repairer) replicated(yield func(*partition.Partition) bool) {
	for p := range r.Table().Partitions() {
		if len(p.Role().Replicas) > 1 && !p.Offline() && !yield(p) {
			return
		}
	}
}

func (r *repairer) repairLoop(ctx context.Context) {
	for pause := checkInterval; sleep(ctx, pause); {
		pause = checkInterval
		r.checkStuckFollowers()
		r.checkSlowestConsumers()
		for p := range r.replicated {
			for _, hole := range p.Log().Holes() {
				if err := r.repair(ctx, p, hole); err != nil && ctx.Err() == nil {
					pause = retryInterval
					r.limitedLog.Error("cannot repair damaged records yet", "partition", p.String(),
						"firstOffset", hole.First, "lastOffset", hole.Next-1, "error", err)
				}
			}
		}
	}
}

// repair asks the other in-sync replicas in turn for the hole's offsets.
func (r *repairer) repair(ctx context.Context, p *partition.Partition, hole *seglog.HoleError) error {
	role := p.Role()
	if !role.Leading && (!role.Following || hole.Next > p.HW()) {
		return nil // Above its high watermark a follower may still diverge from the leader.
	}
	var failures []error
	for _, id := range role.ISR {
		if id == r.NodeID {
			continue
		}
		entries, err := r.fetchRange(ctx, id, p, role.LeaderEpoch, hole)
		if err == nil {
			err = p.Repair(role.LeaderEpoch, hole, entries)
		}
		if err == nil {
			r.Log.Info("repaired damaged records from another replica", "partition", p.String(),
				"firstOffset", hole.First, "lastOffset", hole.Next-1, "replica", id)
			r.OnRepaired(p)
			return nil
		}
		failures = append(failures, err)
	}
	if len(failures) == 0 {
		return errors.New("no other replica is in sync")
	}
	if !slices.ContainsFunc(failures, func(err error) bool { return !errors.Is(err, batch.ErrCorrupt) }) {
		p.MarkUnrepairable(hole)
	}
	return errors.Join(failures...)
}
