//go:build processes

package balancing

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// load writes to all partitions with acks=all. Each record holds its partition and the offset that it must get.
type load struct {
	env      *suite.Env
	client   *kgo.Client
	stop     context.CancelFunc
	stopped  chan struct{}
	failures kgo.FirstErrPromise
	end      int64 // of each partition
}

func valueAt(partition int32, offset int64) []byte {
	return fmt.Appendf(nil, "%d %1000d", partition, offset)
}

// startLoad writes 1 MB to each partition, and then writes 150 records a second in the background.
func startLoad(e *suite.Env, n *launch.Kafka) *load {
	client, err := n.NewClient(kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	suite.Must(e.T, err)
	e.T.Cleanup(client.Close)
	ctx, stop := context.WithCancel(e.T.Context())
	l := &load{env: e, client: client, stop: stop, stopped: make(chan struct{})}
	for range 1000 {
		l.writeToEach()
	}
	suite.Must(e.T, client.Flush(e.Ctx))
	go func() {
		defer close(l.stopped)
		for clock.Sleep(ctx.Done(), 200*time.Millisecond) {
			l.writeToEach()
		}
	}()
	return l
}

func (l *load) writeToEach() {
	for p := range int32(partitions) {
		l.client.Produce(l.env.Ctx, &kgo.Record{Partition: p, Value: valueAt(p, l.end)}, l.failures.Promise())
	}
	l.end++
}

func (l *load) stopAndVerify() error {
	l.stop()
	<-l.stopped
	ctx, cancel := context.WithTimeout(l.env.Ctx, launch.WaitLimit)
	defer cancel()
	if err := l.client.Flush(ctx); err != nil {
		return err
	}
	l.client.AddConsumeTopics(topic)
	var next [partitions]int64
	for left := l.end * partitions; left > 0; {
		fetches := l.client.PollFetches(ctx)
		if err := errors.Join(l.failures.Err(), fetches.Err()); err != nil {
			return fmt.Errorf("with %d records unread: %w", left, err)
		}
		for r := range fetches.RecordsAll() {
			if r.Offset != next[r.Partition] || !bytes.Equal(r.Value, valueAt(r.Partition, r.Offset)) {
				return fmt.Errorf("partition %d lacks the record for offset %d", r.Partition, next[r.Partition])
			}
			next[r.Partition]++
			left--
		}
	}
	return nil
}
