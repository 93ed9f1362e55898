package group

import (
	"slices"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// Txn identifies the producer's transaction that a batch of records belongs to.
type Txn struct {
	ProducerID    int64
	ProducerEpoch int16
	Guard         uint64 // a replica.Guard: KIP-890's verification guard, needed to open the transaction
	IsMarker      bool   // the record is the marker that ends the transaction
	Version       int8   // for a marker: the transaction.version of the transaction
}

// TxnCommit is a TxnOffsetCommit request. Its offsets are pending until the transaction ends.
type TxnCommit struct {
	Commit
	ProducerID    int64
	ProducerEpoch int16
	Guard         uint64 // KIP-890's verification guard, which is needed to open the transaction
}

// EndTxn asks the core to write the marker that ends a producer's transaction in this partition of
// __consumer_offsets. It comes from WriteTxnMarkers, and is not a client's EndTxn request.
type EndTxn struct {
	ProducerID       int64
	ProducerEpoch    int16
	Committed        bool // true commits the transaction, false aborts it
	CoordinatorEpoch int32
	Version          int8 // transaction.version
}

// Reject implements Input.
func (*EndTxn) Reject(c kerr.Code) Output { return &Status{Code: mapMessageTooLarge(c)} }

// onTxnCommit stores pending offsets, which take effect if the producer's transaction commits (KIP-98).
func (c *Core) onTxnCommit(in *TxnCommit) Output {
	if tooLongForRecord(in.Group) {
		return &PartitionCodes{Code: kerr.InvalidGroupID}
	}
	g := c.group(in.Group)
	if code := c.checkTxnCommit(g, in); code != kerr.None {
		return &PartitionCodes{Code: code}
	}
	created := g == nil
	out := &PartitionCodes{PerPartition: make([]kerr.Code, len(in.Offsets))}
	var undo []pendingOffsetUndo
	for i := range in.Offsets {
		o := &in.Offsets[i]
		if c.metadataTooLarge(&in.Commit, o.Metadata) {
			out.PerPartition[i] = kerr.OffsetMetadataTooLarge
			continue
		}
		if g == nil {
			g = c.newGroup(in.Group)
		}
		old := g.pendingOffsets[o.TopicPartition][in.ProducerID]
		undo = append(undo, pendingOffsetUndo{o.TopicPartition, old})
		c.writePendingOffset(g, o, in.ProducerID)
	}
	if len(undo) == 0 {
		return out
	}
	c.effects.Txn = &Txn{ProducerID: in.ProducerID, ProducerEpoch: in.ProducerEpoch, Guard: in.Guard}
	c.onRollback(func() { c.revertPendingOffsets(g, in.ProducerID, undo, created) })
	return out
}

// checkTxnCommit differs from checkCommit in three ways:
//   - A request without a member id, an instance id and a generation is accepted in any state of the group,
//     as before KIP-447.
//   - A commit is accepted during CompletingRebalance.
//   - Members of consumer and streams groups may use every version of TxnOffsetCommit. In the versions that
//     lack STALE_MEMBER_EPOCH, a stale epoch is reported as ILLEGAL_GENERATION.
func (c *Core) checkTxnCommit(g *group, in *TxnCommit) kerr.Code {
	commit := in.Commit
	if g == nil || g.share != nil {
		return c.checkCommit(g, &commit)
	}
	if in.Generation < 0 && in.Member == "" && in.Instance == nil {
		return kerr.None
	}
	commit.SupportsMemberEpochs = true
	switch code := c.checkCommit(g, &commit); {
	case code == kerr.RebalanceInProgress:
		return kerr.None
	case code == kerr.StaleMemberEpoch && !in.SupportsMemberEpochs:
		return kerr.IllegalGeneration
	default:
		return code
	}
}

func (c *Core) writePendingOffset(g *group, o *CommitOffset, producer int64) {
	c.offsetSequence++
	pending := &committedOffset{
		offset: o.Offset, leaderEpoch: o.LeaderEpoch, metadata: o.Metadata, commitTime: c.nowMillis(),
		expireTime: record.NoExpiry, topicID: o.TopicID, sequence: c.offsetSequence,
	}
	v := record.OffsetValue{
		Version: c.offsetRecordVersion(), Offset: pending.offset, LeaderEpoch: pending.leaderEpoch,
		Metadata: pending.metadata, CommitTimestamp: pending.commitTime, TopicID: pending.topicID,
	}
	c.setPendingOffset(g, o.TopicPartition, producer, pending)
	k := record.GroupKey{Kind: record.KindOffsetCommit, Group: g.id, Topic: o.Topic, Partition: o.Partition}
	c.appendRecord(k.Encode(), v.Encode())
}

// pendingOffsetUndo holds the pending offset that a TxnOffsetCommit replaced, or nil if there was none.
type pendingOffsetUndo struct {
	ident.TopicPartition
	old *committedOffset
}

func (c *Core) revertPendingOffsets(g *group, producer int64, undo []pendingOffsetUndo, created bool) {
	for _, u := range slices.Backward(undo) {
		if u.old != nil {
			c.setPendingOffset(g, u.TopicPartition, producer, u.old)
		} else {
			c.removePendingOffset(g, u.TopicPartition, producer)
		}
	}
	if created {
		c.dropGroup(g)
	}
}

// removePendingOffset removes a partition's offset from a producer's open transaction.
func (c *Core) removePendingOffset(g *group, tp ident.TopicPartition, producer int64) {
	delete(c.pendingByProducer[producer], groupPartition{g.id, tp})
	if len(c.pendingByProducer[producer]) == 0 {
		delete(c.pendingByProducer, producer)
	}
	delete(g.pendingOffsets[tp], producer)
	if pending, ok := g.pendingOffsets[tp]; ok && len(pending) == 0 {
		delete(g.pendingOffsets, tp)
		c.offsetTopics.add(-1, tp.Topic)
	}
}

// onEndTxn writes the transaction's marker, and applies or discards its pending offsets.
func (c *Core) onEndTxn(in *EndTxn) Output {
	r := record.TxnMarker(in.Committed, in.CoordinatorEpoch)
	c.appendRecord(r.Key, r.Value)
	c.effects.Txn = &Txn{
		ProducerID: in.ProducerID, ProducerEpoch: in.ProducerEpoch, IsMarker: true, Version: in.Version,
	}
	var undo []endTxnUndo
	for gp := range c.pendingByProducer[in.ProducerID] { // The partitions are distinct, so any order will do.
		g, tp := c.group(gp.group), gp.TopicPartition
		undo = append(undo, endTxnUndo{g, tp, g.offsets[tp], g.pendingOffsets[tp][in.ProducerID]})
	}
	c.onRollback(func() { c.revertEndTxn(in.ProducerID, undo) })
	c.ReplayTxnMarker(in.ProducerID, in.Committed)
	return &Status{}
}

// endTxnUndo holds a partition's committed and pending offset from before a transaction's marker.
type endTxnUndo struct {
	g *group
	ident.TopicPartition
	old, pending *committedOffset
}

func (c *Core) revertEndTxn(producer int64, undo []endTxnUndo) {
	for _, u := range undo {
		c.resetOffset(u.g, u.TopicPartition, u.old)
		c.setPendingOffset(u.g, u.TopicPartition, producer, u.pending)
	}
}
