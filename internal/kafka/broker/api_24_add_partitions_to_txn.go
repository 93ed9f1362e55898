package broker

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/coordinator/txnclient"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// batchedAddsSince is the first version that only brokers send, and that holds several transactions.
const batchedAddsSince = 4

func (b *Broker) serveAddPartitionsToTxn(r *wire.Request, req *kmsg.AddPartitionsToTxnRequest) {
	client := b.permissions(r)
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	if r.Version >= batchedAddsSince {
		resp.ErrorCode = int16(client.AuthorizeClusterForAPI())
		if resp.ErrorCode != 0 {
			r.Reply(resp)
			return
		}
		b.addPartitionsBatched(req, resp, func() { r.Reply(resp) })
		return
	}
	in := &txn.AddPartitions{ID: req.TransactionalID, ProducerID: req.ProducerID, Epoch: req.ProducerEpoch}
	for _, t := range req.Topics {
		in.Topics = append(in.Topics, record.TxnTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	b.addClientPartitions(client, in, func(codes txnclient.Codes) {
		for _, t := range req.Topics {
			x := kmsg.NewAddPartitionsToTxnResponseTopic()
			x.Topic = t.Topic
			for _, p := range t.Partitions {
				code := downgradeFenced(codes(t.Topic, p), r.Version < 2)
				x.Partitions = append(x.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{
					Partition: p, ErrorCode: int16(code),
				})
			}
			resp.Topics = append(resp.Topics, x)
		}
		r.Reply(resp)
	})
}

// addPartitionsBatched serves the versions that brokers send. It calls done once resp has the results of all
// transactions.
func (b *Broker) addPartitionsBatched(
	req *kmsg.AddPartitionsToTxnRequest, resp *kmsg.AddPartitionsToTxnResponse, done func(),
) {
	resp.Transactions = make([]kmsg.AddPartitionsToTxnResponseTransaction, len(req.Transactions))
	oneDone := serving.Countdown(len(req.Transactions), done)
	for i := range req.Transactions {
		t, out := &req.Transactions[i], &resp.Transactions[i]
		out.TransactionalID = t.TransactionalID
		in := &txn.AddPartitions{
			ID: t.TransactionalID, ProducerID: t.ProducerID, Epoch: t.ProducerEpoch, VerifyOnly: t.VerifyOnly,
			ClientVersion: 2, // KIP-890's transaction version
		}
		for _, topic := range t.Topics {
			in.Topics = append(in.Topics, record.TxnTopic{Topic: topic.Topic, Partitions: topic.Partitions})
		}
		b.addPartitionsToTxn(in, func(codes txnclient.Codes) {
			for _, topic := range t.Topics {
				x := kmsg.NewAddPartitionsToTxnResponseTransactionTopic()
				x.Topic = topic.Topic
				for _, p := range topic.Partitions {
					y := kmsg.NewAddPartitionsToTxnResponseTransactionTopicPartition()
					y.Partition, y.ErrorCode = p, int16(codes(topic.Topic, p))
					x.Partitions = append(x.Partitions, y)
				}
				out.Topics = append(out.Topics, x)
			}
			oneDone()
		})
	}
}

// addPartitionsToTxn adds all of in's partitions to the transaction or, if one of them does not exist, none.
// reply gets a function that returns the error code of each partition.
func (b *Broker) addPartitionsToTxn(in *txn.AddPartitions, reply func(txnclient.Codes)) {
	if codes := b.refusePartitions(in.Topics, nil); codes != nil {
		reply(codes)
		return
	}
	if in.ID == "" {
		reply(func(string, int32) kerr.Code { return kerr.InvalidRequest })
		return
	}
	submitToTxn(b, in.ID, in, func(out *txn.AddPartitionsReply) {
		missing := map[ident.TopicPartition]bool{}
		for _, t := range out.Missing {
			for _, n := range t.Partitions {
				missing[ident.TopicPartition{Topic: t.Topic, Partition: n}] = true
			}
		}
		reply(func(topic string, partition int32) kerr.Code {
			if out.Code == kerr.None && missing[ident.TopicPartition{Topic: topic, Partition: partition}] {
				return kerr.TransactionAbortable
			}
			return out.Code
		})
	})
}

// addClientPartitions is addPartitionsToTxn for a producer, which must be allowed to write to every topic.
func (b *Broker) addClientPartitions(
	client authorizer.Session, in *txn.AddPartitions,
	reply func(codes txnclient.Codes),
) {
	if code := client.AuthorizeForAPI(acl.TransactionalID, in.ID); code != kerr.None {
		reply(func(string, int32) kerr.Code { return code })
		return
	}
	denied := map[string]kerr.Code{}
	for _, t := range in.Topics {
		if meta.IsInternalTopic(t.Topic) || client.AuthorizeForAPI(acl.Topic, t.Topic) != kerr.None {
			denied[t.Topic] = kerr.TopicAuthorizationFailed
		}
	}
	if len(denied) > 0 {
		reply(b.refusePartitions(in.Topics, denied))
		return
	}
	b.addPartitionsToTxn(in, reply)
}

// refusePartitions returns nil if no topic is denied and all partitions exist. Otherwise none may be added,
// and those without an error of their own get OPERATION_NOT_ATTEMPTED.
func (b *Broker) refusePartitions(topics []record.TxnTopic, denied map[string]kerr.Code) txnclient.Codes {
	img := b.Image()
	codes := func(topic string, n int32) kerr.Code {
		unknown := serving.LookupTopic(img, false, topic, noTopicID).CheckPartition(n)
		return cmp.Or(denied[topic], unknown, kerr.OperationNotAttempted)
	}
	for _, t := range topics {
		isRefused := func(n int32) bool { return codes(t.Topic, n) != kerr.OperationNotAttempted }
		if denied[t.Topic] != kerr.None || slices.ContainsFunc(t.Partitions, isRefused) {
			return codes
		}
	}
	return nil
}
