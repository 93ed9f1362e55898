package broker

import (
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/sharepartition"
)

// SharePersister is the share coordinator as the group coordinator needs it: who keeps what share groups are
// done with, wherever that is (Apache's Persister, KIP-932).
//
// Each method takes partitions of one group, and answers once with an outcome for each of them, in their
// order, perhaps before it returns, on any goroutine. What can pass (a coordinator that moves, loads, isn't
// made yet) is tried again inside, so a code is an outcome to tell; COORDINATOR_NOT_AVAILABLE when it lasted
// too long. Nothing must wait for done: it may block on nothing.
type SharePersister interface {
	// Initialize makes the state of share partitions, or resets it: InitializeShareGroupState.
	Initialize(group string, parts []ShareInit, done func([]ShareOutcome))
	// Delete forgets all that is known of them; there having been nothing is fine: DeleteShareGroupState.
	Delete(group string, parts []SharePartition, done func([]ShareOutcome))
	// Summary tells where the group is: ReadShareGroupStateSummary. Start is -1 if nobody knows yet.
	Summary(group string, parts []SharePartition, done func([]ShareOutcome))
}

// SharePartition is a partition in the eyes of a share group.
type SharePartition struct {
	Topic     meta.UUID
	Partition int32
}

// ShareInit is what a state begins as.
type ShareInit struct {
	SharePartition
	StateEpoch int32 // the group's epoch: older ones are fenced from then on
	Start      int64 // -1: the partition's leader decides by share.auto.offset.reset
}

// ShareOutcome is what became of one partition. What follows Message is only Summary's.
type ShareOutcome struct {
	Code                    kerr.Code
	Message                 string
	StateEpoch, LeaderEpoch int32
	Start                   int64 // the share-partition start offset
	Complete                int32 // records past it that are done with; -1 unknown
}

// persister is the share coordinator as the group coordinator sees it.
type persister struct{ *sharepartition.Persister }

// Initialize implements SharePersister.
func (p persister) Initialize(group string, parts []ShareInit, done func([]ShareOutcome)) {
	p.all(len(parts), done, func(i int) (share.Key, share.Input) {
		key := parts[i].key(group)
		return key, &share.Initialize{Key: key, StateEpoch: parts[i].StateEpoch, Start: parts[i].Start}
	})
}

// Delete implements SharePersister.
func (p persister) Delete(group string, parts []SharePartition, done func([]ShareOutcome)) {
	p.all(len(parts), done, func(i int) (share.Key, share.Input) {
		key := parts[i].key(group)
		return key, &share.Delete{Key: key}
	})
}

// Summary implements SharePersister.
func (p persister) Summary(group string, parts []SharePartition, done func([]ShareOutcome)) {
	p.all(len(parts), done, func(i int) (share.Key, share.Input) {
		key := parts[i].key(group)
		return key, &share.Summary{Key: key}
	})
}

func (s SharePartition) key(group string) share.Key {
	return share.Key{Group: group, TopicID: s.Topic, Partition: s.Partition}
}

// all asks about n partitions at a time.
func (p persister) all(n int, done func([]ShareOutcome), ask func(i int) (share.Key, share.Input)) {
	outs := make([]ShareOutcome, n)
	part := countdown(n, func() { done(outs) })
	for i := range n {
		key, in := ask(i)
		p.Submit(key, in, func(a *share.Answer) {
			outs[i] = ShareOutcome{
				Code: a.Code, Message: a.Message, StateEpoch: a.State.StateEpoch, LeaderEpoch: a.State.LeaderEpoch,
				Start: a.State.StartOffset, Complete: a.State.DeliveryComplete,
			}
			part()
		})
	}
}
