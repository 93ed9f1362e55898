package group

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"
	"unicode/utf16"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// offset is one committed offset.
type offset struct {
	at        int64
	epoch     int32
	metadata  string
	committed int64 // ms
	expires   int64 // ms; record.NoExpiry
	topicID   UUID
	order     uint64 // where its record stands in the log, compared with the others
	deleted   bool   // Its topic was deleted. A rollback of its tombstone leaves this set.
}

// tombstoneRetry is the pause after the log has refused the tombstones of a deleted topic's offsets.
const tombstoneRetry = time.Second

// pendingCommits are the offsets that open transactions will commit for one partition, by producer id.
type pendingCommits map[int64]*offset

// pendingPartitions are the partitions for which one producer has an entry in a group's pendingCommits. A
// group with such entries is never removed.
type pendingPartitions map[groupPartition]struct{}

type groupPartition struct {
	group string
	TopicPartition
}

func compareTopicPartition(a, b TopicPartition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

func (c *Core) onCommit(in *Commit) Output {
	if tooLong(in.Group) {
		return &Codes{Code: kerr.InvalidGroupID}
	}
	g := c.group(in.Group)
	if code := c.checkCommit(g, in); code != kerr.None {
		return &Codes{Code: code}
	}
	created := g == nil
	out := &Codes{Each: make([]kerr.Code, len(in.Offsets))}
	undo := make([]undoOffset, 0, len(in.Offsets))
	for i := range in.Offsets {
		o := &in.Offsets[i]
		if c.metadataTooLarge(in, o.Metadata) {
			out.Each[i] = kerr.OffsetMetadataTooLarge
			continue
		}
		if g == nil {
			g = c.newGroup(in.Group)
		}
		undo = append(undo, undoOffset{TopicPartition: o.TopicPartition, old: g.offsets[o.TopicPartition]})
		c.putOffset(g, o, in.Retention)
	}
	if g == nil {
		return out
	}
	if m := g.member(in.Member); m != nil && (g.state == stable || g.state == preparing) {
		c.touch(m)
	}
	if len(undo) > 0 {
		c.onUndo(func() { c.revertOffsets(g, undo, created) })
	}
	return out
}

// metadataTooLarge applies offset.metadata.max.bytes, which Apache compares with a number of UTF-16 code
// units. Records before version 4 also limit the bytes.
func (c *Core) metadataTooLarge(in *Commit, metadata string) bool {
	if len(metadata) > math.MaxInt16 && (in.Retention >= 0 || c.offsetVersion() < 4) {
		return true
	}
	units := 0
	for _, r := range metadata {
		units += utf16.RuneLen(r)
	}
	return units > c.cfg.MaxMetadata
}

func (c *Core) checkCommit(g *group, in *Commit) kerr.Code {
	if g == nil {
		switch {
		case in.Generation < 0:
			return kerr.None // a simple group is made
		case in.Epochs:
			return kerr.GroupIDNotFound
		}
		return kerr.IllegalGeneration
	}
	if g.shares != nil { // The share coordinator has its position.
		return kerr.GroupIDNotFound
	}
	if g.streams != nil {
		return c.checkStreamsCommit(g.streams, in)
	}
	if g.consumers != nil {
		return c.checkConsumerCommit(g.consumers, in)
	}
	if in.Generation < 0 && g.state == empty {
		return kerr.None // an administrator, or a consumer that assigns itself
	}
	if in.Generation < 0 && in.Member == "" && in.Instance == nil {
		return kerr.UnknownMemberID // not while somebody else is responsible
	}
	if code := g.validate(in.Member, in.Instance); code != kerr.None {
		return code
	}
	if in.Generation != g.generation {
		return kerr.IllegalGeneration
	}
	if g.state == completing {
		return kerr.RebalanceInProgress
	}
	return kerr.None
}

// offsetVersion is the version in which committed offsets are written. Kafka 2.8 cannot read version 4, and
// then forgets every group of the partition.
func (c *Core) offsetVersion() int16 {
	if c.cfg.LegacyRecords != nil && c.cfg.LegacyRecords() {
		return 3
	}
	return 4
}

func (c *Core) putOffset(g *group, o *CommitOffset, retention time.Duration) {
	c.order++
	x := &offset{
		at:        o.Offset,
		epoch:     o.LeaderEpoch,
		metadata:  o.Metadata,
		committed: c.millis(),
		expires:   record.NoExpiry,
		topicID:   o.TopicID,
		order:     c.order,
	}
	if o.CommitTime > 0 {
		x.committed = o.CommitTime
	}
	v := record.OffsetValue{
		Version:         c.offsetVersion(),
		Offset:          x.at,
		LeaderEpoch:     x.epoch,
		Metadata:        x.metadata,
		CommitTimestamp: x.committed,
		TopicID:         x.topicID,
	}
	if retention >= 0 {
		x.expires = x.committed + retention.Milliseconds()
		v.Version, v.ExpireTimestamp = 1, x.expires
	}
	g.offsets[o.TopicPartition] = x
	k := record.GroupKey{Kind: record.KindOffsetCommit, Group: g.id, Topic: o.Topic, Partition: o.Partition}
	c.write(k.Encode(), v.Encode())
}

// buryOffset forgets an offset, and what open transactions wanted to make of it.
func (c *Core) buryOffset(g *group, tp TopicPartition) undoOffset {
	k := record.GroupKey{Kind: record.KindOffsetCommit, Group: g.id, Topic: tp.Topic, Partition: tp.Partition}
	c.write(k.Encode(), nil)
	u := undoOffset{tp, g.offsets[tp], c.dropUnstable(g, tp)}
	delete(g.offsets, tp)
	return u
}

// undoOffset is what stood where a commit or a tombstone is now; nil is nothing.
type undoOffset struct {
	TopicPartition
	old     *offset
	pending pendingCommits
}

func (c *Core) revertOffsets(g *group, undo []undoOffset, created bool) {
	for _, u := range slices.Backward(undo) {
		if u := u; u.old != nil {
			g.offsets[u.TopicPartition] = u.old
			c.retryIfDeleted(u.old)
		} else {
			delete(g.offsets, u.TopicPartition)
		}
		for producer, o := range u.pending {
			c.pend(g, u.TopicPartition, producer, o)
			c.retryIfDeleted(o)
		}
	}
	if created {
		c.parked(g, kerr.CoordinatorNotAvailable)
		c.dropGroup(g)
	}
}

func (c *Core) onFetch(in *Fetch) Output {
	g := c.group(in.Group)
	if g != nil && g.streams != nil {
		if code := g.streams.checkFetch(in); code != kerr.None {
			return &Fetched{Code: code}
		}
	}
	if g != nil && g.consumers != nil {
		if code := g.consumers.checkFetch(in); code != kerr.None {
			return &Fetched{Code: code}
		}
	}
	out := &Fetched{}
	omit := func(tp TopicPartition) bool {
		gone := g.offsets[tp].isOfDeletedTopic(in.Image)
		out.Omitted = out.Omitted || gone
		return gone
	}
	ask := in.Partitions
	if in.All {
		ask = nil
		if g != nil {
			ask = slices.DeleteFunc(g.committed(), omit)
		}
	}
	out.Offsets = make([]FetchedOffset, len(ask))
	for i, tp := range ask {
		o := &out.Offsets[i]
		*o = FetchedOffset{TopicPartition: tp, Offset: -1, LeaderEpoch: -1}
		if g == nil {
			continue
		}
		if in.RequireStable && g.unstable[tp] != nil {
			o.Code = kerr.UnstableOffsetCommit
		} else if x := g.offsets[tp]; x != nil && !omit(tp) {
			o.Offset, o.LeaderEpoch, o.Metadata = x.at, x.epoch, x.metadata
		}
	}
	return out
}

// isOfDeletedTopic reports whether the offset's topic was seen to be deleted, or has an id that img lacks.
// No coordinator may have been able to write tombstones, and a new topic may have the name by now.
func (o *offset) isOfDeletedTopic(img *meta.Image) bool {
	return o.deleted || img != nil && o.topicID != UUID{} && img.TopicByID(o.topicID) == nil
}

// committed are the partitions that have an offset, in order.
func (g *group) committed() []TopicPartition {
	tps := make([]TopicPartition, 0, len(g.offsets))
	for tp := range g.offsets {
		tps = append(tps, tp)
	}
	slices.SortFunc(tps, compareTopicPartition)
	return tps
}

func (c *Core) onDeleteOffsets(in *DeleteOffsets) Output {
	if in.Group == "" {
		return &Codes{Code: kerr.InvalidGroupID}
	}
	g := c.group(in.Group)
	if g == nil || g.shares != nil {
		return &Codes{Code: kerr.GroupIDNotFound}
	}
	if g.state != empty && g.protocolType != consumerType { // never so in groups of the newer protocols
		return &Codes{Code: kerr.NonEmptyGroup}
	}
	out := &Codes{Each: make([]kerr.Code, len(in.Partitions))}
	var gone []TopicPartition
	for i, tp := range in.Partitions {
		if g.wants(tp.Topic) {
			out.Each[i] = kerr.GroupSubscribedToTopic
		} else {
			gone = append(gone, tp)
		}
	}
	c.buryOffsets(g, gone)
	return out
}

// wants says whether members of whatever protocol may need the group's offsets of a topic.
func (g *group) wants(topic string) bool {
	if g.streams != nil {
		return g.streams.wants(topic)
	}
	if g.consumers != nil {
		return g.consumers.wants(topic)
	}
	return g.state != empty && g.consumes(topic)
}

// buryOffsets writes tombstones for those partitions that have a committed or a pending offset. Each is a
// change of its own, so their number is not limited by a batch.
func (c *Core) buryOffsets(g *group, tps []TopicPartition) {
	for _, tp := range tps {
		if g.offsets[tp] != nil || g.unstable[tp] != nil {
			undo := []undoOffset{c.buryOffset(g, tp)}
			c.onUndo(func() { c.revertOffsets(g, undo, false) })
			c.split()
		}
	}
}

// partitionsWhere returns the matching partitions that have a committed or a pending offset, in order.
func (g *group) partitionsWhere(match func(TopicPartition) bool) (found []TopicPartition) {
	for tp := range g.offsets {
		if match(tp) {
			found = append(found, tp)
		}
	}
	for tp := range g.unstable {
		if g.offsets[tp] == nil && match(tp) {
			found = append(found, tp)
		}
	}
	slices.SortFunc(found, compareTopicPartition)
	return found
}

// onTopicsDeleted may come after commits for a new topic of the same name, whose offsets must stay.
func (c *Core) onTopicsDeleted(in *TopicsDeleted) {
	names, ids := setOf(in.Topics), setOf(in.IDs)
	c.groups.Scan(func(_ string, g *group) bool {
		for _, tp := range g.partitionsWhere(func(tp TopicPartition) bool { return names[tp.Topic] }) {
			for _, o := range append(slices.Collect(maps.Values(g.unstable[tp])), g.offsets[tp]) {
				if o != nil && (o.topicID == UUID{} || ids[o.topicID]) {
					o.deleted = true
				}
			}
		}
		c.buryOffsets(g, g.partitionsWhere(g.allOffsetsDeleted))
		if g.shares != nil {
			c.dropStates(g, ids)
			c.split()
		}
		return true
	})
}

// retryIfDeleted schedules another tombstone if o, which may be nil, belongs to a deleted topic.
func (c *Core) retryIfDeleted(o *offset) {
	if o != nil && o.deleted {
		c.timers.set(c.retryTombstones, c.now.Add(tombstoneRetry))
	}
}

func (c *Core) onRetryTombstones() {
	c.groups.Scan(func(_ string, g *group) bool {
		c.buryOffsets(g, g.partitionsWhere(g.allOffsetsDeleted))
		return true
	})
}

func setOf[T comparable](elements []T) map[T]bool {
	set := make(map[T]bool, len(elements))
	for _, x := range elements {
		set[x] = true
	}
	return set
}

// allOffsetsDeleted reports whether a partition's committed and pending offsets all belong to deleted topics.
// One tombstone removes them all.
func (g *group) allOffsetsDeleted(tp TopicPartition) bool {
	survives := func(o *offset) bool { return o != nil && !o.deleted }
	for _, o := range g.unstable[tp] {
		if survives(o) {
			return false
		}
	}
	return !survives(g.offsets[tp])
}

// onSweep expires offsets, and forgets groups that have nothing left (KIP-211).
func (c *Core) onSweep() {
	now := c.millis()
	var groups []*group
	c.groups.Scan(func(_ string, g *group) bool {
		groups = append(groups, g)
		return true
	})
	for _, g := range groups {
		c.buryOffsets(g, g.partitionsWhere(func(tp TopicPartition) bool { return c.expired(g, tp, now) }))
		if g.state == empty && len(g.pending) == 0 && len(g.offsets) == 0 && len(g.unstable) == 0 &&
			g.shares == nil && !g.hasNewProtocolMembers() {
			c.removeGroup(g)
			c.split()
		}
	}
	c.armSweep()
}

// removeGroup buries a group that has no members.
func (c *Core) removeGroup(g *group) {
	c.info(g, "deleted group")
	switch {
	case g.consumers != nil:
		c.buryConsumers(g)
	case g.shares != nil:
		c.buryShares(g)
	case g.streams != nil:
		c.appendStreamsTombstones(g)
	default:
		c.writeGroupValue(g.id, nil)
	}
	c.dropGroup(g)
	c.onUndo(func() { c.groups.Set(g.id, g) })
}

func (c *Core) expired(g *group, tp TopicPartition, now int64) bool {
	o := g.offsets[tp]
	if g.unstable[tp] != nil || g.wants(tp.Topic) {
		return false
	}
	since := o.committed
	switch {
	case g.streams != nil || g.consumers != nil || g.protocolType == "":
		// by the time of the commit
	case g.state == empty:
		if g.stateSince >= 0 {
			since = g.stateSince
		}
	case g.state == stable && g.protocolType == consumerType && g.subscribes:
	default:
		return false
	}
	if o.expires != record.NoExpiry {
		return now >= o.expires
	}
	return now-since >= c.cfg.OffsetsRetention.Milliseconds()
}
