package broker

import (
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// txnAPIs returns FindCoordinator and the APIs of transactions.
func (b *Broker) txnAPIs() (apis []wire.API) {
	if b.cfg.Groups != nil || b.cfg.Transactions != nil {
		apis = append(apis, wire.API{
			Key: 10, Min: 0, Max: 6, Serve: b.serveFindCoordinator,
			Access: needs{Group: acl.Describe, Txn: acl.Describe, Cluster: acl.ClusterAction},
		})
	}
	if b.cfg.Transactions == nil || b.cfg.Groups == nil {
		return apis
	}
	return append(apis,
		wire.API{
			Key: 24, Min: 0, Max: 5, Serve: b.serveAddPartitionsToTxn,
			Access: needs{Txn: acl.Write, Topic: acl.Write, Cluster: acl.ClusterAction},
		},
		wire.API{
			Key: 25, Min: 0, Max: 4, Serve: b.serveAddOffsetsToTxn,
			Access: needs{Txn: acl.Write, Group: acl.Read},
		},
		wire.API{Key: 26, Min: 0, Max: 5, Serve: b.serveEndTxn, Access: needs{Txn: acl.Write}},
		wire.API{
			Key: 27, Min: 1, Max: 2, Serve: b.serveWriteTxnMarkers,
			Access: needs{Cluster: acl.ClusterAction},
		},
		wire.API{
			Key: 28, Min: 0, Max: 6, Serve: b.serveTxnOffsetCommit,
			Access: needs{Txn: acl.Write, Group: acl.Read, Topic: acl.Read},
		},
		wire.API{
			Key: 65, Min: 0, Max: 0, Serve: b.serveDescribeTransactions,
			Access: needs{Txn: acl.Describe, Topic: acl.Describe},
		},
		wire.API{Key: 66, Min: 0, Max: 2, Serve: b.serveListTransactions, Access: needs{Txn: acl.Describe}},
	)
}

// submitToTxn passes a request to this broker's coordinator of a transactional id. T is the type of in's
// reply.
func submitToTxn[T txn.Output](b *Broker, id string, in txn.Input, reply func(T)) {
	n := partitionCount(b.Image(), transactionsTopic)
	if n == 0 {
		reply(in.Reject(kerr.NotCoordinator).(T))
		return
	}
	b.cfg.Transactions.Submit(record.Coordinator(id, n), in, func(out txn.Output) { reply(out.(T)) })
}

// NewProducerID implements coordinator.Outbox.
func (b *Broker) NewProducerID(done func(int64, kerr.Code)) {
	b.producerIDs.Allocate(func(producer int64, code kerr.Code) {
		if code == kerr.None {
			b.metrics.ProducerIDs.Inc()
		}
		done(producer, code)
	})
}

// downgradeFenced replaces PRODUCER_FENCED with INVALID_PRODUCER_EPOCH if the request's version is too old
// for it.
func downgradeFenced(code kerr.Code, old bool) kerr.Code {
	if code == kerr.ProducerFenced && old {
		return kerr.InvalidProducerEpoch
	}
	return code
}

// unknownPartitions returns those partitions of topics that do not exist.
func (b *Broker) unknownPartitions(topics []record.TxnTopic) (unknown []record.TxnTopic) {
	img := b.Image()
	for _, t := range topics {
		w := lookupTopic(img, false, t.Topic, noID)
		u := record.TxnTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			if w.checkPartition(p) != kerr.None {
				u.Partitions = append(u.Partitions, p)
			}
		}
		if u.Partitions != nil {
			unknown = append(unknown, u)
		}
	}
	return unknown
}

// partitionSet returns a function that reports in constant time whether a partition is in topics. A request
// may name very many.
func partitionSet(topics []record.TxnTopic) func(topic string, partition int32) bool {
	if len(topics) == 0 {
		return func(string, int32) bool { return false }
	}
	set := map[string]map[int32]struct{}{}
	for _, t := range topics {
		if set[t.Topic] == nil {
			set[t.Topic] = make(map[int32]struct{}, len(t.Partitions))
		}
		for _, p := range t.Partitions {
			set[t.Topic][p] = struct{}{}
		}
	}
	return func(topic string, partition int32) bool {
		_, ok := set[topic][partition]
		return ok
	}
}
