package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/transfer/source"
)

const pollInterval = 100 * time.Millisecond

var errNoTopics = errors.New("no topic of the source matches; the expression must match a whole name, and the user needs Describe on the topic")

// sourceEnds are the offsets that a catch-up has to reach.
type sourceEnds map[ident.TopicPartition]mirror.Offsets

// catchUpOnce copies what the source has now, and then the groups' offsets.
func (c *copier) catchUpOnce(ctx context.Context) error {
	if _, err := c.catchUp(ctx); err != nil {
		return err
	}
	err := c.retry(ctx, copyGroups, func() error { return c.syncGroups(ctx) })
	err = cmp.Or(err, c.retry(ctx, saveApplications, func() error { return c.followApplications(ctx) }))
	if err == nil {
		err = c.retry(ctx, copyShareGroups, func() error { return c.syncShareGroups(ctx) })
	}
	return cmp.Or(c.report().Err(), err, c.report().Verdict())
}

// catchUp waits until each partition has stopped, or has reached the end that the source has now.
func (c *copier) catchUp(ctx context.Context) (sourceEnds, error) {
	c.mu.Lock()
	topics := slices.Sorted(maps.Keys(c.topics))
	c.mu.Unlock()
	if len(topics) == 0 {
		return nil, errNoTopics
	}
	ends := sourceEnds{}
	var before backlog
	for progressAt := time.Now(); ; {
		left := c.backlogOf(topics, ends)
		if len(left.names) == 0 {
			return ends, nil
		}
		hasRead := left.offsets != before.offsets || left.audited != before.audited
		if hasRead || len(left.names) != len(before.names) {
			before, progressAt = left, time.Now()
		}
		if left.refusal != nil {
			return nil, left.refusal
		}
		if time.Since(progressAt) >= c.patience {
			why := c.problems.describe(followTopics, copyRecords, readSourceEnds, auditCopies)
			return nil, fmt.Errorf("no progress for %s in %s: %s", c.patience, abbreviate(left.names),
				cmp.Or(why, "a broker does not answer"))
		}
		if len(left.withoutEnd) > 0 {
			found, err := source.Offsets(ctx, c.from, left.withoutEnd)
			maps.Copy(ends, found)
			c.problems.note(readSourceEnds, err)
		}
		if !clock.Sleep(ctx.Done(), pollInterval) {
			return nil, ctx.Err()
		}
	}
}

// backlog is what a catch-up still waits for.
type backlog struct {
	names      []string // of topics and partitions
	offsets    int64
	audited    int64 // bytes
	withoutEnd []ident.TopicPartition
	refusal    error // set if each of them waits for the operator
}

func (c *copier) backlogOf(topics []string, ends sourceEnds) (left backlog) {
	c.mu.Lock()
	defer c.mu.Unlock()
	hopeful := false
	add := func(name string, err error) {
		left.names = append(left.names, name)
		if !isFinal(err) {
			hopeful = true
		} else if left.refusal == nil {
			left.refusal = fmt.Errorf("cannot copy %s: %w", name, err)
		}
	}
	for _, name := range topics {
		t := c.topics[name]
		if t == nil {
			continue
		}
		if t.err != nil || t.state == StateWaiting {
			add(name, t.err)
		}
		for _, p := range t.partitions {
			end, known := ends[p.Partition]
			if known && (!p.assigned || p.sourceEnd < 0) {
				p.sourceEnd = max(p.sourceEnd, end.HighWatermark)
			}
			missing := max(end.HighWatermark, min(p.firstEnd, p.end)) - p.position.Offset
			isComplete := known && p.confirmed && missing <= 0 && p.position.Unverified == 0
			if p.stop != nil || isComplete {
				continue
			}
			add(p.Partition.String(), p.err)
			left.audited += p.auditedBytes
			left.offsets += max(missing, 0)
			if !known && !errors.Is(t.err, errAbsent) {
				left.withoutEnd = append(left.withoutEnd, p.Partition)
			}
		}
	}
	if hopeful {
		left.refusal = nil
	}
	return left
}
