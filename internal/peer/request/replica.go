// Package request holds the Kafka requests that several of Kalda's clients send alike: those that read one
// partition, and those that describe a cluster. They work with any kmsg.Requestor, and on Apache's brokers.
// Timeouts and retries are left to the caller.
package request

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

const (
	// Latest is the timestamp with which ListOffsets asks for a log's end.
	Latest = -1
	// Earliest is the timestamp for its start.
	Earliest = -2
	// Consumer is the replica id of a request that does not come from a follower.
	Consumer = -1
	// FetchBytes is how much of a log is read at a time.
	FetchBytes = 1 << 20
)

var (
	// ErrNoPartition means that a response does not match its request.
	ErrNoPartition = errors.New("the response lacks the requested partition")
	// ErrNoRecords means that a fetch before the log's end has brought no whole batch.
	ErrNoRecords = errors.New("the leader sent no records")
)

// Replica is one broker's log of a partition. Its methods return the partition's error code as a kerr.Code.
type Replica struct {
	Broker      kmsg.Requestor
	Topic       string
	TopicID     [16]byte // needed from Fetch v13 on
	Partition   int32
	LeaderEpoch int32 // that the broker must be in, or -1 for any
	AskAs       int32 // the replica id of the requests
}

// Leader returns a partition's leader as a consumer sees it, in whichever leader epoch.
func Leader(broker kmsg.Requestor, topic string, partition int32) Replica {
	return Replica{Broker: broker, Topic: topic, Partition: partition, LeaderEpoch: -1, AskAs: Consumer}
}

// Offset asks for the offset of a timestamp, such as Latest.
func (r Replica) Offset(ctx context.Context, timestamp int64) (batch.Offset, error) {
	return OffsetIn(r.Broker.Request(ctx, r.ListOffsetsRequest(timestamp)))
}

// ListOffsetsRequest returns the request of Offset, for a caller that changes or sends it itself.
func (r Replica) ListOffsetsRequest(timestamp int64) *kmsg.ListOffsetsRequest {
	part := kmsg.NewListOffsetsRequestTopicPartition()
	part.Partition, part.CurrentLeaderEpoch, part.Timestamp = r.Partition, r.LeaderEpoch, timestamp
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = r.AskAs
	req.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: r.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{part}},
	}
	return req
}

// AnswerIn takes the outcome of a ListOffsetsRequest, and returns the partition's answer.
func AnswerIn(resp kmsg.Response, err error) (*kmsg.ListOffsetsResponseTopicPartition, error) {
	if err != nil {
		return nil, err
	}
	topics := resp.(*kmsg.ListOffsetsResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return nil, ErrNoPartition
	}
	return &topics[0].Partitions[0], nil
}

// OffsetIn is like AnswerIn, but returns the answer's offset or its error code.
func OffsetIn(resp kmsg.Response, err error) (batch.Offset, error) {
	answer, err := AnswerIn(resp, err)
	if err != nil {
		return 0, err
	}
	if answer.ErrorCode != 0 {
		return 0, kerr.Code(answer.ErrorCode)
	}
	return batch.Offset(answer.Offset), nil
}

// Fetch asks for the batches from an offset on, without waiting for new ones. lastEpoch is the epoch of the
// preceding offset, for the broker to compare with its own log, or -1.
func (r Replica) Fetch(
	ctx context.Context, from batch.Offset, lastEpoch batch.Epoch,
) (answer kmsg.FetchResponseTopicPartition, err error) {
	resp, err := r.FetchRequest(from, lastEpoch).RequestWith(ctx, r.Broker)
	if err != nil {
		return answer, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return answer, ErrNoPartition
	}
	answer = resp.Topics[0].Partitions[0]
	return answer, kerr.FromWire(answer.ErrorCode)
}

// FetchRequest returns the request of Fetch, for a caller that changes or sends it itself.
func (r Replica) FetchRequest(from batch.Offset, lastEpoch batch.Epoch) *kmsg.FetchRequest {
	part := kmsg.NewFetchRequestTopicPartition()
	part.Partition, part.CurrentLeaderEpoch = r.Partition, r.LeaderEpoch
	part.FetchOffset, part.LastFetchedEpoch, part.PartitionMaxBytes = int64(from), int32(lastEpoch), FetchBytes
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.ReplicaState.ID, req.MaxBytes = r.AskAs, r.AskAs, FetchBytes
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: r.Topic, TopicID: r.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{part}},
	}
	return req
}

// Visitor gets a record that is valid only during the call. Its error ends the reading.
type Visitor func(batch.Offset, *batch.Record) error

// Read visits the records of one fetch, which may begin before the offset from. It returns the offset after
// the last batch that it has visited completely, even with an error. Unless it fails, that lies beyond from.
func (r Replica) Read(ctx context.Context, from batch.Offset, visit Visitor) (next batch.Offset, err error) {
	answer, err := r.Fetch(ctx, from, -1)
	if err != nil {
		return from, err
	}
	next = from
	err = EachBatch(answer.RecordBatches, func(v batch.View) error {
		if err := EachRecord(v, visit); err != nil {
			return err
		}
		next = v.LastOffset() + 1
		return nil
	})
	if err == nil && next <= from {
		return from, ErrNoRecords
	}
	return next, err
}

// EachBatch verifies and visits the whole batches of a fetch, in the current format.
func EachBatch(fetched []byte, visit func(batch.View) error) error {
	for {
		entry, rest, err := batch.NextEntry(fetched)
		if errors.Is(err, batch.ErrShort) {
			return nil
		}
		if err == nil {
			err = batch.VerifyEntry(entry)
		}
		if err != nil {
			return err
		}
		v, err := batch.Upconvert(entry, nil)
		if err != nil {
			return err
		}
		if err := visit(v); err != nil {
			return err
		}
		fetched = rest
	}
}

// EachRecord visits the records of a batch, unless it is a transaction's marker.
func EachRecord(v batch.View, visit Visitor) error {
	if v.Control() {
		return nil
	}
	records, err := v.Records(nil)
	if err != nil {
		return err
	}
	defer records.Close()
	var r batch.Record
	for records.Next(&r) {
		if err := visit(v.BaseOffset()+batch.Offset(r.OffsetDelta), &r); err != nil {
			return err
		}
	}
	return records.Err()
}
