package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/test/cluster/history"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// minLedgerRecords is the least that a ledger must have written to show anything.
const minLedgerRecords = 100

// Ledger is a light load for any cluster, which needs no Java. It writes rounds of numbered records with
// acks=all, one record to each partition of a topic. No write may fail and nobody else may write meanwhile,
// so the offset of each record is known beforehand.
type Ledger struct {
	node       *launch.Kafka
	client     *kgo.Client
	topic      string
	recordSize int
	starts     []int64 // the first offset of each partition

	written  []history.Record // each at the position that it must get
	failures kgo.FirstErrPromise
	stop     func()
}

// NewLedger returns a ledger that begins at the topic's present end, and ends with the test at the latest.
func NewLedger(t testing.TB, node *launch.Kafka, topic string, recordSize int, options ...kgo.Opt) *Ledger {
	client, err := node.NewClient(append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	suite.Must(t, err)
	l := &Ledger{node: node, client: client, topic: topic, recordSize: recordSize, stop: func() {}}
	t.Cleanup(func() {
		client.Close() // It ends a write that waits for room in the buffer.
		l.stop()
	})
	suite.Must(t, node.Await(l.findStarts))
	return l
}

func (l *Ledger) findStarts() error {
	return l.node.WithClient(func(ctx context.Context, client *kgo.Client) error {
		ends, err := kadm.NewClient(client).ListEndOffsets(ctx, l.topic)
		if err := errors.Join(err, ends.Error()); err != nil {
			return err
		}
		l.starts = make([]int64, len(ends[l.topic]))
		ends.Each(func(end kadm.ListedOffset) { l.starts[end.Partition] = end.Offset })
		return nil
	})
}

// Fill writes that many rounds at once, and waits for their acknowledgements.
func (l *Ledger) Fill(rounds int) error {
	for range rounds {
		l.writeRound()
	}
	return l.client.Flush(l.node.Env.Ctx)
}

// Start writes a round after each pause, until Verify.
func (l *Ledger) Start(pause time.Duration) {
	writing, cancel := context.WithCancel(l.node.Env.Ctx)
	var running sync.WaitGroup
	l.stop = func() { cancel(); running.Wait() }
	running.Go(func() {
		for clock.Sleep(writing.Done(), pause) {
			l.writeRound()
		}
	})
}

func (l *Ledger) writeRound() {
	for range l.starts {
		l.client.Produce(l.node.Env.Ctx, l.nextRecord(), l.failures.Promise())
	}
}

func (l *Ledger) nextRecord() *kgo.Record {
	number := len(l.written)
	round, partition := number/len(l.starts), number%len(l.starts)
	value := fmt.Sprintf("%*d", l.recordSize, number)
	r := &kgo.Record{Topic: l.topic, Partition: int32(partition), Value: []byte(value)}
	at := positionOf(r)
	at.Offset = l.starts[partition] + int64(round)
	l.written = append(l.written, history.Record{Position: at, Value: value})
	return r
}

// Verify ends the writes. It fails unless all were acknowledged, and each record is once at its offset.
func (l *Ledger) Verify() error {
	l.stop()
	ctx, cancel := context.WithTimeout(l.node.Env.Ctx, launch.WaitLimit)
	defer cancel()
	if err := l.client.Flush(ctx); err != nil {
		return err
	}
	stored, err := readToEnds(ctx, l.node, l.topic)
	if err != nil {
		return err
	}
	return l.check(stored)
}

func (l *Ledger) check(stored []history.Record) error {
	if err := l.failures.Err(); err != nil {
		return fmt.Errorf("a write has failed: %w", err)
	}
	if len(l.written) < minLedgerRecords {
		return fmt.Errorf("only %d records were written", len(l.written))
	}
	starts := map[string]int64{}
	for _, first := range l.written[:len(l.starts)] {
		starts[first.Partition] = first.Offset
	}
	isOlder := func(r history.Record) bool { return r.Offset < starts[r.Partition] }
	return history.CheckNumbered(l.written, slices.DeleteFunc(stored, isOlder)).Err()
}
