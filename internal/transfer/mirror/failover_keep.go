package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/destination"
	"github.com/kalda/kalda/internal/transfer/source"
)

// The steps of a failover that keep positions and records from expiring.

// renewPositions commits the copied positions again, so that their retention begins now. One that has expired
// since the mirror last ran comes back from the journal. A dry run only reads them.
func (s *session) renewPositions(ctx context.Context, topics []*topic) (failure error) {
	c := newCopier(s, "")
	for _, t := range topics {
		c.topics[t.Name] = t
	}
	groups := slices.DeleteFunc(s.journal.positionsIn(topics).groups(), func(g mirror.Group) bool {
		return s.Groups != nil && !s.Groups(g.Name)
	})
	for some := range slices.Chunk(groups, groupsPerRequest) {
		failure = cmp.Or(failure, c.renewGroups(ctx, some))
	}
	return failure
}

// renewGroups belongs to a copier that does not run, and so needs no lock.
func (c *copier) renewGroups(ctx context.Context, groups []mirror.Group) error {
	current, failure := c.copiedOffsets(ctx, groups)
	if c.DryRun {
		return failure
	}
	var offsets []destination.Offset
	for _, g := range groups {
		for _, recorded := range g.Offsets {
			p := c.find(recorded.Partition)
			old, exists := current[g.Name][recorded.Partition]
			if p == nil || current[g.Name] == nil || exists && old.IsConsumers(recorded.Offset) {
				continue
			}
			renewed := destination.Offset{Target: p.Target, Group: g.Name, Offset: recorded.Offset}
			if exists {
				renewed.Offset, renewed.Metadata = old.Offset, old.Metadata
			}
			offsets = append(offsets, renewed)
		}
	}
	for _, result := range c.writer.CommitOffsets(ctx, tags.MirrorSealed, offsets) {
		if result.Err != nil && !errors.Is(result.Err, destination.ErrGroupActive) {
			failure = cmp.Or(failure, fmt.Errorf("the group %q: %w", result.Group, result.Err))
		}
	}
	return failure
}

// raiseRetention applies mirror.RetentionAtFailover. A dry run only says what it would change.
func (s *session) raiseRetention(ctx context.Context, topics []*topic) error {
	if s.KeepRetention {
		return nil
	}
	var names []string
	for _, t := range topics {
		names = append(names, t.Name)
	}
	var settings map[string]mirror.Settings
	err := s.retry(ctx, switchTopics, func() (err error) {
		settings, err = source.Settings(ctx, s.to, names)
		return err
	})
	if err != nil {
		return err
	}
	raised := map[string]map[string]string{}
	for _, t := range topics {
		stopped, behind := t.staleness()
		changes := mirror.RetentionAtFailover(settings[t.Name], stopped, behind)
		if len(changes) == 0 {
			continue
		}
		raised[t.Name] = changes
		var before, after []string
		for _, key := range slices.Sorted(maps.Keys(changes)) {
			before = append(before, key+"="+settings[t.Name].Get(key))
			after = append(after, key+"="+changes[key])
		}
		s.noticef("The failover gives %s %s, because its retention would delete records that may have no other copy. It takes more space until you run: kalda configs --bootstrap-server ADDRESS --alter --topic %[1]s --add-config %[3]s",
			t.Name, strings.Join(after, ","), strings.Join(before, ","))
	}
	if s.DryRun {
		return nil
	}
	return s.retry(ctx, switchTopics, func() error { return s.writer.Override(ctx, raised) })
}

// staleness reports whether some partition no longer follows the source, and how far the oldest is behind.
func (t *topic) staleness() (stopped bool, behind time.Duration) {
	stopped = errors.Is(t.err, errAbsent)
	for _, p := range t.partitions {
		stopped = stopped || p.stop != nil
		if p.position.CaughtUpMs > 0 {
			behind = max(behind, time.Since(time.UnixMilli(p.position.CaughtUpMs)))
		}
	}
	return stopped, behind
}
