//go:build processes

package backup

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
)

const (
	expiring  = "expiring"
	compacted = "compacted"
	keys      = 7
)

var topics = map[string]map[string]*string{
	"complete": {"segment.ms": new("2000")},
	expiring:   {"segment.ms": new("400"), "retention.bytes": new("2000")},
	compacted:  {"segment.ms": new("400"), "cleanup.policy": new("compact")},
}

type partition struct {
	topic string
	index int32
}

// transaction has one record in each partition. If it is neither committed nor aborted, its commit has failed.
type transaction struct {
	offsets            map[partition]int64
	committed, aborted bool
}

func keyOf(number int) []byte   { return fmt.Append(nil, number%keys) }
func valueOf(number int) []byte { return fmt.Appendf(nil, "%1000d", number) }

// load runs one transaction after another, and aborts every third. Its checks are not those of package
// history: a restore may tear a late transaction, and retention and compaction remove committed records.
type load struct {
	stop   func()
	paused atomic.Bool

	mu           sync.Mutex
	transactions []transaction // by their numbers
}

func startLoad(t *testing.T, nodes []*launch.Kafka) *load {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	l := &load{stop: func() { cancel(); running.Wait() }}
	t.Cleanup(l.stop)
	running.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			client, err := nodes[i%len(nodes)].NewClient(kgo.TransactionalID("load"),
				kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
				kgo.MetadataMinAge(100*time.Millisecond))
			if err != nil {
				t.Error(err)
				return
			}
			release := context.AfterFunc(t.Context(), client.Close) // A failed test may have left no cluster.
			for err == nil && clock.Sleep(ctx.Done(), 20*time.Millisecond) {
				if !l.paused.Load() {
					err = l.transact(t.Context(), client)
				}
			}
			if release() {
				client.Close()
			}
		}
	})
	return l
}

func (l *load) transact(ctx context.Context, client *kgo.Client) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	number := len(l.transactions)
	var records []*kgo.Record
	for topic := range topics {
		for i := range int32(cluster.Size) {
			records = append(records,
				&kgo.Record{Topic: topic, Partition: i, Key: keyOf(number), Value: valueOf(number)})
		}
	}
	err := client.ProduceSync(ctx, records...).FirstErr()
	txn := transaction{offsets: map[partition]int64{}, aborted: err != nil || number%3 == 2}
	for _, r := range records {
		txn.offsets[partition{r.Topic, r.Partition}] = r.Offset
	}
	if err == nil {
		err = client.EndTransaction(ctx, kgo.TransactionEndTry(!txn.aborted))
	}
	txn.committed = err == nil && !txn.aborted
	l.mu.Lock()
	defer l.mu.Unlock()
	l.transactions = append(l.transactions, txn)
	return err
}

// completed returns how many transactions have their markers. The last one may not have them yet.
func (l *load) completed() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(len(l.transactions)-1, 0)
}
