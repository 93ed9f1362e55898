package mirror

import (
	"context"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/mirrortag"
	"github.com/kalda/kalda/internal/kafka/mirror/source"
)

// maxAwaitedLag is how far a partition may be behind and still hold back the groups' positions.
const maxAwaitedLag = time.Minute

// readGroupsBehindRecords returns the source's positions once the copy has the records that preceded them. An
// application commits after it has written its results, so a position that came first could skip lost
// results after a failover. Beside an error, it returns what it could read.
//
// If partitions fall far behind, it goes on without them. It then reads the positions again, because the
// cause may be the loss of the source.
func (c *copier) readGroupsBehindRecords(ctx context.Context) ([]mirror.Group, time.Time, error) {
	givenUp := map[*partition]bool{}
	for ctx.Err() == nil {
		groups, err := source.GroupsSoFar(ctx, c.from, c.Groups)
		readAt := time.Now()
		if err == nil {
			err = c.followDeletions(ctx, mirrortag.Mirroring, groups)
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

// awaitRecords reports whether the partitions have got what the source had at a time. It ignores those that
// are stopped, given up or far behind. After maxAwaitedLag, it gives up those that it still awaits.
func (c *copier) awaitRecords(ctx context.Context, at time.Time, givenUp map[*partition]bool) bool {
	var awaited []*partition
	c.mu.Lock()
	for _, p := range c.partitions() {
		givenUp[p] = givenUp[p] || !p.caughtUpAfter(at.Add(-maxAwaitedLag))
		if !givenUp[p] {
			awaited = append(awaited, p)
		}
	}
	c.mu.Unlock()
	for time.Since(at) < maxAwaitedLag && clock.Sleep(ctx.Done(), c.Interval/8) {
		c.mu.Lock()
		c.pollReader()
		awaited = slices.DeleteFunc(awaited, func(p *partition) bool {
			return p.caughtUpAfter(at) || p.stop != nil || c.find(p.Partition) != p
		})
		c.mu.Unlock()
		if len(awaited) == 0 {
			return true
		}
	}
	for _, p := range awaited {
		givenUp[p] = true
	}
	return len(awaited) == 0
}

func (p *partition) caughtUpAfter(t time.Time) bool { return p.position.CaughtUpMs > t.UnixMilli() }
