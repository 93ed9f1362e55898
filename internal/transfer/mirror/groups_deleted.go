package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/destination"
	"github.com/kalda/kalda/internal/transfer/source"
)

// groupPartition names a group's position.
type groupPartition struct {
	group     string
	partition ident.TopicPartition
}

// positions are groups' offsets.
type positions map[groupPartition]int64

// groups returns the positions by group, sorted by name.
func (all positions) groups() []mirror.Group {
	byName := map[string]mirror.Group{}
	for name, offset := range all {
		g := byName[name.group]
		g.Name = name.group
		g.Offsets = append(g.Offsets, mirror.GroupOffset{Partition: name.partition, Offset: offset})
		byName[g.Name] = g
	}
	return sortedValues(byName)
}

// direction is how a position changes, as cmp.Compare says it.
type direction int

const (
	rising  direction = 1
	falling direction = -1
)

// recordPositions enters the positions that move in one direction in the journal, except for failed groups.
func (c *copier) recordPositions(
	ctx context.Context, groups []mirror.Group, failed map[string]bool, moving direction,
) error {
	var records []batch.Record
	c.mu.Lock()
	for _, g := range groups {
		for _, o := range g.Offsets {
			name, p := groupPartition{g.Name, o.Partition}, c.find(o.Partition)
			if failed[g.Name] || !p.takesOffsets() {
				continue
			}
			if direction(cmp.Compare(o.Offset, c.journal.position(g.Name, p))) == moving {
				value := mirrorlog.Position{TopicID: p.topic.ID, Offset: o.Offset}
				records = append(records, positionRecord(name, value.Encode()))
			}
		}
	}
	c.mu.Unlock()
	if err := c.journal.write(ctx, mirrorlog.CheckpointPartition, records); err != nil || len(records) == 0 {
		return err
	}
	return c.journal.refresh(ctx)
}

// followDeletions removes the copied positions that the source has deleted. listed are all its groups.
func (c *copier) followDeletions(ctx context.Context, state tags.MirrorState, listed []mirror.Group) error {
	deleted, err := c.findDeleted(ctx, listed)
	if err != nil || len(deleted) == 0 {
		return err
	}
	if err := c.spareDeletedTopics(ctx, deleted); err != nil {
		return err
	}
	neverJoined, err := c.neverJoinedGroups(ctx)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(deleted.groups(), groupsPerRequest) {
		err = cmp.Or(err, c.removePositions(ctx, state, some, neverJoined))
	}
	return err
}

// findDeleted returns the copied positions that the source lacks. Its list omits a group that is hidden or
// has no coordinator, so an unlisted one is asked for by name.
func (c *copier) findDeleted(ctx context.Context, listed []mirror.Group) (positions, error) {
	c.mu.Lock()
	missing := c.journal.positionsIn(sortedValues(c.topics))
	maps.DeleteFunc(missing, func(name groupPartition, _ int64) bool {
		return !c.find(name.partition).takesOffsets() || c.Groups != nil && !c.Groups(name.group)
	})
	c.mu.Unlock()
	unconfirmed := map[string]bool{}
	for name := range missing {
		unconfirmed[name.group] = true
	}
	for _, g := range listed {
		delete(unconfirmed, g.Name)
		for _, o := range g.Offsets {
			delete(missing, groupPartition{g.Name, o.Partition})
		}
	}
	empty, err := source.GroupsWithoutOffsets(ctx, c.from, slices.Sorted(maps.Keys(unconfirmed)))
	for _, group := range empty {
		delete(unconfirmed, group)
	}
	maps.DeleteFunc(missing, func(name groupPartition, _ int64) bool { return unconfirmed[name.group] })
	return missing, err
}

// spareDeletedTopics drops the positions that may have gone with their topic, since that deletion is never
// copied. The coordinator that has deleted them no longer shows the topic, even if other brokers still do.
func (c *copier) spareDeletedTopics(ctx context.Context, deleted positions) error {
	var topics []string
	for name := range deleted {
		topics = append(topics, name.partition.Topic)
	}
	ids, err := source.TopicsOnAllBrokers(ctx, c.from, topics)
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(deleted, func(name groupPartition, _ int64) bool {
		id, exists := ids[name.partition.Topic]
		p := c.find(name.partition)
		return !exists || p == nil || p.Source.TopicID != id
	})
	return err
}

// removePositions removes those that are still as they were copied, and then drops all from the journal.
func (c *copier) removePositions(
	ctx context.Context, state tags.MirrorState, groups []mirror.Group, neverJoined map[string]bool,
) error {
	current, failure := c.copiedOffsets(ctx, groups)
	var removals []destination.Offset
	var records []batch.Record
	c.mu.Lock()
	for _, g := range groups {
		for _, o := range g.Offsets {
			records = append(records, positionRecord(groupPartition{g.Name, o.Partition}, nil))
			old, exists := current[g.Name][o.Partition]
			unchanged := exists && neverJoined[g.Name] && !old.HasEpoch && old.Offset == o.Offset
			if p := c.find(o.Partition); unchanged && p.takesOffsets() {
				removals = append(removals, destination.Offset{Target: p.Target, Group: g.Name, Offset: mirror.NoOffset})
			}
		}
	}
	c.mu.Unlock()
	for _, result := range c.writer.CommitOffsets(ctx, state, removals) {
		if result.Err == nil {
			c.noticef("Removed positions of the group %s, which the source has deleted.", printable.Name(result.Group))
		} else if !errors.Is(result.Err, destination.ErrGroupActive) {
			failure = cmp.Or(failure, fmt.Errorf("the group %s: %w", printable.Name(result.Group), result.Err))
		}
	}
	if failure != nil {
		return failure
	}
	return c.journal.write(ctx, mirrorlog.CheckpointPartition, records)
}
