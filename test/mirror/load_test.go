//go:build processes

package mirror

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/launch"
)

// The topics.
const (
	orders      = "orders"  // keeps all its records
	trimmed     = "trimmed" // has the broker's timestamps, and records are deleted from it
	table       = "table"   // is compacted on both sides during the copy, and has tombstones
	sparse      = "sparse"  // was compacted before the copy and no longer is, so both sides have the same gaps
	late        = "late"    // is created during the copy, and then gets more partitions
	lines       = "lines"   // WordCount's input
	counts      = "counts"  // its output
	repartition = "wordcount-words-repartition"
	changelog   = "wordcount-words-changelog"

	partitions = 3
)

var codecs = []kgo.CompressionCodec{
	kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(),
	kgo.ZstdCompression(),
}

// load is a transactional producer for each codec, and one more that is only idempotent. It exists to make
// every kind of batch, which the numbered records of cluster.Ledger would not.
type load struct {
	serial atomic.Int64 // makes each value unique

	mu        sync.Mutex
	committed []string // the values of orders that were acknowledged as committed
}

// write lets each producer take that many steps without a pause.
func (l *load) write(s *side, steps int, topics ...string) error {
	ctx, cancel := context.WithTimeout(s.Env.Ctx, launch.WaitLimit)
	defer cancel()
	return l.run(ctx, s, topics, 0, func(step int) bool { return step >= steps })
}

// start keeps the producers going, nearly always within a transaction. They leave none open after stop.
func (l *load) start(s *side, topics ...string) (stop func() error) {
	ctx, cancel := context.WithCancel(s.Env.Ctx)
	pause := 2 * time.Second
	if testing.Short() {
		pause *= 3
	}
	var stopping atomic.Bool
	result := make(chan error, 1)
	go func() { result <- l.run(ctx, s, topics, pause, func(int) bool { return stopping.Load() }) }()
	s.Env.T.Cleanup(cancel)
	return func() error {
		stopping.Store(true)
		defer time.AfterFunc(launch.WaitLimit, cancel).Stop()
		return <-result
	}
}

func (l *load) run(ctx context.Context, s *side, topics []string, pause time.Duration, done func(int) bool) error {
	var producers []*producer
	for id := range len(codecs) + 1 {
		producers = append(producers, &producer{load: l, id: id, topics: topics, longestPause: pause})
	}
	return launch.Each(producers, func(p *producer) error {
		for {
			// A new client aborts what its predecessor has left open.
			err := p.session(ctx, s, done)
			if err == nil || ctx.Err() != nil {
				return err
			}
			time.Sleep(time.Second)
		}
	})
}

func (l *load) committedValues() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.committed
}

// awaitProgress waits until more records are committed.
func (l *load) awaitProgress(s *side) error {
	before := len(l.committedValues())
	return s.Await(func() error {
		if len(l.committedValues()) == before {
			return errors.New("the producers commit nothing")
		}
		return nil
	})
}

type producer struct {
	*load
	id, steps    int
	topics       []string
	longestPause time.Duration
}

func (p *producer) transactional() bool { return p.id < len(codecs) }

// session takes steps with one client, until the first error.
func (p *producer) session(ctx context.Context, s *side, done func(steps int) bool) error {
	options := []kgo.Opt{kgo.ProducerBatchCompression(codecs[p.id%len(codecs)])}
	if p.transactional() {
		options = append(options, kgo.TransactionalID(fmt.Sprint("producer-", p.id)))
	}
	client, err := s.newClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	defer context.AfterFunc(ctx, client.Close)() // An idempotent write does not end with its context.
	for {
		if err := p.step(ctx, client); err != nil {
			return err
		}
		p.steps++
		if done(p.steps) {
			return nil
		}
	}
}

// step writes to every topic. A third of the transactions are aborted.
func (p *producer) step(ctx context.Context, client *kgo.Client) error {
	if p.transactional() {
		if err := client.BeginTransaction(); err != nil {
			return err
		}
	}
	var records []*kgo.Record
	for _, topic := range p.topics {
		records = append(records, p.newRecords(topic)...)
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	time.Sleep(rand.N(p.longestPause + 1))
	if p.transactional() {
		commit := (p.id+p.steps)%3 != 0
		if err := client.EndTransaction(ctx, kgo.TransactionEndTry(commit)); err != nil || !commit {
			return err
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range records {
		if r.Topic == orders {
			p.committed = append(p.committed, string(r.Value))
		}
	}
	return nil
}

func (p *producer) newRecords(topic string) (records []*kgo.Record) {
	count := 30
	if topic == lines {
		count = 3
	}
	for i := range count {
		n := p.serial.Add(1)
		r := kgo.KeyStringRecord(fmt.Sprint("key-", i), fmt.Sprintf("%064d", n))
		r.Topic = topic
		r.Headers = []kgo.RecordHeader{{Key: "producer", Value: []byte{byte(p.id)}}}
		switch {
		case topic == lines:
			r.Key = r.Value
			r.Value = fmt.Appendf(nil, "w%d w%d", n%11, n%7)
		case p.steps%4 == 1 && i%10 == 5: // Compaction leaves a part of these batches, and none of most others.
			r.Key = r.Value
		case topic == table && n%7 == 0:
			r.Value = nil
		}
		records = append(records, r)
	}
	return records
}
