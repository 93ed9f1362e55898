package broker

import (
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/txnclient"
)

// verification asks a transaction's coordinator about partitions that something is to be appended to
// (KIP-890): whether they are part of it or, since transaction.version 2, to make them part of it.
type verification struct {
	id       string
	producer int64
	epoch    int16
	add      bool
	parts    []unverified
}

// unverified is one of its partitions, with the guard that becomes good.
type unverified struct {
	p     *Partition
	guard replica.Guard
}

// verify asks, and calls done once with a code for each partition, on any goroutine. Partitions that failed
// have no guard any more.
func (b *Broker) verify(v *verification, done func([]kerr.Code)) {
	in := &txn.Add{ID: v.id, ProducerID: v.producer, Epoch: v.epoch, VerifyOnly: !v.add}
	if v.add {
		in.Client = 2
	}
	for _, u := range v.parts {
		in.Topics = append(in.Topics, record.TxnTopic{Topic: u.p.Topic(), Partitions: []int32{u.p.Number()}})
	}
	b.txns.Verify(in, func(codes txnclient.Codes) {
		out := make([]kerr.Code, len(v.parts))
		for i, u := range v.parts {
			if out[i] = codes(u.p.Topic(), u.p.Number()); out[i] != kerr.None {
				u.p.CancelVerification(v.producer, u.guard)
			}
		}
		done(out)
	})
}
