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
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/destination"
	"github.com/kalda/kalda/internal/transfer/source"
)

// A share group's position is its start offset, below which every record is done. No request tells which
// later records are done too, so the destination delivers those again.

const copyShareGroups task = "copy the share groups' positions"

// syncShareGroups waits for the records as readGroupsBehindRecords does. It runs apart from syncGroups, so
// that a destination without share coordinators does not hold up the other groups.
func (c *copier) syncShareGroups(ctx context.Context) error {
	givenUp := map[*partition]bool{}
	for ctx.Err() == nil {
		groups, err := c.readShareGroups(ctx)
		if len(groups) == 0 || c.awaitRecords(ctx, c.awaitMarkers(ctx), givenUp) {
			return cmp.Or(c.setShareGroups(ctx, tags.Mirroring, groups), err)
		}
	}
	return ctx.Err()
}

func (c *copier) readShareGroups(ctx context.Context) ([]mirror.Group, error) {
	groups, err := source.ShareGroups(ctx, c.from, c.Groups)
	return c.relevantGroups(groups), err
}

// setFinalShareGroups is for a promotion, once the topics are sealed.
func (c *copier) setFinalShareGroups(ctx context.Context) error {
	return c.retry(ctx, copyShareGroups, func() error {
		groups, err := c.readShareGroups(ctx)
		if err != nil {
			return err
		}
		return c.setShareGroups(ctx, tags.MirrorSealed, groups)
	})
}

// sharePlan is what one round does to the share groups.
type sharePlan struct {
	changes  []destination.Offset
	records  map[string][]batch.Record // for the journal, once that group's changes have succeeded
	outcomes map[string]string         // for the operator, by group
}

func (c *copier) setShareGroups(ctx context.Context, state tags.MirrorState, groups []mirror.Group) error {
	if len(groups) == 0 {
		return nil
	}
	plan, failure := c.planShareGroups(ctx, groups)
	if failure != nil {
		return fmt.Errorf("the destination: %w", failure)
	}
	for _, result := range c.writer.SetShareOffsets(ctx, state, plan.changes) {
		if result.Err == nil {
			continue
		}
		delete(plan.records, result.Group)
		// Members that began at the end would never get the waiting records, so this fails a promotion.
		if errors.Is(result.Err, destination.ErrGroupActive) && state == tags.Mirroring {
			plan.outcomes[result.Group] = "These share groups have members on the destination, and are not moved"
			continue
		}
		delete(plan.outcomes, result.Group)
		failure = fmt.Errorf("the share group %s, which --exclude-groups can leave out: %w", printable.Name(result.Group), result.Err)
	}
	c.announceShareGroups(plan.outcomes)
	records := slices.Concat(sortedValues(plan.records)...)
	return cmp.Or(failure, c.journal.write(ctx, mirrorlog.CheckpointPartition, records))
}

func (c *copier) planShareGroups(ctx context.Context, groups []mirror.Group) (sharePlan, error) {
	plan := sharePlan{records: map[string][]batch.Record{}, outcomes: map[string]string{}}
	for _, g := range groups {
		plan.outcomes[g.Name] = "Copied the positions of these share groups"
	}
	copies, err := source.ShareGroups(ctx, c.to, func(name string) bool { return plan.outcomes[name] != "" })
	if err := cmp.Or(err, c.journal.refresh(ctx)); err != nil {
		return plan, err
	}
	current := map[groupPartition]int64{}
	for _, g := range copies {
		for _, o := range g.Offsets {
			current[groupPartition{g.Name, o.Partition}] = o.Offset
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, g := range groups {
		for _, o := range g.Offsets {
			present, exists := current[groupPartition{g.Name, o.Partition}]
			if !exists {
				present = mirror.NoOffset
			}
			if p := c.find(o.Partition); p.takesOffsets() && o.Offset >= 0 {
				plan.add(c.journal, p, destination.Offset{Target: p.Target, Group: g.Name, Offset: o.Offset}, present)
			}
		}
	}
	return plan, nil
}

func (plan *sharePlan) add(j *journal, p *partition, wanted destination.Offset, present int64) {
	scope := mirrorlog.Scope{Owner: p.topic.Name, Section: mirrorlog.SectionShareOffsets}
	name := fmt.Sprintf("%d %s", p.Partition.Partition, wanted.Group)
	copied, err := mirrorlog.DecodePosition([]byte(j.item(scope.Owner, scope.Section, name)))
	if err != nil || copied.TopicID != p.topic.ID {
		copied.Offset = mirror.NoOffset
	}
	if mirror.ShareOffsetReplaces(wanted.Offset, copied.Offset, present) {
		plan.changes = append(plan.changes, wanted)
	} else if present > wanted.Offset {
		plan.outcomes[wanted.Group] = "These share groups are further on the destination, and are not moved back"
	}
	if copied.Offset != wanted.Offset {
		position := mirrorlog.Position{TopicID: p.topic.ID, Offset: wanted.Offset}
		record := batch.Record{Key: scope.ItemKey(name), Value: position.Encode()}
		plan.records[wanted.Group] = append(plan.records[wanted.Group], record)
	}
}

// announceShareGroups names the groups whose outcome is new.
func (c *copier) announceShareGroups(outcomes map[string]string) {
	news := map[string][]string{}
	for _, group := range slices.Sorted(maps.Keys(outcomes)) {
		if outcome := outcomes[group]; outcome != c.shareOutcomes[group] {
			news[outcome] = append(news[outcome], group)
		}
	}
	for _, outcome := range slices.Sorted(maps.Keys(news)) {
		c.noticef("%s: %s.", outcome, abbreviate(news[outcome]))
	}
	c.shareOutcomes = outcomes
}
