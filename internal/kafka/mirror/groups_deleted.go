package mirror

import (
	"context"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/kafka/mirror/source"
)

// groupPartition names a group's position.
type groupPartition struct {
	group     string
	partition mirror.Partition
}

// findDeleted returns the positions that the source once had, and has deleted. listed are all its groups. The
// list omits a group that is hidden or has no coordinator, so an unlisted one is asked for by name.
func (c *copier) findDeleted(ctx context.Context, listed []mirror.Group) ([]groupPartition, error) {
	c.mu.Lock()
	missing := c.journal.positionsIn(sortedValues(c.topics))
	maps.DeleteFunc(missing, func(name groupPartition, _ bool) bool {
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
	maps.DeleteFunc(missing, func(name groupPartition, _ bool) bool { return unconfirmed[name.group] })
	return slices.Collect(maps.Keys(missing)), err
}

// withDeleted adds deleted positions to groups, as mirror.NoOffset.
func withDeleted(groups []mirror.Group, deleted []groupPartition) []mirror.Group {
	byName := map[string]mirror.Group{}
	for _, g := range groups {
		byName[g.Name] = g
	}
	for _, name := range deleted {
		g := byName[name.group]
		g.Name = name.group
		g.Offsets = append(g.Offsets, mirror.GroupOffset{Partition: name.partition, Offset: mirror.NoOffset})
		byName[g.Name] = g
	}
	return sortedValues(byName)
}

// recordPositions adds the groups' new positions to the journal, and drops those that the copy has lost too.
func (c *copier) recordPositions(ctx context.Context, groups []mirror.Group, removed []groupPartition) error {
	var records []batch.Record
	for _, name := range removed {
		records = append(records, positionRecord(name, nil))
	}
	c.mu.Lock()
	known := c.journal.positionsIn(sortedValues(c.topics))
	for _, g := range groups {
		for _, o := range g.Offsets {
			name := groupPartition{g.Name, o.Partition}
			if p := c.find(o.Partition); p.takesOffsets() && !known[name] {
				records = append(records, positionRecord(name, mirrorlog.Position{TopicID: p.topic.ID}.Encode()))
			}
		}
	}
	c.mu.Unlock()
	return c.journal.write(ctx, mirrorlog.CheckpointPartition, records)
}
