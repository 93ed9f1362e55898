package share

import (
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// Coordinator is the share coordinator for one partition of __share_group_state. It stores each share
// partition as a snapshot record with the whole state, followed by update records with the changes. Its
// driver, the caller that does the I/O, appends the records and holds back each reply until they are
// committed.
//
// Two epochs fence writers. The state epoch comes from the group coordinator: a write with an older state
// epoch dates from before the state was deleted or reset. The leader epoch is that of the topic partition
// that the group consumes: a write with an older leader epoch comes from a leader that was replaced.
type Coordinator struct {
	updatesPerSnapshot int
	states             map[record.ShareKey]*partitionState
	undo               []func()
	effects            Effects
	snapshots          snapshotIndex
}

// partitionState is the stored state of one share partition. It is replaced and never changed in place, so
// that a rollback can restore it.
type partitionState struct {
	record.ShareState
	updateCount int // the number of update records since the snapshot
}

// Ref is the driver's identifier for a request, and comes back with the reply. Ref 0 gets no reply.
type Ref = uint64

// Input is a request to the share coordinator.
type Input interface {
	// Reject returns the reply that fails the request with an error code.
	Reject(kerr.Code) *Answer
}

// Reply answers a request.
type Reply struct {
	Ref Ref
	Out *Answer
}

// Effects are the work that the coordinator leaves to the driver. The driver appends the records, waits until
// they are committed, and then sends the replies.
type Effects struct {
	Append  []batch.Record
	Replies []Reply
	Splits  []Split
	Rewinds []Rewind // for the operator's log
}

// Split is a boundary between two independent changes in Effects.Append. If the driver divides those records
// into several batches, it may do so only at a Split.
type Split struct {
	Records int // how many elements of Append precede the boundary
	Mark    int // the argument for Rollback that undoes the changes after the boundary
}

// Answer is the body of the reply to every kind of request. Only Read and ReadSummary set State, and only
// FirstNeededOffset sets Offset.
type Answer struct {
	Code    kerr.Code
	Message string
	State   record.ShareState
	Offset  int64
}

// HasNoState reports whether the answer to a ReadSummary says that the share partition is not initialized.
func (a *Answer) HasNoState() bool {
	return a.Code == kerr.None && a.State.StateEpoch == 0 && a.State.StartOffset < 0
}

// Key identifies a share partition.
type Key struct {
	Group     string
	TopicID   record.UUID
	Partition int32
}

// Initialize creates or resets the state of a share partition (InitializeShareGroupState).
type Initialize struct {
	Key
	StateEpoch int32
	Start      int64 // -1 lets the partition's leader choose the start offset
}

// Read returns the state to a partition's leader, and fences earlier leaders (ReadShareGroupState).
type Read struct {
	Key
	LeaderEpoch int32
	Log         *LeaderLog // nil if the leader does not describe its log
}

// ReadSummary returns the state without its batches, and fences no leader (ReadShareGroupStateSummary).
type ReadSummary struct{ Key }

// Write stores a Plan (WriteShareGroupState).
type Write struct {
	Key
	StateEpoch, LeaderEpoch int32
	Start                   int64 // the new start offset; -1 leaves it unchanged
	DeliveryComplete        int32 // how many in-flight records will be Acknowledged or Archived
	Batches                 []record.ShareBatch
}

// Delete deletes the state of a share partition (DeleteShareGroupState).
type Delete struct{ Key }

// DeleteTopics deletes the state of all share partitions of deleted topics.
type DeleteTopics struct{ IsDeleted func(record.UUID) bool }

// SnapshotColdPartitions writes a new snapshot of each share partition whose last snapshot is at least
// OlderThan old, so that the older records can be deleted from the log. It writes nothing if the last record
// of every share partition is already a snapshot that an earlier SnapshotColdPartitions wrote, because
// writing the same snapshots again would not shorten the log.
type SnapshotColdPartitions struct{ OlderThan time.Duration }

// FirstNeededOffset asks for the offset of the first record that a new coordinator would have to replay.
type FirstNeededOffset struct{}

// Reject implements Input.
func (*Initialize) Reject(c kerr.Code) *Answer { return &Answer{Code: c} }

// Reject implements Input.
func (*Read) Reject(c kerr.Code) *Answer { return &Answer{Code: c} }

// Reject implements Input.
func (*ReadSummary) Reject(c kerr.Code) *Answer { return &Answer{Code: c} }

// Reject implements Input. As in Apache Kafka, state that exceeds a batch gives UNKNOWN_SERVER_ERROR.
func (*Write) Reject(c kerr.Code) *Answer {
	if c == kerr.MessageTooLarge {
		c = kerr.UnknownServerError
	}
	return &Answer{Code: c}
}

// Reject implements Input.
func (*Delete) Reject(c kerr.Code) *Answer { return &Answer{Code: c} }

// Reject implements Input.
func (*DeleteTopics) Reject(c kerr.Code) *Answer { return &Answer{Code: c} }

// Reject implements Input.
func (*SnapshotColdPartitions) Reject(c kerr.Code) *Answer { return &Answer{Code: c} }

// Reject implements Input.
func (*FirstNeededOffset) Reject(c kerr.Code) *Answer { return &Answer{Code: c} }

// NewCoordinator returns an empty coordinator that writes a snapshot after the given number of updates
// (share.coordinator.snapshot.update.records.per.snapshot).
func NewCoordinator(updatesPerSnapshot int) *Coordinator {
	return &Coordinator{
		updatesPerSnapshot: updatesPerSnapshot, states: map[record.ShareKey]*partitionState{},
		snapshots: snapshotIndex{offsets: map[record.ShareKey]int64{}},
	}
}

// Step handles one request. The next Drain returns its reply.
func (s *Coordinator) Step(now time.Time, ref Ref, in Input) {
	var out *Answer
	switch in := in.(type) {
	case *Write:
		out = s.onWrite(now, in)
	case *Read:
		out = s.onRead(now, in)
	case *ReadSummary:
		out = s.onSummary(in)
	case *Initialize:
		out = s.onInitialize(now, in)
	case *Delete:
		out = s.onDelete(in.recordKey())
	case *DeleteTopics:
		out = s.onDeleteTopics(in)
	case *SnapshotColdPartitions:
		out = s.onSnapshotCold(now, in)
	case *FirstNeededOffset:
		out = &Answer{Offset: s.snapshots.firstNeededOffset()}
	default:
		panic(fmt.Sprintf("share: unknown input %T", in))
	}
	if ref != 0 {
		s.effects.Replies = append(s.effects.Replies, Reply{ref, out})
	}
}

// Drain returns the effects since the last Drain. The caller owns the slices.
func (s *Coordinator) Drain() Effects {
	e := s.effects
	s.effects = Effects{}
	return e
}

// Mark returns a position in the undo log. Passing it to Rollback later restores the state as it is now.
func (s *Coordinator) Mark() int { return len(s.undo) }

// Rollback undoes the changes since mark, because their records could not be appended.
func (s *Coordinator) Rollback(_ time.Time, mark int) {
	for i := len(s.undo) - 1; i >= mark; i-- {
		s.undo[i]()
	}
	clear(s.undo[min(mark, len(s.undo)):])
	s.undo = s.undo[:min(mark, len(s.undo))]
}

// DiscardUndoLog discards what Rollback needs, and so invalidates all marks. The driver calls it when all
// drained records were appended.
func (s *Coordinator) DiscardUndoLog() {
	clear(s.undo)
	s.undo = s.undo[:0]
}

// RecordsAppended tells the coordinator that the next n drained records were appended to the log, at
// consecutive offsets that begin with first.
func (s *Coordinator) RecordsAppended(first int64, n int) { s.snapshots.assignOffsets(first, n) }

func (k *Key) recordKey() record.ShareKey {
	return record.ShareKey{
		Kind: record.KindShareSnapshot, Group: k.Group, TopicID: k.TopicID, Partition: k.Partition,
	}
}

// CoordinatorPartition returns the partition of __share_group_state that stores k, given that topic's
// partition count.
func (k *Key) CoordinatorPartition(partitions int32) int32 {
	key := k.recordKey()
	return key.Coordinator(partitions)
}

func (s *Coordinator) setWithUndo(key record.ShareKey, state *partitionState) {
	old := s.states[key]
	s.set(key, state)
	s.undo = append(s.undo, func() { s.set(key, old) })
}

func (s *Coordinator) set(key record.ShareKey, state *partitionState) {
	if state == nil {
		delete(s.states, key)
	} else {
		s.states[key] = state
	}
}

func (s *Coordinator) appendRecord(key record.ShareKey, kind record.ShareKind, value []byte) {
	before := s.snapshots.addedCount
	s.undo = append(s.undo, func() { s.snapshots.rollBackTo(before) })
	s.snapshots.addAwaitingOffset(indexEntry{key, kind == record.KindShareSnapshot, value == nil})
	key.Kind = kind
	s.effects.Append = append(s.effects.Append, batch.Record{Key: key.Encode(), Value: value})
}

// allowBatchSplit lets the driver end a record batch here. The records so far must describe a valid state
// even if the records that follow are never appended.
func (s *Coordinator) allowBatchSplit() {
	s.effects.Splits = append(s.effects.Splits, Split{Records: len(s.effects.Append), Mark: s.Mark()})
}

// writeSnapshot stores a state, and appends the snapshot record that supersedes the earlier records of key.
func (s *Coordinator) writeSnapshot(key record.ShareKey, state *partitionState) {
	state.updateCount = 0
	s.setWithUndo(key, state)
	s.appendRecord(key, record.KindShareSnapshot, state.Encode(record.KindShareSnapshot))
}

// stampNewSnapshot sets the epoch and the timestamps of a snapshot with new content. The two timestamps are
// equal. That distinguishes the snapshot from one that SnapshotColdPartitions wrote, which keeps its
// CreateTimestamp and gets a later WriteTimestamp.
func (s *partitionState) stampNewSnapshot(now time.Time, snapshotEpoch int32) {
	s.SnapshotEpoch, s.CreateTimestamp, s.WriteTimestamp = snapshotEpoch, now.UnixMilli(), now.UnixMilli()
}

func (s *Coordinator) onInitialize(now time.Time, in *Initialize) *Answer {
	key := in.recordKey()
	state := &partitionState{StateEpoch: in.StateEpoch, StartOffset: in.Start}
	if in.Start == -1 {
		state.DeliveryComplete = -1 // It is unknown until the leader chooses the start offset.
	}
	snapshotEpoch := int32(0)
	if old := s.states[key]; old != nil {
		if in.StateEpoch < old.StateEpoch {
			return in.Reject(kerr.FencedStateEpoch)
		}
		snapshotEpoch, state.LeaderEpoch = old.SnapshotEpoch+1, old.LeaderEpoch
	}
	state.stampNewSnapshot(now, snapshotEpoch)
	s.writeSnapshot(key, state)
	return &Answer{}
}

// rejectUninitialized returns Apache Kafka's error for a share partition without a state. Only an Initialize
// request from the group coordinator creates that state.
func rejectUninitialized(operation string) *Answer {
	return &Answer{
		Code: kerr.InvalidRequest, Message: operation + " operation on uninitialized share partition not allowed.",
	}
}

func (s *Coordinator) onWrite(now time.Time, in *Write) *Answer {
	key := in.recordKey()
	old := s.states[key]
	switch {
	case old == nil:
		return rejectUninitialized("Write")
	case in.LeaderEpoch < old.LeaderEpoch:
		return in.Reject(kerr.FencedLeaderEpoch)
	case in.StateEpoch < old.StateEpoch:
		return in.Reject(kerr.FencedStateEpoch)
	case !areValidBatches(in.Batches):
		return &Answer{
			Code:    kerr.InvalidRequest,
			Message: "A state batch has an invalid offset range, delivery state or delivery count.",
		}
	}
	start := max(in.Start, old.StartOffset)
	update := record.ShareState{
		SnapshotEpoch: old.SnapshotEpoch, LeaderEpoch: old.LeaderEpoch, StartOffset: start,
		Batches: trimAndCoalesce(sortAndMerge(in.Batches), start), DeliveryComplete: in.DeliveryComplete,
		WithinLeaderEpoch: old.WithinLeaderEpoch && in.LeaderEpoch == old.LeaderEpoch,
	}
	// DeliveryComplete counts the Acknowledged and Archived records from the write's start offset on. If a later
	// start offset is already stored, the write's count is out of date, and the stored count is kept.
	if in.Start >= 0 && in.Start < start {
		update.DeliveryComplete = old.DeliveryComplete
	}
	state := old.withUpdate(&update)
	if state.updateCount > s.updatesPerSnapshot {
		state.stampNewSnapshot(now, old.SnapshotEpoch+1)
		s.writeSnapshot(key, state)
		return &Answer{}
	}
	s.setWithUndo(key, state)
	s.appendRecord(key, record.KindShareUpdate, update.Encode(record.KindShareUpdate))
	return &Answer{}
}

// withUpdate returns a copy of the state with an update record applied.
func (s *partitionState) withUpdate(update *record.ShareState) *partitionState {
	next := *s
	next.WithinLeaderEpoch = update.WithinLeaderEpoch
	next.LeaderEpoch, next.DeliveryComplete = update.LeaderEpoch, update.DeliveryComplete
	next.StartOffset = max(s.StartOffset, update.StartOffset)
	next.Batches = trimAndCoalesce(mergeBatches(s.Batches, update.Batches), next.StartOffset)
	next.updateCount++
	return &next
}

// onRead returns the stored state. It records a newer leader epoch, which fences the previous leaders.
func (s *Coordinator) onRead(now time.Time, in *Read) *Answer {
	key := in.recordKey()
	state := s.states[key]
	switch {
	case state == nil:
		return rejectUninitialized("Read")
	case in.LeaderEpoch < state.LeaderEpoch:
		return in.Reject(kerr.FencedLeaderEpoch)
	}
	if lostFrom, lost := state.firstLostOffset(in.Log); lost {
		s.effects.Rewinds = append(s.effects.Rewinds, Rewind{Key: in.Key, From: state.end(), To: lostFrom})
		state = state.truncated(lostFrom)
		state.stampNewSnapshot(now, state.SnapshotEpoch+1)
		s.writeSnapshot(key, state) // An update cannot lower the start.
	}
	withinLog := in.Log != nil && state.end() <= in.Log.End
	newlyChecked := withinLog && !state.WithinLeaderEpoch
	if in.LeaderEpoch > state.LeaderEpoch || newlyChecked {
		update := record.ShareState{
			SnapshotEpoch: state.SnapshotEpoch, LeaderEpoch: in.LeaderEpoch, StartOffset: state.StartOffset,
			DeliveryComplete: state.DeliveryComplete, WithinLeaderEpoch: withinLog,
		}
		state = state.withUpdate(&update)
		s.setWithUndo(key, state)
		s.appendRecord(key, record.KindShareUpdate, update.Encode(record.KindShareUpdate))
	}
	return &Answer{State: state.ShareState}
}

func (s *Coordinator) onSummary(in *ReadSummary) *Answer {
	state := s.states[in.recordKey()]
	if state == nil {
		return &Answer{State: record.ShareState{StartOffset: -1, DeliveryComplete: -1}}
	}
	out := &Answer{State: state.ShareState}
	out.State.Batches = nil
	return out
}

func (s *Coordinator) onDelete(key record.ShareKey) *Answer {
	if s.states[key] != nil {
		s.setWithUndo(key, nil)
		s.appendRecord(key, record.KindShareSnapshot, nil)
	}
	return &Answer{}
}

func (s *Coordinator) onDeleteTopics(in *DeleteTopics) *Answer {
	for _, key := range s.sortedKeys() {
		if in.IsDeleted(key.TopicID) {
			s.onDelete(key)
			s.allowBatchSplit()
		}
	}
	return &Answer{}
}

func (s *Coordinator) onSnapshotCold(now time.Time, in *SnapshotColdPartitions) *Answer {
	anyChanged := false
	for _, state := range s.states {
		anyChanged = anyChanged || state.updateCount > 0 || state.CreateTimestamp == state.WriteTimestamp
	}
	if !anyChanged {
		return &Answer{}
	}
	for _, key := range s.sortedKeys() {
		old := s.states[key]
		if now.UnixMilli()-old.WriteTimestamp < in.OlderThan.Milliseconds() {
			continue
		}
		state := *old
		state.SnapshotEpoch, state.WriteTimestamp = old.SnapshotEpoch+1, now.UnixMilli()
		s.writeSnapshot(key, &state)
		s.allowBatchSplit()
	}
	return &Answer{}
}
