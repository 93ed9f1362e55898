package mirror

import (
	"context"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/source"
)

// maxAwaitedLag is how long a first copy, or a partition that keeps failing, holds back the groups'
// positions. A group without any position could skip far more than that partition's results.
const maxAwaitedLag = time.Minute

// readGroupsBehindRecords returns the source's positions once the copy has the records that preceded them. An
// application commits after it has written its results, so a position that came first could skip lost
// results after a failover. Beside an error, it returns what it could read.
//
// If it gives up on some partitions, it reads the positions again, because the cause may be the loss of the
// source.
func (c *copier) readGroupsBehindRecords(ctx context.Context) ([]mirror.Group, time.Time, error) {
	givenUp := map[*partition]bool{}
	for ctx.Err() == nil {
		groups, err := source.GroupsSoFar(ctx, c.from, c.Groups)
		readAt := time.Now()
		if err == nil {
			err = c.followDeletions(ctx, tags.Mirroring, groups)
		}
		groups = c.relevantGroups(groups)
		if len(groups) == 0 || c.awaitRecords(ctx, c.awaitMarkers(ctx), givenUp) {
			return groups, readAt, err
		}
	}
	return nil, time.Time{}, ctx.Err()
}

// awaitMarkers returns a time by which the transactions that committed the present positions have all their
// markers. A position can show before those, and a failover aborts results without a marker. The margin is
// for the transactions that this user may not describe.
func (c *copier) awaitMarkers(ctx context.Context) time.Time {
	ctx, cancel := context.WithTimeout(ctx, maxAwaitedLag/2)
	defer cancel()
	source.AwaitCommits(ctx, c.from)
	return time.Now().Add(c.Interval / 8)
}

// awaitRecords reports whether the partitions have got what the source had at a time. It waits for a backlog
// of any size, but not for partitions that are stopped or given up. It returns false when it gives up more.
func (c *copier) awaitRecords(ctx context.Context, at time.Time, givenUp map[*partition]bool) bool {
	awaited := map[*partition]*progress{}
	c.mu.Lock()
	for _, p := range c.partitions() {
		if p.firstCopy && !p.caughtUpAfter(at.Add(-maxAwaitedLag)) {
			givenUp[p] = true
		}
		if !givenUp[p] {
			awaited[p] = &progress{offset: p.position.Offset, since: at}
		}
	}
	c.mu.Unlock()
	for askedAt := at; clock.Sleep(ctx.Done(), c.Interval/8); {
		if time.Since(askedAt) >= maxAwaitedLag/4 {
			c.dropComplete(ctx, awaited)
			askedAt = time.Now()
		}
		gaveUp := false
		c.mu.Lock()
		c.pollReader()
		for p, last := range awaited {
			switch {
			case p.caughtUpAfter(at) || p.stop != nil || c.find(p.Partition) != p:
				delete(awaited, p)
			case !p.firstCopy && p.position.Offset > last.offset:
				*last = progress{offset: p.position.Offset, since: time.Now()}
			case !p.isFollowing() && time.Since(last.since) >= maxAwaitedLag:
				givenUp[p], gaveUp = true, true
			}
		}
		c.mu.Unlock()
		if gaveUp || len(awaited) == 0 {
			return !gaveUp
		}
	}
	return false
}

// dropComplete ends the wait for the partitions that lack nothing. A throttled reader may not get to an idle
// one for minutes.
func (c *copier) dropComplete(ctx context.Context, awaited map[*partition]*progress) {
	var names []ident.TopicPartition
	for p := range awaited {
		names = append(names, p.Partition)
	}
	ends, _ := source.Offsets(ctx, c.from, names) // A partition without an answer stays awaited.
	c.mu.Lock()
	defer c.mu.Unlock()
	for p := range awaited {
		if end, known := ends[p.Partition]; known && p.position.Offset == end.HighWatermark {
			delete(awaited, p)
		}
	}
}

// progress is the offset that a partition's copy has had since some time.
type progress struct {
	offset int64
	since  time.Time
}

// isFollowing reports whether a copy has caught up before, and needs only time to do so again.
func (p *partition) isFollowing() bool { return !p.firstCopy && p.assigned && p.err == nil }

func (p *partition) caughtUpAfter(t time.Time) bool { return p.position.CaughtUpMs > t.UnixMilli() }
