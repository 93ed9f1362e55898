package txnclient

import (
	"cmp"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/coordinator/interbroker"
	"github.com/kalda/kalda/internal/peer"
)

// firstVerifyPause is the first pause between retries while a producer's previous transaction completes. That
// transaction's markers usually take about this long. The pause doubles up to Config.RetryBackoff.
const firstVerifyPause = time.Millisecond

// Verify asks a transaction's coordinator whether partitions belong to it or, unless in.VerifyOnly is set, to
// add them. in names at least one partition. done is called once, on any goroutine, with the codes that a
// Produce response should carry.
func (c *Client) Verify(in *txn.AddPartitions, done func(Codes)) {
	c.verify(in, time.Now().Add(c.cfg.RetryTimeout), 1, done)
}

func (c *Client) verify(in *txn.AddPartitions, deadline time.Time, attempt int, done func(Codes)) {
	onResult := func(codes Codes) {
		first := codes(in.Topics[0].Topic, in.Topics[0].Partitions[0])
		if first == kerr.ConcurrentTransactions && !in.VerifyOnly && time.Now().Before(deadline) {
			backoff := clock.Backoff{First: firstVerifyPause, Max: c.cfg.RetryBackoff}
			time.AfterFunc(backoff.Pause(attempt), func() { c.verify(in, deadline, attempt+1, done) })
			return
		}
		done(func(topic string, n int32) kerr.Code { return produceCode(codes(topic, n)) })
	}
	switch p := statePartition(c.cfg.Image(), in.ID); {
	case p == nil || p.Leader == c.cfg.Self || p.Leader == meta.NoNode:
		c.cfg.AddLocal(in, onResult) // answers NOT_COORDINATOR if there is none
	default:
		c.verifications.Add(p.Leader, verifyItem{in, onResult})
	}
}

// produceCode translates the coordinator's code. Every producer retries NOT_ENOUGH_REPLICAS, and does so
// without looking for another leader.
func produceCode(code kerr.Code) kerr.Code {
	switch code {
	case kerr.ConcurrentTransactions, kerr.NetworkException, kerr.CoordinatorLoadInProgress,
		kerr.CoordinatorNotAvailable, kerr.NotCoordinator,
		kerr.UnknownTopicOrPartition, kerr.OperationNotAttempted: // the coordinator's metadata lags
		return kerr.NotEnoughReplicas
	case kerr.ProducerFenced:
		return kerr.InvalidProducerEpoch
	case kerr.ClusterAuthorizationFailed: // about this broker, not the producer
		return kerr.InvalidTxnState
	}
	return code
}

type verifyItem struct {
	add  *txn.AddPartitions
	done func(Codes)
}

// sendVerifications puts each transactional id into a request once, because the response is keyed by it.
func sendVerifications(call interbroker.Call, items []verifyItem) (deferred []verifyItem) {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	byID := map[string]results{}
	var sent []verifyItem
	for _, item := range items {
		if byID[item.add.ID] != nil {
			deferred = append(deferred, item)
			continue
		}
		byID[item.add.ID], sent = results{}, append(sent, item)
		req.Transactions = append(req.Transactions, item.encode())
	}
	failure := kerr.NetworkException
	answer, err := call(req)
	if errors.Is(err, peer.ErrUnsupportedVersion) {
		// A coordinator older than Kafka 3.6 cannot verify. Apache's leaders skip the check then, too.
		for _, item := range sent {
			item.done(item.unverified)
		}
		return deferred
	}
	if err == nil {
		resp := answer.(*kmsg.AddPartitionsToTxnResponse)
		// Any other error for the whole request may be due to another producer, so it stays retriable.
		if code := kerr.Code(resp.ErrorCode); code == kerr.None || code == kerr.ClusterAuthorizationFailed {
			failure = code
		}
		for _, t := range resp.Transactions {
			if r := byID[t.TransactionalID]; r != nil {
				r.readVerifications(t.Topics)
			}
		}
	}
	for _, item := range sent {
		r := byID[item.add.ID]
		item.done(func(topic string, n int32) kerr.Code { return cmp.Or(failure, r.code(topic, n)) })
	}
	return deferred
}

func (item verifyItem) unverified(string, int32) kerr.Code {
	if item.add.VerifyOnly {
		return kerr.None
	}
	return kerr.UnsupportedVersion
}

func (item verifyItem) encode() kmsg.AddPartitionsToTxnRequestTransaction {
	in := item.add
	out := kmsg.AddPartitionsToTxnRequestTransaction{
		TransactionalID: in.ID, ProducerID: in.ProducerID, ProducerEpoch: in.Epoch, VerifyOnly: in.VerifyOnly,
	}
	for _, t := range groupByTopic(in.Topics) {
		out.Topics = append(out.Topics,
			kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	return out
}

func (r results) readVerifications(topics []kmsg.AddPartitionsToTxnResponseTransactionTopic) {
	for _, t := range topics {
		for _, p := range t.Partitions {
			r[ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = kerr.Code(p.ErrorCode)
		}
	}
}
