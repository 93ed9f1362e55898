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

func (l *load) transactions(d time.Duration) error {
	if err := l.topic(16); err != nil {
		return err
	}
	for _, producers := range []int{1, 16} {
		for _, records := range []int{1, 100} {
			n, used, err := l.transact(producers, records, d)
			if err != nil {
				return err
			}
			name := fmt.Sprintf("transactions-of-%d-by-%d", records, producers)
			report(l.round, l.node, name, float64(n)/d.Seconds(), "1/s")
			report(l.round, l.node, name+"-cpu", float64(used.Microseconds())/float64(n), "us")
		}
	}
	return nil
}

// transact lets producers commit one transaction after another, each on a partition of its own. used is the
// server's CPU time.
func (l *load) transact(producers, records int, d time.Duration) (done int64, used time.Duration, err error) {
	var n atomic.Int64
	var wg sync.WaitGroup
	errs := make([]error, producers)
	ready, begin := make(chan struct{}, producers), make(chan struct{})
	var end time.Time
	for i := range producers {
		wg.Go(func() {
			cl, err := l.client(kgo.TransactionalID(fmt.Sprintf("%s-%d-%d", l.name, records, i)), kgo.ProducerLinger(0),
				kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic(l.name),
				kgo.ProducerBatchCompression(kgo.NoCompression()))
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
	before, err := l.node.CPU()
	end = time.Now().Add(d)
	close(begin)
	wg.Wait()
	after, err2 := l.node.CPU()
	return n.Load(), after - before, errors.Join(err, err2, errors.Join(errs...))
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
