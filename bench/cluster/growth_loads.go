//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/bench/batches"
	"github.com/kalda/kalda/internal/clock"
)

// ask sends a request until the error code in its response is not a retriable one, and returns that.
func ask[R kmsg.Response](g *growthRun, req kmsg.Request, code func(R) int16) (resp R, failure error) {
	err := g.retryEvery(g.ctx, time.Millisecond, func() error {
		resp = req.ResponseKind().(R)
		failure = g.conn.call(req, resp)
		if failure == nil {
			failure = kerr.ErrorForCode(code(resp))
		}
		if kerr.IsRetriable(failure) || errors.Is(failure, kerr.ConcurrentTransactions) {
			return failure
		}
		return nil
	})
	if err = errors.Join(err, failure); err != nil {
		return resp, fmt.Errorf("%s: %w", kmsg.NameForKey(req.Key()), err)
	}
	return resp, nil
}

const groupCoordinator, transactionCoordinator = 0, 1

// findCoordinator has the coordinator's topic created.
func (g *growthRun) findCoordinator(kind int8) error {
	req := &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: "bench", CoordinatorType: kind}
	_, err := ask(g, req, func(r *kmsg.FindCoordinatorResponse) int16 { return r.ErrorCode })
	return err
}

// groups lets each group form, commit an offset and end, and waits until all have expired.
func (g *growthRun) groups() error {
	err := g.findCoordinator(groupCoordinator)
	for i := 0; i < g.size && err == nil; i++ {
		err = g.liveOneGroup(fmt.Sprint("group-", 1_000_000+i))
	}
	if err != nil {
		return err
	}
	return g.awaitExpiry(fmt.Sprint("group-", 1_000_000+g.size-1))
}

func (g *growthRun) liveOneGroup(group string) error {
	joined, err := ask(g, &kmsg.JoinGroupRequest{
		Version: 3, Group: group, SessionTimeoutMillis: 60_000, RebalanceTimeoutMillis: 60_000,
		ProtocolType: "bench", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "bench"}},
	}, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
	if err != nil {
		return err
	}
	_, errSync := ask(g, &kmsg.SyncGroupRequest{
		Version: 2, Group: group, Generation: joined.Generation, MemberID: joined.MemberID,
	}, func(r *kmsg.SyncGroupResponse) int16 { return r.ErrorCode })
	_, errLeave := ask(g, &kmsg.LeaveGroupRequest{Version: 2, Group: group, MemberID: joined.MemberID},
		func(r *kmsg.LeaveGroupResponse) int16 { return r.ErrorCode })
	return errors.Join(errSync, errLeave, g.commit(group, g.topics[0], 0))
}

// commit commits an offset that expires at the next check, unless a member subscribes to its topic.
func (g *growthRun) commit(group string, t *topic, partition int32) error {
	_, err := ask(g, &kmsg.OffsetCommitRequest{
		Version: 4, Group: group, Generation: -1, RetentionTimeMillis: 1,
		Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: t.name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition, Offset: 1}},
		}},
	}, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return err
}

// awaitExpiry waits until a group has no offset for the first topic.
func (g *growthRun) awaitExpiry(group string) error {
	req := &kmsg.OffsetFetchRequest{Version: 5, Group: group, Topics: []kmsg.OffsetFetchRequestTopic{
		{Topic: g.topics[0].name, Partitions: []int32{0}},
	}}
	return g.retryEvery(g.ctx, time.Second, func() error {
		resp, err := ask(g, req, func(r *kmsg.OffsetFetchResponse) int16 { return r.ErrorCode })
		if err == nil && resp.Topics[0].Partitions[0].Offset >= 0 {
			return fmt.Errorf("the offset of %s has not expired", group)
		}
		return err
	})
}

const offsetTopicSize = 10 // partitions

func (g *growthRun) createOffsetTopics() error {
	for range g.size / offsetTopicSize {
		if err := g.addTopic(offsetTopicSize); err != nil {
			return err
		}
	}
	return g.awaitQuiet(g.ctx, 3*time.Second)
}

// offsets commits offsets for one group, has members subscribe to their topics, and waits for a check of
// their expiry.
func (g *growthRun) offsets() error {
	const group, members = "group", 10
	err := g.findCoordinator(groupCoordinator)
	var names []string
	for _, t := range g.topics[1:] {
		names = append(names, t.name)
		for p := int32(0); p < offsetTopicSize && err == nil; p++ {
			err = g.commit(group, t, p)
		}
	}
	err = errors.Join(err, g.commit(group, g.topics[0], 0))
	for i := 0; i < members && err == nil; i++ {
		_, err = ask(g, &kmsg.ConsumerGroupHeartbeatRequest{
			Group: group, RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: names,
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}, func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode })
	}
	if err != nil {
		return err
	}
	return g.awaitExpiry(group)
}

func (g *growthRun) initProducer(transactionalID *string) (*kmsg.InitProducerIDResponse, error) {
	return ask(g, &kmsg.InitProducerIDRequest{TransactionalID: transactionalID, TransactionTimeoutMillis: 60_000},
		func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
}

// produce writes one record of a producer to the first topic.
func (g *growthRun) produce(transactionalID *string, producer *kmsg.InitProducerIDResponse, sequence int) error {
	const transactional = 0x10
	batch := batches.New([][]byte{[]byte("value")})
	batch.ProducerID, batch.ProducerEpoch = producer.ProducerID, producer.ProducerEpoch
	batch.FirstSequence = int32(sequence)
	if transactionalID != nil {
		batch.Attributes = transactional
	}
	req := produceRequest(g.topics[0].name, batches.Seal(batch), 0)
	req.TransactionID = transactionalID
	_, err := ask(g, req, func(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return err
}

// producers lets each producer write one record. They arrive at a fixed rate, so that the larger run also
// lasts longer, and periodic work on all producers shows.
func (g *growthRun) producers() error {
	const burst, interval = 100, 300 * time.Millisecond
	began := time.Now()
	for i := range g.size {
		producer, err := g.initProducer(nil)
		if err == nil {
			err = g.produce(nil, producer, 0)
		}
		if err == nil && (i+1)%burst == 0 {
			clock.Sleep(g.ctx.Done(), time.Until(began.Add(time.Duration((i+1)/burst)*interval)))
			err = context.Cause(g.ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// aborts aborts transactions of one record each, and reads them all with read_committed.
func (g *growthRun) aborts() error {
	const id = "bench"
	if err := g.findCoordinator(transactionCoordinator); err != nil {
		return err
	}
	producer, err := g.initProducer(new(id))
	for i := 0; i < g.size && err == nil; i++ {
		_, errAdd := ask(g, &kmsg.AddPartitionsToTxnRequest{
			Version: 2, TransactionalID: id, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: g.topics[0].name, Partitions: []int32{0}}},
		}, func(r *kmsg.AddPartitionsToTxnResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
		errProduce := g.produce(new(id), producer, i)
		_, errEnd := ask(g, &kmsg.EndTxnRequest{
			Version: 2, TransactionalID: id, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch,
		}, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
		err = errors.Join(errAdd, errProduce, errEnd)
	}
	if err != nil {
		return err
	}
	return g.readCommitted(int64(2 * g.size))
}

// readCommitted reads the first topic, whose batches have one offset each, up to an offset.
func (g *growthRun) readCommitted(end int64) error {
	const maxBytes, lengthAt, overhead = 4096, 8, 12
	req := &kmsg.FetchRequest{
		Version: 4, ReplicaID: -1, MaxWaitMillis: 500, MinBytes: 1, MaxBytes: maxBytes, IsolationLevel: 1,
		Topics: []kmsg.FetchRequestTopic{{
			Topic: g.topics[0].name, Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: maxBytes}},
		}},
	}
	for at := &req.Topics[0].Partitions[0]; at.FetchOffset <= end; {
		resp, err := ask(g, req, func(r *kmsg.FetchResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
		if err != nil {
			return err
		}
		for rest := resp.Topics[0].Partitions[0].RecordBatches; len(rest) >= overhead; at.FetchOffset++ {
			size := overhead + int(binary.BigEndian.Uint32(rest[lengthAt:]))
			if size > len(rest) {
				break
			}
			rest = rest[size:]
		}
	}
	return nil
}
