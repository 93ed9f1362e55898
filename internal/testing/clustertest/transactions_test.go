package clustertest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// txnProducer runs transactions step by step, by the rules of transaction.version 1 or 2. Each writes a
// record to t-0 and an offset for the group g.
type txnProducer struct {
	t        *testing.T
	c        *Cluster
	v2       bool
	id       int64
	epoch    int16
	sequence int32
}

func newTxnProducer(t *testing.T, c *Cluster, v2 bool) *txnProducer {
	resp := askLeader(c, txnStateTopic, &kmsg.InitProducerIDRequest{
		TransactionalID: new("x"), TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1,
	}, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
	return &txnProducer{t: t, c: c, v2: v2, id: resp.ProducerID, epoch: resp.ProducerEpoch}
}

// version picks the first version of an API under transaction.version 2, or the one before.
func (p *txnProducer) version(v2 int16) int16 {
	if p.v2 {
		return v2
	}
	return v2 - 1
}

func (p *txnProducer) produceRequest(value int64) *kmsg.ProduceRequest {
	h := batch.MetaWithoutProducer(0, 0, time.Now().UnixMilli())
	h.ProducerID, h.ProducerEpoch, h.BaseSequence, h.Transactional = p.id, p.epoch, p.sequence, true
	records, err := batch.Build(nil, h, []batch.Record{{Value: fmt.Append(nil, value)}})
	if err != nil {
		p.t.Fatal(err)
	}
	return &kmsg.ProduceRequest{
		Version: p.version(12), TransactionID: new("x"), Acks: -1, TimeoutMillis: 10_000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}},
	}
}

func (p *txnProducer) write(value int64) {
	if !p.v2 {
		askLeader(p.c, txnStateTopic, &kmsg.AddPartitionsToTxnRequest{
			Version: 3, TransactionalID: "x", ProducerID: p.id, ProducerEpoch: p.epoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0}}},
		}, func(r *kmsg.AddPartitionsToTxnResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
		askLeader(p.c, txnStateTopic, &kmsg.AddOffsetsToTxnRequest{
			TransactionalID: "x", ProducerID: p.id, ProducerEpoch: p.epoch, Group: "g",
		}, func(r *kmsg.AddOffsetsToTxnResponse) int16 { return r.ErrorCode })
	}
	askLeader(p.c, "t", p.produceRequest(value),
		func(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	p.sequence++
	askLeader(p.c, offsetsTopic, &kmsg.TxnOffsetCommitRequest{
		Version: p.version(5), TransactionalID: "x", Group: "g", ProducerID: p.id, ProducerEpoch: p.epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: value}}},
		},
	}, func(r *kmsg.TxnOffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
}

func (p *txnProducer) endRequest(commit bool) *kmsg.EndTxnRequest {
	return &kmsg.EndTxnRequest{
		Version: p.version(5), TransactionalID: "x", ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit,
	}
}

func (p *txnProducer) end(commit bool) {
	resp := askLeader(p.c, txnStateTopic, p.endRequest(commit), func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
	if p.v2 {
		p.epoch, p.sequence = resp.ProducerEpoch, 0
	}
}

// wantOutcome waits until exactly these values are visible, and checks that the last is the group's offset.
func (p *txnProducer) wantOutcome(values ...int64) {
	p.t.Helper()
	p.c.Eventually(func(context.Context) error {
		if got := p.c.Consume("t", 0); fmt.Sprint(got) != fmt.Sprint(values) {
			return fmt.Errorf("read %v, want %v", got, values)
		}
		return nil
	})
	wantCommitted(p.t, p.c, values[len(values)-1])
}

func TestTransactionsSurviveEachLeader(t *testing.T) {
	t.Parallel()
	for _, v2 := range []bool{false, true} {
		for _, victim := range []string{txnStateTopic, offsetsTopic, "t"} {
			t.Run(fmt.Sprintf("v2=%v/%s", v2, victim), func(t *testing.T) {
				Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
					placeCoordinators(c)
					p := newTxnProducer(t, c, v2)
					p.write(1)
					n := c.Leader(victim, 0)
					c.PowerOff(LoseUnsynced, n) // while the transaction is open
					p.end(true)
					p.wantOutcome(1)

					n.Start()
					for _, topic := range []string{txnStateTopic, offsetsTopic, "t"} {
						c.AwaitConverged(topic, 0)
					}
					p.write(2)
					n = c.Leader(victim, 0)
					p.end(false)
					c.PowerOff(LoseUnsynced, n) // while the markers are under way
					p.wantOutcome(1)
					p.write(3)
					p.end(true)
					p.wantOutcome(1, 3)
				})
			})
		}
	}
}

func wantOutcome(t *testing.T, got, want kerr.Code) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}
