package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// activeProducer is a producer's state in one partition.
type activeProducer = kmsg.DescribeProducersResponseTopicPartitionActiveProducer

// openTxn is a transaction that is open in a partition, and so holds back the partition's last stable offset.
type openTxn struct {
	topic     string
	partition int32
	activeProducer
}

// fetchProducers asks the partitions' leaders, or the broker of --broker-id, for the active producers, and
// calls visit for every partition.
func (t *txnRun) fetchProducers(
	ctx context.Context, parts kclient.TopicPartitions, visit func(string, int32, []activeProducer),
) error {
	req := kmsg.NewPtrDescribeProducersRequest()
	for _, topic := range parts.Topics() {
		req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: topic, Partitions: parts[topic]})
	}
	handle := func(resp *kmsg.DescribeProducersResponse) error {
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				if err := java.ErrorFor(p.ErrorCode, p.ErrorMessage); err != nil {
					return err
				}
				visit(topic.Topic, p.Partition, p.ActiveProducers)
			}
		}
		return nil
	}
	if t.Has("broker-id") {
		id, err := t.Int("broker-id", -1)
		if err != nil {
			return err
		}
		resp, err := req.RequestWith(ctx, kclient.Broker{Client: t.client, ID: int32(id)})
		if err != nil {
			return err
		}
		return handle(resp)
	}
	for _, s := range kclient.SendToLeadersOrCoordinators(ctx, t.client, req) {
		if s.Err != nil {
			return s.Err
		}
		if err := handle(s.Resp.(*kmsg.DescribeProducersResponse)); err != nil {
			return err
		}
	}
	return nil
}

// topicAndPartition returns the values of --topic and --partition.
func (t *txnRun) topicAndPartition() (string, int32, error) {
	n, err := t.Int("partition", 0)
	return t.ValueOr("topic", ""), int32(n), err
}

func (t *txnRun) describeProducers(ctx context.Context) error {
	topic, n, err := t.topicAndPartition()
	if err != nil {
		return err
	}
	rows := [][]any{{
		"ProducerId", "ProducerEpoch", "LatestCoordinatorEpoch", "LastSequence", "LastTimestamp",
		"CurrentTransactionStartOffset",
	}}
	parts := kclient.TopicPartitions{topic: {n}}
	err = t.fetchProducers(ctx, parts, func(_ string, _ int32, all []activeProducer) {
		for _, p := range all {
			start := any(none{})
			if p.CurrentTxnStartOffset >= 0 {
				start = p.CurrentTxnStartOffset
			}
			rows = append(rows, []any{
				p.ProducerID, p.ProducerEpoch, p.CoordinatorEpoch, p.LastSequence,
				p.LastTimestamp, start,
			})
		}
	})
	if err != nil {
		source := "leader"
		if t.Has("broker-id") {
			source = "broker " + t.ValueOr("broker-id", "")
		}
		return txnFailure(err, "describe producers for partition %s-%d on %s", topic, n, source)
	}
	printTable(t.Env, rows)
	return nil
}

// findHanging prints the transactions that are open in a partition but unknown to their coordinator, which
// will therefore never end them.
func (t *txnRun) findHanging(ctx context.Context) error {
	switch {
	case !t.Has("topic") && !t.Has("broker-id"):
		return errors.New("The `find-hanging` command requires either --topic or --broker-id to limit the scope of the search")
	case t.Has("partition") && !t.Has("topic"):
		return errors.New("The --partition argument requires --topic to be provided")
	}
	minutes, err := t.Int("max-transaction-timeout", 15)
	if err != nil {
		return err
	}
	parts, err := t.partitionsToSearch(ctx)
	if err != nil {
		return err
	}
	open, err := t.findIdleTransactions(ctx, parts, time.Duration(minutes)*time.Minute)
	if err == nil {
		open, err = t.dropCoordinatedTransactions(ctx, open)
	}
	if err != nil {
		return err
	}
	rows := [][]any{{
		"Topic", "Partition", "ProducerId", "ProducerEpoch", "CoordinatorEpoch", "StartOffset", "LastTimestamp",
		"Duration(min)",
	}}
	for _, x := range open {
		rows = append(rows, []any{
			x.topic, x.partition, x.ProducerID, x.ProducerEpoch, x.CoordinatorEpoch,
			x.CurrentTxnStartOffset, x.LastTimestamp,
			int64(time.Since(time.UnixMilli(x.LastTimestamp)) / time.Minute),
		})
	}
	printTable(t.Env, rows)
	return nil
}

// partitionsToSearch returns the partitions that --topic, --partition and --broker-id select.
func (t *txnRun) partitionsToSearch(ctx context.Context) (kclient.TopicPartitions, error) {
	if t.Has("partition") {
		topic, n, err := t.topicAndPartition()
		return kclient.TopicPartitions{topic: {n}}, err
	}
	names, err := []string{t.ValueOr("topic", "")}, error(nil)
	if !t.Has("topic") {
		if names, err = listTopicNames(ctx, t.client); err != nil {
			return nil, txnFailure(err, "list topics")
		}
	}
	parts := kclient.TopicPartitions{}
	if len(names) == 0 {
		return parts, nil
	}
	views, err := describeTopics(ctx, t.client, names, 2000)
	if err != nil {
		return nil, txnFailure(err, "describe %d topics", len(names))
	}
	broker, err := t.Int("broker-id", -1)
	if err != nil {
		return nil, err
	}
	for _, v := range views {
		for _, p := range v.partitions {
			if broker < 0 || slices.Contains(p.replicas, int32(broker)) {
				parts[v.name] = append(parts[v.name], p.number)
			}
		}
	}
	return parts, nil
}

// findIdleTransactions returns the open transactions that have had no write for longer than limit.
func (t *txnRun) findIdleTransactions(
	ctx context.Context, parts kclient.TopicPartitions, limit time.Duration,
) (open []openTxn, err error) {
	if len(parts) == 0 {
		return nil, nil
	}
	n := 0
	for _, p := range parts {
		n += len(p)
	}
	err = t.fetchProducers(ctx, parts, func(topic string, partition int32, all []activeProducer) {
		for _, p := range all {
			if p.CurrentTxnStartOffset >= 0 && time.Since(time.UnixMilli(p.LastTimestamp)) > limit {
				open = append(open, openTxn{topic, partition, p})
			}
		}
	})
	if err != nil {
		broker := "Optional.empty"
		if t.Has("broker-id") {
			broker = "Optional[" + t.ValueOr("broker-id", "") + "]"
		}
		return nil, txnFailure(err, "describe producers for %d partitions on broker %s", n, broker)
	}
	return open, nil
}

// dropCoordinatedTransactions removes from open the transactions whose coordinator lists the partition as
// part of the transaction. Those are not hanging, because the coordinator will end them.
func (t *txnRun) dropCoordinatedTransactions(ctx context.Context, open []openTxn) ([]openTxn, error) {
	if len(open) == 0 {
		return nil, nil
	}
	req := kmsg.NewPtrListTransactionsRequest()
	for _, x := range open {
		if !slices.Contains(req.ProducerIDFilters, x.ProducerID) {
			req.ProducerIDFilters = append(req.ProducerIDFilters, x.ProducerID)
		}
	}
	var ids []string
	err := t.listTransactions(ctx, req, func(_ int32, x *txnListing) {
		ids = append(ids, x.TransactionalID)
	})
	if err != nil {
		return nil, txnFailure(err, "list transactions for %d producers", len(req.ProducerIDFilters))
	}
	if len(ids) == 0 {
		return open, nil
	}
	err = t.describeTransactions(ctx, ids, func(_ int32, x *txnState) error {
		if x.ErrorCode != 0 && x.ErrorCode != kerr.TransactionalIDNotFound.Code {
			return java.ErrorFor(x.ErrorCode, nil)
		}
		open = slices.DeleteFunc(open, func(o openTxn) bool {
			return o.ProducerID == x.ProducerID && includesPartition(x, &o)
		})
		return nil
	})
	if err != nil {
		return nil, txnFailure(err, "describe %d transactions", len(ids))
	}
	return open, nil
}

func includesPartition(x *txnState, o *openTxn) bool {
	includes := func(topic kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
		return topic.Topic == o.topic && slices.Contains(topic.Partitions, o.partition)
	}
	return slices.ContainsFunc(x.Topics, includes)
}

// abort writes the abort marker for a hanging transaction.
func (t *txnRun) abort(ctx context.Context) error {
	topic, n, err := t.topicAndPartition()
	if err != nil {
		return err
	}
	m := kmsg.NewWriteTxnMarkersRequestMarker()
	if t.Has("start-offset") {
		err = t.fillMarkerFromStartOffset(ctx, topic, n, &m)
	} else {
		err = t.fillMarkerFromOptions(&m)
	}
	if err != nil {
		return err
	}
	m.Topics = []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: []int32{n}}}
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	req.Markers = append(req.Markers, m)
	resp, err := req.RequestWith(ctx, t.client)
	if err == nil && len(resp.Markers) == 1 && len(resp.Markers[0].Topics) == 1 {
		err = java.ErrorFor(resp.Markers[0].Topics[0].Partitions[0].ErrorCode, nil)
	}
	if err != nil {
		return txnFailure(err, "abort transaction AbortTransactionSpec(topicPartition=%s-%d, producerId=%d, producerEpoch=%d, coordinatorEpoch=%d)", topic, n, m.ProducerID, m.ProducerEpoch, m.CoordinatorEpoch)
	}
	return nil
}

// fillMarkerFromStartOffset fills in m from the producer whose open transaction begins at --start-offset.
func (t *txnRun) fillMarkerFromStartOffset(
	ctx context.Context, topic string, n int32, m *kmsg.WriteTxnMarkersRequestMarker,
) error {
	start, err := t.Int64("start-offset", 0)
	if err != nil {
		return err
	}
	found := false
	parts := kclient.TopicPartitions{topic: {n}}
	err = t.fetchProducers(ctx, parts, func(_ string, _ int32, all []activeProducer) {
		for _, p := range all {
			if p.CurrentTxnStartOffset == start && start >= 0 {
				found = true
				m.ProducerID, m.ProducerEpoch = p.ProducerID, int16(p.ProducerEpoch)
				// The coordinator epoch is -1 until the producer's first marker has been written.
				m.CoordinatorEpoch = max(p.CoordinatorEpoch, 0)
			}
		}
	})
	switch {
	case err != nil:
		return txnFailure(err, "validate producer state for partition %s-%d", topic, n)
	case !found:
		return fmt.Errorf("Could not find any open transactions starting at offset %d on partition %s-%d", start,
			topic, n)
	}
	return nil
}

// fillMarkerFromOptions fills in m from the command line, for brokers that do not support DescribeProducers.
func (t *txnRun) fillMarkerFromOptions(m *kmsg.WriteTxnMarkersRequestMarker) error {
	if !t.Has("producer-id") {
		return errors.New("The transaction to abort must be identified either with --start-offset (for brokers on 3.0 or above) or with --producer-id, --producer-epoch, and --coordinator-epoch (for older brokers)")
	}
	for _, name := range []string{"producer-epoch", "coordinator-epoch"} {
		if !t.Has(name) {
			return fmt.Errorf("Missing required argument --%s", name)
		}
	}
	id, err1 := t.Int64("producer-id", 0)
	epoch, err2 := t.Int("producer-epoch", 0)
	coordinator, err3 := t.Int("coordinator-epoch", 0)
	m.ProducerID, m.ProducerEpoch, m.CoordinatorEpoch = id, int16(epoch), int32(coordinator)
	return cmp.Or(err1, err2, err3)
}
