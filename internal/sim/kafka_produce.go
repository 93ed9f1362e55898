package sim

import (
	"cmp"
	"encoding/binary"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// serveProduce is Produce with acks=all. A transaction's first batch adds the partition to it (KIP-890).
func (r *kafkaReplica) serveProduce(w *clientWrite, reply replyFunc) {
	if w.txn == nil {
		r.appendWrite(w, 0, reply)
		return
	}
	guard, needed := r.log.producers.Verify(w.ProducerID, w.ProducerEpoch, true, r.k.now.UnixMilli())
	if !needed || r.k.Canary == SkipVerification && r.index == 0 {
		r.appendWrite(w, guard, reply)
		return
	}
	r.callCoordinator(&txn.Add{
		ID: w.txn.id, ProducerID: w.ProducerID, Epoch: w.ProducerEpoch, Client: transactionVersion,
		Topics: []record.TxnTopic{{Topic: kafkaTopic, Partitions: []int32{r.index}}},
	}, func(out txn.Output) {
		if code := out.(*txn.Added).Code; code != kerr.None {
			r.log.producers.Unverified(w.ProducerID, guard)
			reply(code)
			return
		}
		r.appendWrite(w, guard, reply)
	})
}

func (r *kafkaReplica) appendWrite(w *clientWrite, guard replica.Guard, reply replyFunc) {
	b := buildBatch(w.Meta, batch.Record{})
	verdict := r.log.producers.Check(b, guard)
	if code := cmp.Or(r.writable(), verdict.Code); code != kerr.None {
		reply(code)
		return
	}
	offset := verdict.Base
	if !verdict.Duplicate {
		offset = r.log.end()
		r.append(&replicaEntry{batch: b, write: w})
	}
	r.awaitCommit(offset+1, func(code kerr.Code) {
		if code == kerr.None {
			r.k.checkAck(w, offset)
		}
		reply(code)
	})
}

// serveMarker is WriteTxnMarkers for one partition.
func (r *kafkaReplica) serveMarker(m txn.Markers, coordinatorEpoch int32, reply replyFunc) {
	fenced := r.log.producers.CheckMarker(m.ProducerID, m.ProducerEpoch, coordinatorEpoch, int8(m.Client))
	if code := cmp.Or(r.writable(), fenced); code != kerr.None {
		reply(code)
		return
	}
	// Key and value each start with a version of two bytes.
	key, value := []byte{0, 0, 0, 0}, binary.BigEndian.AppendUint32([]byte{0, 0}, uint32(coordinatorEpoch))
	if m.Commit {
		key[3] = 1
	}
	r.append(&replicaEntry{batch: buildBatch(batch.Meta{
		ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, BaseSequence: -1, Transactional: true,
		Control: true,
	}, batch.Record{Key: key, Value: value})})
	r.awaitCommit(r.log.end(), reply)
}
