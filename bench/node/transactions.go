package main

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func transactions(producers, records int) row {
	name := fmt.Sprintf("transactions-of-%d-by-%d", records, producers)
	return row{name, "transactions", func(l *load, d time.Duration) (s sample, err error) {
		err = l.withTopic(int32(producers), nil, func() error { return l.transact(producers, records, d, &s) })
		return s, err
	}}
}

// transact lets producers commit one transaction after another, each on a partition of its own.
func (l *load) transact(producers, records int, d time.Duration, s *sample) error {
	var n atomic.Int64
	var wg sync.WaitGroup
	errs := make([]error, producers)
	ready, begin := make(chan struct{}, producers), make(chan struct{})
	var end time.Time
	for i := range producers {
		wg.Go(func() {
			cl, err := l.client(kgo.TransactionalID(fmt.Sprintf("%s-%d-%d", l.name, records, i)), kgo.ProducerLinger(0),
				kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic(l.name),
				kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ConcurrentTransactionsBackoff(time.Millisecond))
			if err == nil {
				defer cl.Close()
				err = l.commit(cl, int32(i), records) // the first one finds the coordinator
			}
			ready <- struct{}{}
			<-begin
			for err == nil && time.Now().Before(end) {
				if err = l.commit(cl, int32(i), records); err == nil {
					n.Add(1)
				}
			}
			errs[i] = err
		})
	}
	for range producers {
		<-ready
	}
	return s.time(l.node, func() error {
		end = time.Now().Add(d)
		close(begin)
		wg.Wait()
		s.count = float64(n.Load())
		return errors.Join(errs...)
	})
}

var value = bytes.Repeat([]byte("x"), 100)

func (l *load) commit(cl *kgo.Client, partition int32, records int) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	rs := make([]*kgo.Record, records)
	for i := range rs {
		rs[i] = &kgo.Record{Partition: partition, Value: value}
	}
	if err := cl.ProduceSync(l.ctx, rs...).FirstErr(); err != nil {
		return err
	}
	return cl.EndTransaction(l.ctx, kgo.TryCommit)
}
