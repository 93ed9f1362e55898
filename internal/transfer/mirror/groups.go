package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/destination"
)

// groupsPerRequest bounds the groups whose offsets are read from the destination at once.
const groupsPerRequest = 250

// syncGroups copies the offsets that the source's groups have committed so far.
func (c *copier) syncGroups(ctx context.Context) error {
	groups, readAt, readErr := c.readGroupsBehindRecords(ctx)
	commitErr := c.commitGroups(ctx, tags.Mirroring, groups)
	if err := cmp.Or(commitErr, readErr); err != nil {
		return err
	}
	if !c.groupsNamed && len(groups) > 0 {
		c.groupsNamed = true
		c.nameGroups(groups)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.topics {
		if slices.ContainsFunc(t.partitions, (*partition).takesOffsets) {
			t.groupsAt = readAt
		}
	}
	return nil
}

// nameGroups lets the operator notice a missing group. The source hides those that the user may not describe.
func (c *copier) nameGroups(groups []mirror.Group) {
	var names []string
	for _, g := range groups {
		if c.skipped[g.Name] == "" {
			names = append(names, g.Name)
		}
	}
	if len(names) > 0 {
		c.noticef("Copied the positions of these groups: %s.", abbreviate(names))
	}
}

// takesOffsets is false where the source's offsets may mean other records than the copy's.
func (p *partition) takesOffsets() bool { return p != nil && p.confirmed && p.stop == nil }

// relevantGroups reduces groups, in place, to their offsets in the partitions that are copied.
func (c *copier) relevantGroups(groups []mirror.Group) []mirror.Group {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range groups {
		groups[i].Offsets = slices.DeleteFunc(groups[i].Offsets, func(o mirror.GroupOffset) bool {
			return !c.find(o.Partition).takesOffsets()
		})
	}
	return slices.DeleteFunc(groups, func(g mirror.Group) bool { return len(g.Offsets) == 0 })
}

// commitGroups commits the offsets that differ on the destination. One group's failure holds up no other.
//
// The journal's position rises before a commit, and falls after it. So whenever the process dies, an offset
// above that position is a consumer's.
func (c *copier) commitGroups(ctx context.Context, state tags.MirrorState, groups []mirror.Group) error {
	if len(groups) == 0 {
		return nil
	}
	if err := c.journal.refresh(ctx); err != nil {
		return err
	}
	var failure error
	var changed []destination.Offset
	skipped, failed := map[string]string{}, map[string]bool{}
	for some := range slices.Chunk(groups, groupsPerRequest) {
		current, err := c.copiedOffsets(ctx, some)
		failure = cmp.Or(failure, err)
		c.mu.Lock()
		for _, g := range some {
			failed[g.Name] = current[g.Name] == nil
			for _, o := range g.Offsets {
				p := c.find(o.Partition)
				if !p.takesOffsets() || failed[g.Name] {
					continue
				}
				old, exists := current[g.Name][o.Partition]
				recorded := c.journal.position(g.Name, p)
				// An offset that was copied long ago could expire before its consumers start.
				renew := state == tags.MirrorSealed && !old.IsConsumers(max(recorded, o.Offset))
				switch {
				case !exists || renew || o.Replaces(old, recorded):
					offset := destination.Offset{Target: p.Target, Group: g.Name, Offset: o.Offset, Metadata: o.Metadata}
					changed = append(changed, offset)
				case old.Offset > o.Offset:
					skipped[g.Name] = "has read further on the destination than on the source, and is not moved back"
				}
			}
		}
		c.mu.Unlock()
	}
	if err := c.recordPositions(ctx, groups, failed, rising); err != nil {
		return err
	}
	for _, result := range c.writer.CommitOffsets(ctx, state, changed) {
		failed[result.Group] = result.Err != nil
		switch {
		case errors.Is(result.Err, destination.ErrGroupActive):
			skipped[result.Group] = "has members on the destination, so its positions are not copied"
		case result.Err != nil:
			failure = cmp.Or(failure, fmt.Errorf("the group %s: %w", printable.Name(result.Group), result.Err))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(skipped)) {
		if c.skipped[name] == "" {
			c.noticef("The group %s %s.", printable.Name(name), skipped[name])
		}
	}
	c.skipped = skipped
	return cmp.Or(failure, c.recordPositions(ctx, groups, failed, falling))
}

// neverJoinedGroups lists the destination's groups that have had no member. The first member gives a group
// its protocol type.
func (c *copier) neverJoinedGroups(ctx context.Context) (names map[string]bool, failure error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	names = map[string]bool{}
	for _, shard := range c.to.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		err := shard.Err
		if err == nil {
			listed := shard.Resp.(*kmsg.ListGroupsResponse)
			err = kerr.ErrorForCode(listed.ErrorCode)
			for _, g := range listed.Groups {
				names[g.Group] = g.ProtocolType == ""
			}
		}
		if err != nil {
			failure = fmt.Errorf("listing the destination's groups: %w", err)
		}
	}
	return names, failure
}

// copiedOffsets reads groups' offsets from the destination. The groups that fail are missing.
func (c *copier) copiedOffsets(
	ctx context.Context, groups []mirror.Group,
) (all map[string]map[ident.TopicPartition]mirror.CopiedOffset, failure error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req := kmsg.NewPtrOffsetFetchRequest()
	for _, g := range groups {
		req.Groups = append(req.Groups, kmsg.OffsetFetchRequestGroup{Group: g.Name, MemberEpoch: -1})
	}
	names := map[[16]byte]string{} // Since version 10, the response has only ids.
	c.mu.Lock()
	for _, t := range c.topics {
		names[t.ID] = t.Name
	}
	c.mu.Unlock()
	var answers []kmsg.OffsetFetchResponseGroup
	for _, shard := range c.to.RequestSharded(ctx, req) {
		if shard.Err != nil {
			failure = fmt.Errorf("the destination: %w", shard.Err)
			continue
		}
		answers = append(answers, shard.Resp.(*kmsg.OffsetFetchResponse).Groups...)
	}
	all = map[string]map[ident.TopicPartition]mirror.CopiedOffset{}
	for _, g := range answers {
		if err := kerr.ErrorForCode(g.ErrorCode); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			failure = fmt.Errorf("the group %s on the destination: %w", printable.Name(g.Group), err)
			continue
		}
		all[g.Group] = map[ident.TopicPartition]mirror.CopiedOffset{}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				name := ident.TopicPartition{Topic: cmp.Or(t.Topic, names[t.TopicID]), Partition: p.Partition}
				all[g.Group][name] = mirror.CopiedOffset{
					Offset: p.Offset, Metadata: nullable.ValueOr(p.Metadata, ""),
					HasEpoch: p.LeaderEpoch >= 0,
				}
			}
		}
	}
	return all, failure
}
