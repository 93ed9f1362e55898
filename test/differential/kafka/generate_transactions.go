package main

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type transaction = kmsg.DescribeTransactionsResponseTransactionState

// producer is the identity with which a request speaks, and the transaction that it is meant for.
type producer struct {
	transactionalID string
	id              int64
	epoch           int16
	// bumps selects the request versions of KIP-890's second part, which add partitions implicitly and end
	// each transaction with a new epoch.
	bumps bool
	state transaction
}

// transactionalIDs are one id for a client of each transaction version.
func (e *episode) transactionalIDs() []string { return []string{e.prefix + "x1", e.prefix + "x2"} }

func (e *episode) transaction(id string) transaction {
	for _, t := range e.transactions {
		if t.TransactionalID == id && t.ErrorCode == 0 {
			return t
		}
	}
	return transaction{ProducerID: unknownProducer}
}

func (e *episode) transactionRequest() kmsg.Request {
	ids, which := e.transactionalIDs(), e.IntN(2)
	t := e.transaction(ids[which])
	p := producer{
		transactionalID: rarely(e, 2, ids[which], "", e.prefix+"absent"),
		id:              rarely(e, 3, t.ProducerID, unknownProducer, e.transaction(ids[1-which]).ProducerID),
		epoch:           rarely(e, 14, t.ProducerEpoch, t.ProducerEpoch-1, t.ProducerEpoch-1, t.ProducerEpoch+1, 0),
		bumps:           (which == 1) != e.percent(6),
		state:           t,
	}
	initialize, add, write, end := 2, 1, 4, 2
	switch {
	case t.State == "":
		initialize = 60
	case t.State == "Ongoing":
		end = 5
	case !p.bumps:
		add, write = 6, 1
	}
	if !p.bumps {
		add += 2
	}
	as := func(generate func(producer) kmsg.Request) func() kmsg.Request {
		return func() kmsg.Request { return generate(p) }
	}
	return e.choose(choice{initialize, as(e.initProducer)}, choice{add, as(e.addPartitions)},
		choice{add, as(e.addOffsets)}, choice{2 * write, as(e.produce)}, choice{write, as(e.txnOffsetCommit)},
		choice{end, as(e.endTxn)}, choice{1, as(e.listTransactions)})
}

// versionFor picks from the versions up to lastOld or from those after it, as the producer's client would.
func (e *episode) versionFor(p producer, oldest, lastOld, newest int16) int16 {
	if p.bumps {
		return e.version(lastOld+1, newest)
	}
	return e.version(oldest, lastOld)
}

func (e *episode) initProducer(p producer) kmsg.Request {
	req := &kmsg.InitProducerIDRequest{
		Version: e.version(0, 5), TransactionalID: rarely(e, 3, new(p.state.TransactionalID), nil, new("")),
		TransactionTimeoutMillis: rarely[int32](e, 8, longTimeout, longTimeout-1, longTimeout+1, 0),
		ProducerID:               -1, ProducerEpoch: -1,
	}
	if p.state.State == "" {
		req.TransactionalID = &p.transactionalID
		if p.transactionalID == e.prefix+"absent" {
			req.TransactionalID = nil
		}
	}
	if e.percent(50) && (p.state.State != "" || e.percent(20)) {
		req.ProducerID, req.ProducerEpoch = rarely(e, 3, p.id, -1), p.epoch
	}
	return req
}

func (e *episode) addPartitions(p producer) kmsg.Request {
	req := &kmsg.AddPartitionsToTxnRequest{
		Version: rarely(e, 25, e.version(0, 3), 4, 5), TransactionalID: p.transactionalID, ProducerID: p.id,
		ProducerEpoch: p.epoch,
	}
	batched := kmsg.AddPartitionsToTxnRequestTransaction{
		TransactionalID: p.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch, VerifyOnly: e.percent(50),
	}
	for _, name := range e.someTopics() {
		partitions := e.somePartitions()
		req.Topics = append(req.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: name, Partitions: partitions})
		batched.Topics = append(batched.Topics,
			kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: name, Partitions: partitions})
	}
	req.Transactions = append(req.Transactions, batched)
	return req
}

func (e *episode) addOffsets(p producer) kmsg.Request {
	return &kmsg.AddOffsetsToTxnRequest{
		Version: e.version(0, 4), TransactionalID: p.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch,
		Group: e.group.id,
	}
}

func (e *episode) endTxn(p producer) kmsg.Request {
	return &kmsg.EndTxnRequest{
		Version: e.versionFor(p, 0, 4, 5), TransactionalID: p.transactionalID, ProducerID: p.id,
		ProducerEpoch: p.epoch, Commit: e.percent(60),
	}
}

func (e *episode) txnOffsetCommit(p producer) kmsg.Request {
	m := e.committer()
	req := &kmsg.TxnOffsetCommitRequest{
		Version: e.versionFor(p, 0, 4, 6), TransactionalID: p.transactionalID, Group: e.group.id,
		ProducerID: p.id, ProducerEpoch: p.epoch, Generation: m.epoch, MemberID: m.id, InstanceID: m.instance,
	}
	for _, name := range e.someTopics() {
		t := kmsg.TxnOffsetCommitRequestTopic{Topic: name, TopicID: e.topicID(name)}
		for _, partition := range e.somePartitions() {
			t.Partitions = append(t.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{
				Partition: partition, Offset: int64(e.steps), LeaderEpoch: pick[int32](e, -1, 0),
				Metadata: e.offsetMetadata(),
			})
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

// produce usually writes the producer's next sequence to a partition of its transaction.
func (e *episode) produce(p producer) kmsg.Request {
	name, partition := e.topicName(), e.partition()
	added := slices.DeleteFunc(slices.Clone(p.state.Topics),
		func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
			return t.Topic == "__consumer_offsets"
		})
	if len(added) > 0 && (!p.bumps && e.percent(85) || e.percent(30)) {
		t := pick(e, added...)
		name, partition = t.Topic, pick(e, t.Partitions...)
	}
	e.sentLaterEpoch = e.sentLaterEpoch || p.epoch > p.state.ProducerEpoch
	next := e.nextSequence(p, name, partition)
	b := newBatch(p.id, p.epoch, rarely(e, 15, next, max(next-1, 0), max(next-2, 0), next+1, 0))
	req := &kmsg.ProduceRequest{
		Version: e.versionFor(p, 3, 11, 13), TransactionID: &p.transactionalID, Acks: -1, TimeoutMillis: requestTimeout,
	}
	switch e.IntN(25) {
	case 0:
		b, req.TransactionID = newBatch(-1, -1, -1), nil
	case 1: // An idempotent batch with a later epoch would make the partition refuse the next marker.
		b.ProducerEpoch, req.TransactionID = min(p.epoch, 0), nil
	default:
		b.Attributes = transactionalBatch
	}
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: name, TopicID: e.topicID(name),
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: encodeBatch(b)}},
	}}
	return req
}

func (e *episode) nextSequence(p producer, topic string, partition int32) int32 {
	for _, t := range e.producers {
		for _, part := range t.Partitions {
			for _, active := range part.ActiveProducers {
				if t.Topic == topic && part.Partition == partition &&
					active.ProducerID == p.id && active.ProducerEpoch == int32(p.epoch) {
					return active.LastSequence + 1
				}
			}
		}
	}
	return 0
}

func (e *episode) listTransactions(p producer) kmsg.Request {
	if e.percent(30) {
		return &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.transactionalID}}
	}
	return &kmsg.ListTransactionsRequest{
		Version: e.version(0, 2), ProducerIDFilters: subset(e, 70, p.id),
		StateFilters:           subset(e, 20, "Ongoing", "Empty", "CompleteCommit", "CompleteAbort", "Dead", "other"),
		DurationFilterMillis:   pick[int64](e, -1, -1, longTimeout),
		TransactionalIDPattern: pick(e, nil, new(""), new(e.prefix+"x1"), new(e.prefix+".*"), new("(")),
	}
}
