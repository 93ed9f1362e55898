//go:build long

package clustertest

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// Compaction reaches the first of a transaction's segments. A follower later rebuilds its snapshots without them.
func TestTiered_AbortThatCompactionHasReachedSurvivesAPowerCut(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
		c.CreateTopicOn("__transaction_state", []int32{4})
		c.CreateTopicOn("t", []int32{2, 3}, "cleanup.policy=compact", "segment.ms=5000",
			"min.compaction.lag.ms=150000", "min.cleanable.dirty.ratio=0.01")
		write := func(p *kgo.Client, value string, pause time.Duration) {
			record := &kgo.Record{Topic: "t", Key: []byte(value), Value: []byte(value)}
			c.must(p.ProduceSync(t.Context(), record).FirstErr())
			time.Sleep(pause)
		}
		txn, plain := c.begin("x"), c.Producer()
		write(txn, "aborted0", 2*time.Minute)
		write(txn, "aborted1", time.Minute)
		write(plain, "a", 7*time.Second)
		write(plain, "b", 0)
		c.must(c.alter("segment.ms=36000000"))
		c.must(txn.EndTransaction(t.Context(), kgo.TryAbort))
		time.Sleep(40 * time.Second) // The cleaner takes the first segment.
		c.must(c.alter("cleanup.policy=delete"))
		time.Sleep(time.Second)
		c.must(c.alter("remote.storage.enable=true", "local.retention.ms=90000"))
		c.awaitOffset(partition.EarliestLocal, 2)
		c.must(c.alter("local.retention.ms=3600000"))
		time.Sleep(2 * time.Second)
		c.PowerOff(LoseUnsynced, c.Node(3))
		c.Node(3).Start()
		time.Sleep(20 * time.Second)
		c.AwaitISR("t", 0, 2, 3)
		c.Node(2).Stop()
		c.must(c.alter("local.retention.ms=1000"))
		c.awaitRemote()
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

// The snapshot at the local start lists a transaction whose records and marker compaction has removed.
func TestTiered_CompactedTransactionDoesNotStayOpen(t *testing.T) {
	t.Parallel()
	for name, rebuild := range map[string]func(*testing.T, *Node){
		"new replica": func(_ *testing.T, n *Node) { n.Wipe() },
		"repair": func(t *testing.T, n *Node) {
			editSegment(t, n, "/data/t-0/00000000000000000002.log", corruptText("committed value"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
				c.tierAfterCompactingATransaction()
				want, n := len(c.Consume("t", 0)), c.Node(3)
				n.Stop()
				rebuild(t, n)
				n.Start()
				time.Sleep(5 * time.Minute)
				c.AwaitISR("t", 0, 2, 3)
				c.Node(2).Stop()
				c.Produce("t", 0, "last")
				answers, _ := c.fetch(c.Leader("t", 0), "t")
				if a := answers[0]; a.LastStableOffset != a.HighWatermark {
					t.Fatalf("the last stable offset is %d, and the end %d", a.LastStableOffset, a.HighWatermark)
				}
				if got := len(c.Consume("t", 0)); got != want+1 {
					t.Errorf("got %d records, want %d", got, want+1)
				}
			})
		})
	}
}

func (c tieredCluster) tierAfterCompactingATransaction() {
	c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
	c.CreateTopicOn("__transaction_state", []int32{4})
	c.CreateTopicOn("t", []int32{2, 3}, "cleanup.policy=compact", "segment.ms=5000", "delete.retention.ms=1000",
		"min.cleanable.dirty.ratio=0.01", "segment.bytes=1048576")
	big := make([]byte, 600<<10) // Segments of this size are not merged.
	write := func(p *kgo.Client, key string, value []byte, pause time.Duration) {
		c.must(p.ProduceSync(c.t.Context(), &kgo.Record{Topic: "t", Key: []byte(key), Value: value}).FirstErr())
		time.Sleep(pause)
	}
	txn, plain := c.begin("x"), c.Producer(kgo.ProducerBatchCompression(kgo.NoCompression()))
	write(plain, "0", big, 0)
	write(txn, "1", []byte("aborted"), time.Minute)
	write(plain, "2", big, 0)
	c.must(txn.EndTransaction(c.t.Context(), kgo.TryAbort))
	time.Sleep(time.Second)
	other := c.begin("y")
	write(other, "4", []byte("committed value"), 0)
	c.must(other.EndTransaction(c.t.Context(), kgo.TryCommit))
	time.Sleep(7 * time.Second)
	for i := range 4 {
		write(plain, fmt.Sprint("k", i), big, 40*time.Second)
	}
	c.must(c.alter("cleanup.policy=delete"))
	time.Sleep(time.Second)
	c.must(c.alter("remote.storage.enable=true", "local.retention.bytes=2800000"))
	c.awaitOffset(partition.EarliestLocal, 2)
	time.Sleep(5 * time.Second)
}
