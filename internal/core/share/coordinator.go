package share

import (
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// States is the share coordinator, which remembers: the share partitions of one partition of
// __share_group_state. A snapshot has all of one of them, updates what changed since.
//
// Two epochs fence who writes: the state epoch is the group's, and older ones are of before the state was
// deleted or reset; the leader epoch is the partition's, and older ones are of a leader that was replaced.
type States struct {
	perSnapshot int
	states      map[record.ShareKey]*state
	undo        []func()
	effects     Effects
	spots       spots
}

// state is one share partition's. It is replaced, never changed.
type state struct {
	record.ShareState
	updates int // since the snapshot
}

// Ref names a request to its driver. 0 is none.
type Ref uint64

// Input is a request to States.
type Input interface {
	// Reject is the reply to the request that says only that it failed.
	Reject(kerr.Code) *Answer
}

// Reply answers a request.
type Reply struct {
	Ref Ref
	Out *Answer
}

// Effects are what the driver does: append, wait for the commit, reply.
type Effects struct {
	Append  []batch.Record
	Replies []Reply
	Splits  []Split
}

// Split is a place between two independent changes. The driver may end a batch there, and nowhere else.
type Split struct {
	Records int // how many elements of Append precede it
	Mark    int // for Rollback
}

// Answer is the reply to every request; State is Read's and Summary's, Offset is Needed's.
type Answer struct {
	Code    kerr.Code
	Message string
	State   record.ShareState
	Offset  int64
}

// Key names a share partition.
type Key struct {
	Group     string
	TopicID   record.UUID
	Partition int32
}

// Initialize makes the state of a share partition, or resets it.
type Initialize struct {
	Key
	StateEpoch int32
	Start      int64 // -1: the leader will say
}

// Read is a leader's first question.
type Read struct {
	Key
	LeaderEpoch int32
}

// Summary is a question of who only wants to know where the group is.
type Summary struct{ Key }

// Write remembers a Plan.
type Write struct {
	Key
	StateEpoch, LeaderEpoch int32
	Start                   int64 // -1: as it was
	Complete                int32
	Batches                 []record.ShareBatch
}

// Delete forgets a share partition.
type Delete struct{ Key }

// DeleteTopics forgets the share partitions of topics that are gone.
type DeleteTopics struct{ Gone func(record.UUID) bool }

// Refresh writes snapshots of what nobody wrote to for so long, so that the records before them can go. When
// all is as quiet it writes nothing: there is nothing to be gained.
type Refresh struct{ Older time.Duration }

// Needed asks which record is the first that a new coordinator would need.
type Needed struct{}

// Reject is an Answer.
func (*Initialize) Reject(c kerr.Code) *Answer { return &Answer{Code: c} }

// Reject is an Answer.
func (*Read) Reject(c kerr.Code) *Answer { return &Answer{Code: c} }

// Reject is an Answer.
func (*Summary) Reject(c kerr.Code) *Answer { return &Answer{Code: c} }

// Reject is an Answer.
func (*Write) Reject(c kerr.Code) *Answer { return &Answer{Code: c} }

// Reject is an Answer.
func (*Delete) Reject(c kerr.Code) *Answer { return &Answer{Code: c} }

// Reject is an Answer.
func (*DeleteTopics) Reject(c kerr.Code) *Answer { return &Answer{Code: c} }

// Reject is an Answer.
func (*Refresh) Reject(c kerr.Code) *Answer { return &Answer{Code: c} }

// Reject is an Answer.
func (*Needed) Reject(c kerr.Code) *Answer { return &Answer{Code: c} }

// NewStates makes an empty coordinator that writes a snapshot after so many updates
// (share.coordinator.snapshot.update.records.per.snapshot).
func NewStates(perSnapshot int) *States {
	return &States{
		perSnapshot: perSnapshot, states: map[record.ShareKey]*state{},
		spots: spots{at: map[record.ShareKey]int64{}},
	}
}

// Step takes one request; its answer comes with the next Drain.
func (s *States) Step(now time.Time, ref Ref, in Input) {
	var out *Answer
	switch in := in.(type) {
	case *Write:
		out = s.onWrite(now, in)
	case *Read:
		out = s.onRead(in)
	case *Summary:
		out = s.onSummary(in)
	case *Initialize:
		out = s.onInitialize(now, in)
	case *Delete:
		out = s.onDelete(in.record())
	case *DeleteTopics:
		out = s.onDeleteTopics(in)
	case *Refresh:
		out = s.onRefresh(now, in)
	case *Needed:
		out = &Answer{Offset: s.spots.needed()}
	default:
		panic(fmt.Sprintf("share: unknown input %T", in))
	}
	if ref != 0 {
		s.effects.Replies = append(s.effects.Replies, Reply{ref, out})
	}
}

// Drain hands over what Step left to do. The slices are the caller's.
func (s *States) Drain() Effects {
	e := s.effects
	s.effects = Effects{}
	return e
}

// Mark names the present for Rollback.
func (s *States) Mark() int { return len(s.undo) }

// Rollback takes back what wasn't appended since a mark.
func (s *States) Rollback(_ time.Time, mark int) {
	for i := len(s.undo) - 1; i >= mark; i-- {
		s.undo[i]()
	}
	clear(s.undo[min(mark, len(s.undo)):])
	s.undo = s.undo[:min(mark, len(s.undo))]
}

// Forget says that everything drained so far was appended.
func (s *States) Forget() {
	clear(s.undo)
	s.undo = s.undo[:0]
}

// Placed tells where the next n records that Drain gave were appended.
func (s *States) Placed(first int64, n int) { s.spots.placed(first, n) }

// Count is how many share partitions are remembered.
func (s *States) Count() int { return len(s.states) }

func (k *Key) record() record.ShareKey {
	return record.ShareKey{
		Kind: record.KindShareSnapshot, Group: k.Group, TopicID: k.TopicID, Partition: k.Partition,
	}
}

// Coordinator is the partition of __share_group_state, which has n, that k's state is in.
func (k *Key) Coordinator(n int32) int32 {
	key := k.record()
	return key.Coordinator(n)
}

func (s *States) put(key record.ShareKey, x *state) {
	old := s.states[key]
	s.set(key, x)
	s.undo = append(s.undo, func() { s.set(key, old) })
}

func (s *States) set(key record.ShareKey, x *state) {
	if x == nil {
		delete(s.states, key)
	} else {
		s.states[key] = x
	}
}

func (s *States) write(key record.ShareKey, kind record.ShareKind, value []byte) {
	before := s.spots.given
	s.undo = append(s.undo, func() { s.spots.takeBack(before) })
	s.spots.give(spot{key, kind == record.KindShareSnapshot, value == nil})
	key.Kind = kind
	s.effects.Append = append(s.effects.Append, batch.Record{Key: key.Encode(), Value: value})
}

// split declares that the records so far describe a valid state without those that follow.
func (s *States) split() {
	s.effects.Splits = append(s.effects.Splits, Split{Records: len(s.effects.Append), Mark: s.Mark()})
}

// snapshot makes x all that is known.
func (s *States) snapshot(key record.ShareKey, x *state) {
	x.updates = 0
	s.put(key, x)
	s.write(key, record.KindShareSnapshot, x.Encode(record.KindShareSnapshot))
}

// fresh gives a snapshot its number and times, as one that has something new to say.
func (x *state) fresh(now time.Time, number int32) {
	x.SnapshotEpoch, x.CreateTimestamp, x.WriteTimestamp = number, now.UnixMilli(), now.UnixMilli()
}

func (s *States) onInitialize(now time.Time, in *Initialize) *Answer {
	key := in.record()
	x := &state{ShareState: record.ShareState{StateEpoch: in.StateEpoch, StartOffset: in.Start}}
	if in.Start == -1 {
		x.DeliveryComplete = -1 // unknown, until the leader says where it starts
	}
	number := int32(0)
	if old := s.states[key]; old != nil {
		if in.StateEpoch < old.StateEpoch {
			return in.Reject(kerr.FencedStateEpoch)
		}
		number, x.LeaderEpoch = old.SnapshotEpoch+1, old.LeaderEpoch
	}
	x.fresh(now, number)
	s.snapshot(key, x)
	return &Answer{}
}

// uninitialized is Apache's words: only a group coordinator begins a state.
func uninitialized(what string) *Answer {
	return &Answer{
		Code: kerr.InvalidRequest, Message: what + " operation on uninitialized share partition not allowed.",
	}
}

func (s *States) onWrite(now time.Time, in *Write) *Answer {
	key := in.record()
	old := s.states[key]
	switch {
	case old == nil:
		return uninitialized("Write")
	case in.LeaderEpoch < old.LeaderEpoch:
		return in.Reject(kerr.FencedLeaderEpoch)
	case in.StateEpoch < old.StateEpoch:
		return in.Reject(kerr.FencedStateEpoch)
	case !sound(in.Batches):
		return &Answer{Code: kerr.InvalidRequest, Message: "The state batches can't be as they are told."}
	}
	start := max(in.Start, old.StartOffset)
	u := record.ShareState{
		SnapshotEpoch: old.SnapshotEpoch, LeaderEpoch: old.LeaderEpoch, StartOffset: start,
		Batches: join(inOrder(in.Batches), start), DeliveryComplete: in.Complete,
	}
	if in.Start >= 0 && in.Start < start { // A late write counts from an offset that the start has passed.
		u.DeliveryComplete = old.DeliveryComplete
	}
	x := old.with(&u)
	if x.updates > s.perSnapshot {
		x.fresh(now, old.SnapshotEpoch+1)
		s.snapshot(key, x)
		return &Answer{}
	}
	s.put(key, x)
	s.write(key, record.KindShareUpdate, u.Encode(record.KindShareUpdate))
	return &Answer{}
}

// with is x after an update.
func (x *state) with(u *record.ShareState) *state {
	n := *x
	n.LeaderEpoch, n.DeliveryComplete = u.LeaderEpoch, u.DeliveryComplete
	n.StartOffset = max(x.StartOffset, u.StartOffset)
	n.Batches = join(merge(x.Batches, u.Batches), n.StartOffset)
	n.updates++
	return &n
}

// onRead tells a leader what is remembered, and from then on its predecessors are fenced.
func (s *States) onRead(in *Read) *Answer {
	key := in.record()
	x := s.states[key]
	switch {
	case x == nil:
		return uninitialized("Read")
	case in.LeaderEpoch < x.LeaderEpoch:
		return in.Reject(kerr.FencedLeaderEpoch)
	case in.LeaderEpoch > x.LeaderEpoch:
		u := record.ShareState{
			SnapshotEpoch: x.SnapshotEpoch, LeaderEpoch: in.LeaderEpoch, StartOffset: x.StartOffset,
			DeliveryComplete: x.DeliveryComplete,
		}
		x = x.with(&u)
		s.put(key, x)
		s.write(key, record.KindShareUpdate, u.Encode(record.KindShareUpdate))
	}
	return &Answer{State: x.ShareState}
}

func (s *States) onSummary(in *Summary) *Answer {
	x := s.states[in.record()]
	if x == nil {
		return &Answer{State: record.ShareState{StartOffset: -1, DeliveryComplete: -1}}
	}
	out := &Answer{State: x.ShareState}
	out.State.Batches = nil
	return out
}

func (s *States) onDelete(key record.ShareKey) *Answer {
	if s.states[key] != nil {
		s.put(key, nil)
		s.write(key, record.KindShareSnapshot, nil)
	}
	return &Answer{}
}

func (s *States) onDeleteTopics(in *DeleteTopics) *Answer {
	for _, key := range s.keys() {
		if in.Gone(key.TopicID) {
			s.onDelete(key)
			s.split()
		}
	}
	return &Answer{}
}

func (s *States) onRefresh(now time.Time, in *Refresh) *Answer {
	active := false
	for _, x := range s.states {
		active = active || x.updates > 0 || x.CreateTimestamp == x.WriteTimestamp
	}
	if !active {
		return &Answer{}
	}
	for _, key := range s.keys() {
		old := s.states[key]
		if now.UnixMilli()-old.WriteTimestamp < in.Older.Milliseconds() {
			continue
		}
		x := *old
		x.SnapshotEpoch, x.WriteTimestamp = old.SnapshotEpoch+1, now.UnixMilli()
		s.snapshot(key, &x)
		s.split()
	}
	return &Answer{}
}
