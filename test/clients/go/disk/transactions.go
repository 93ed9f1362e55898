package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// transactions leaves one of each kind: committed, aborted, open, and one that committed a group's offsets too.
func (d *disk) transactions() error {
	topic := d.topic("transactions")
	if _, err := d.adm.CreateTopic(d.ctx, 2, 1, nil, topic); err != nil {
		return err
	}
	for round := range 3 {
		for _, outcome := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
			id := map[kgo.TransactionEndTry]string{kgo.TryCommit: "committed", kgo.TryAbort: "aborted"}[outcome]
			if err := d.transaction(id, round, outcome); err != nil {
				return fmt.Errorf("%s: %w", id, err)
			}
		}
	}
	if err := d.exactlyOnce(); err != nil {
		return err
	}
	cl, err := d.begin("open")
	if err != nil {
		return err
	}
	defer cl.Close() // This leaves the transaction open.
	return d.put(cl, 1, "open")
}

// begin begins a transaction whose timeout is longer than the whole test.
func (d *disk) begin(id string) (*kgo.Client, error) {
	cl, err := d.client(kgo.TransactionalID(d.topic(id)), kgo.TransactionTimeout(2*time.Hour))
	if err == nil {
		err = cl.BeginTransaction()
	}
	return cl, err
}

func (d *disk) put(cl *kgo.Client, partition int32, what string) error {
	var rs []*kgo.Record
	for i := range 20 {
		rs = append(rs, &kgo.Record{
			Topic: d.topic("transactions"), Partition: partition, Key: []byte(what), Value: fmt.Appendf(nil, "%s %d", what, i),
		})
	}
	return cl.ProduceSync(d.ctx, rs...).FirstErr()
}

func (d *disk) transaction(id string, round int, outcome kgo.TransactionEndTry) error {
	cl, err := d.begin(id)
	if err != nil {
		return err
	}
	defer cl.Close()
	what := fmt.Sprint(id, " ", round)
	return errors.Join(d.put(cl, 0, what), d.put(cl, 1, what), cl.EndTransaction(d.ctx, outcome))
}

// exactlyOnce consumes a topic and writes to another in one transaction.
func (d *disk) exactlyOnce() error {
	s, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(d.cl.OptValue(kgo.SeedBrokers).([]string)...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.TransactionalID(d.topic("exactly-once")),
		kgo.ConsumerGroup(d.topic("exactly-once")), kgo.ConsumeTopics(d.topic("snappy")),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RequireStableFetchOffsets())
	if err != nil {
		return err
	}
	defer s.Close()
	if err := d.poll(s.Client(), 600); err != nil {
		return err
	}
	if err := s.Begin(); err != nil {
		return err
	}
	if err := d.put(s.Client(), 0, "exactly once"); err != nil {
		return err
	}
	if ok, err := s.End(d.ctx, kgo.TryCommit); err != nil || !ok {
		return fmt.Errorf("committed %v: %w", ok, err)
	}
	return nil
}

// awaitMarkers waits until the markers are written. Apache answers EndTxn before that.
func (d *disk) awaitMarkers() error {
	topic := d.topic("transactions")
	for range 300 {
		end, err := d.adm.ListEndOffsets(d.ctx, topic)
		if err != nil {
			return err
		}
		stable, err := d.adm.ListCommittedOffsets(d.ctx, topic)
		if err != nil {
			return err
		}
		e, _ := end.Lookup(topic, 1)
		if s, _ := stable.Lookup(topic, 1); s.Offset == e.Offset {
			return nil
		}
		time.Sleep(100 * time.Millisecond)
	}
	return errors.New("the last transaction's markers don't come")
}

// abortOpenTransaction aborts the open transaction by starting another with its id. Afterwards none may be
// open, and the aborted records must be invisible.
func (d *disk) abortOpenTransaction() error {
	before, err := d.seeTopic(d.topic("transactions"), 2)
	if err != nil {
		return err
	}
	cl, err := d.begin("open")
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := errors.Join(d.put(cl, 1, "after"), cl.EndTransaction(d.ctx, kgo.TryCommit)); err != nil {
		return err
	}
	if err := d.awaitMarkers(); err != nil {
		return err
	}
	now, err := d.seeTopic(d.topic("transactions"), 2)
	if err != nil {
		return err
	}
	was, is := before.Partitions[1], now.Partitions[1]
	const more = 1 + 20 + 1 // two markers, and what came in between
	if was.Stable == was.End || is.Stable != is.End || is.End != was.End+more ||
		is.Committed.Count != was.Committed.Count+more {
		return fmt.Errorf("before %+v, now %+v", was, is)
	}
	return nil
}
