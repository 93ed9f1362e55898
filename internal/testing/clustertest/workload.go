package clustertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Workload keeps a topic busy while a test injects faults, and checks afterwards what its clients were told.
// It runs an idempotent producer with several requests in flight, a transactional producer, and a
// read_committed consumer. Every write goes to all partitions, as a record with the same value.
type Workload struct {
	cluster    *Cluster
	topic      string
	partitions int32
	ctx        context.Context
	cancel     context.CancelFunc
	clients    sync.WaitGroup

	mu       sync.Mutex
	writes   []*workloadWrite // a record's value is its index here
	observed []*kgo.Record    // acknowledged or consumed: each must stay at its offset
	failure  error            // the first write of the idempotent producer that failed
}

type workloadWrite struct {
	transactional bool
	committable   bool  // it may become visible
	acks          int32 // partitions on which it must be visible
}

// StartWorkload starts the clients on an existing, empty topic.
func (c *Cluster) StartWorkload(topic string, partitions int32) *Workload {
	c.t.Helper()
	w := &Workload{cluster: c, topic: topic, partitions: partitions}
	w.ctx, w.cancel = context.WithCancel(c.t.Context())
	producer := c.Producer()
	consumer := c.Client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	w.clients.Go(func() { w.produce(producer) })
	w.clients.Go(func() { w.consume(consumer) })
	w.clients.Go(func() {
		for w.pause() {
			c.Logf("the transactional producer ended: %v", w.transact())
		}
	})
	c.t.Cleanup(w.Stop)
	w.AwaitProgress()
	return w
}

// Stop ends the clients without checking anything.
func (w *Workload) Stop() {
	w.cancel()
	w.clients.Wait()
}

func (w *Workload) locked(fn func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	fn()
}

// pause paces a producer, and reports whether it should go on.
func (w *Workload) pause() bool {
	time.Sleep(150 * time.Millisecond)
	return w.ctx.Err() == nil
}

func (w *Workload) newWrite(write *workloadWrite) (records []*kgo.Record) {
	w.locked(func() {
		for p := range w.partitions {
			records = append(records, &kgo.Record{Topic: w.topic, Partition: p, Value: fmt.Append(nil, len(w.writes))})
		}
		w.writes = append(w.writes, write)
	})
	return records
}

func (w *Workload) produce(client *kgo.Client) {
	defer client.Close()
	for i := 0; i%3 > 0 || w.pause(); i++ {
		write := &workloadWrite{committable: true}
		for _, r := range w.newWrite(write) {
			client.Produce(w.ctx, r, func(r *kgo.Record, err error) { w.produced(write, r, err) })
		}
		time.Sleep(time.Millisecond) // less than replication takes
	}
}

func (w *Workload) produced(write *workloadWrite, r *kgo.Record, err error) {
	w.locked(func() {
		if err == nil {
			write.acks++
			w.observed = append(w.observed, r)
		} else if w.ctx.Err() == nil && w.failure == nil {
			w.failure = fmt.Errorf("write %s to partition %d: %w", r.Value, r.Partition, err)
		}
	})
}

// transact runs one transactional producer until its first error. It aborts every fourth transaction.
func (w *Workload) transact() error {
	client, err := kgo.NewClient(w.cluster.ClientOptions(kgo.TransactionalID(w.topic))...)
	if err != nil {
		return err
	}
	defer client.Close()
	for i := 1; w.pause(); i++ {
		write, commit := &workloadWrite{transactional: true}, i%4 != 0
		if _, _, err := client.ProducerID(w.ctx); err != nil {
			return err
		}
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		records, first := w.newWrite(write), new(kgo.FirstErrPromise)
		for _, r := range records {
			client.Produce(w.ctx, r, first.Promise())
		}
		if err := client.Flush(w.ctx); err != nil {
			return err
		}
		if err := first.Err(); err != nil {
			return err
		}
		w.locked(func() { write.committable = commit })
		if err := client.EndTransaction(w.ctx, kgo.TransactionEndTry(commit)); err != nil {
			return err
		}
		for _, r := range records {
			if commit {
				w.produced(write, r, nil)
			}
		}
	}
	return nil
}

func (w *Workload) consume(client *kgo.Client) {
	defer client.Close()
	for w.ctx.Err() == nil {
		records := client.PollFetches(w.ctx).Records()
		w.locked(func() { w.observed = append(w.observed, records...) })
	}
}

// AwaitProgress waits until both producers have completed a new write on all partitions.
func (w *Workload) AwaitProgress() {
	w.cluster.t.Helper()
	var from int
	w.locked(func() { from = len(w.writes) })
	w.cluster.Eventually(func(context.Context) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, transactional := range []bool{false, true} {
			if !slices.ContainsFunc(w.writes[from:], func(write *workloadWrite) bool {
				return write.transactional == transactional && write.acks == w.partitions
			}) {
				return errors.Join(fmt.Errorf("no write succeeds (transactional: %v)", transactional), w.failure)
			}
		}
		return nil
	})
}

// Verify stops the clients and checks the topic, whose replicas must all be running. The replicas are equal.
// What was acknowledged or consumed is at its offset. Each producer's records appear once and in order.
// Transactions are whole, and none is visible without a commit.
func (w *Workload) Verify() {
	w.cluster.t.Helper()
	w.AwaitProgress()
	w.Stop()
	w.cluster.must(w.check())
}

func (w *Workload) check() error {
	c := w.cluster
	c.Producer(kgo.TransactionalID(w.topic)).Close() // ends the last transaction
	logs := make([][]*kgo.Record, w.partitions)
	for p := range w.partitions {
		c.AwaitConverged(w.topic, p)
		logs[p] = c.Records(w.topic, p)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return errors.Join(w.failure, w.checkObserved(logs), w.checkWrites(logs))
}

func (w *Workload) checkObserved(logs [][]*kgo.Record) error {
	for _, r := range w.observed {
		log := logs[r.Partition]
		i, found := slices.BinarySearchFunc(log, r, func(a, b *kgo.Record) int { return int(a.Offset - b.Offset) })
		if !found || !slices.Equal(log[i].Value, r.Value) {
			return fmt.Errorf("write %s is no longer at offset %d of partition %d", r.Value, r.Offset, r.Partition)
		}
	}
	return nil
}

func (w *Workload) checkWrites(logs [][]*kgo.Record) error {
	visible := make([]int32, len(w.writes))
	for _, log := range logs {
		next := map[bool]int{} // the least write that may follow, by transactional
		for _, r := range log {
			n, err := strconv.Atoi(string(r.Value))
			if err != nil || n >= len(w.writes) || !w.writes[n].committable {
				return fmt.Errorf("nobody committed %q at offset %d of partition %d", r.Value, r.Offset, r.Partition)
			}
			if n < next[w.writes[n].transactional] {
				return fmt.Errorf("write %d is repeated or late at offset %d of partition %d", n, r.Offset, r.Partition)
			}
			next[w.writes[n].transactional] = n + 1
			visible[n]++
		}
	}
	for n, count := range visible {
		if w.writes[n].transactional && count != 0 && count != w.partitions {
			return fmt.Errorf("transaction %d is visible on %d of %d partitions", n, count, w.partitions)
		}
	}
	return nil
}
