//go:build long

package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Node 3 has a transaction's tombstone at offset 1 and its marker at 2, which node 2 has compacted away. The
// marker and the header at offset 4 are damaged. Repairing the latter would replay the producers without the
// marker, and the transaction would then count as open.
func TestDamage_ALaterRepairDoesNotReopenATransaction(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 3, Properties: []string{"log.cleaner.backoff.ms=500"}}
	Run(t, config, func(t *testing.T, cluster *Cluster) {
		c, n := compactedTopic{cluster}, cluster.Node(3)
		c.CreateTopicOn("t", []int32{2, 3}, "cleanup.policy=compact", "segment.ms=500",
			"delete.retention.ms=90000", "min.cleanable.dirty.ratio=0")
		txn, plain, keys := c.Producer(kgo.TransactionalID("x")), c.Producer(), 0
		write := func(records int, pause time.Duration) { // Distinct keys leave no gaps.
			for range records {
				keys++
				c.put(plain, fmt.Sprint(keys), "x")
				time.Sleep(pause)
			}
		}
		write(1, 0)
		c.must(txn.BeginTransaction())
		c.put(txn, "deleted", "")
		c.must(txn.EndTransaction(t.Context(), kgo.TryCommit))
		time.Sleep(100 * time.Millisecond)
		write(3, 30*time.Millisecond)
		n.Stop()
		write(7, time.Second)
		time.Sleep(90 * time.Second)
		n.Properties = []string{"log.cleaner.backoff.ms=65000"}
		n.Start()
		time.Sleep(68 * time.Second) // Node 3 compacts, and node 2 then removes the tombstone.
		write(7, time.Second)
		time.Sleep(90 * time.Second) // Node 3 compacts as far, before its own delete horizon.
		write(7, time.Second)
		c.wantBatch(2, 1, false)
		c.wantBatch(3, 1, true)

		c.Node(2).Stop()
		awaitLeader(cluster, 3)
		c.Node(2).Start()
		c.AwaitISR("t", 0, 2, 3)
		editSegment(t, n, firstSegment, flipInBatch(4, producerIDByte, 1))
		editSegment(t, n, firstSegment, flipInBatch(2, attributesByte, 0x20)) // It is no control batch any more.
		fetchCommittedOnce(t, n, 4, 1<<20)                                    // finds only the later damage
		time.Sleep(4 * time.Minute)
		c.wantCopiedAgainAndStable(3)
	})
}

// The snapshot at offset 2 lists a transaction as open, whose batch and marker compaction has since removed.
func TestDamage_TheFirstBatchAfterAnOutdatedSnapshotIsRepaired(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 3, Properties: []string{
		"log.cleaner.backoff.ms=500", "producer.id.expiration.ms=5000",
		"producer.id.expiration.check.interval.ms=1000",
	}}
	Run(t, config, func(t *testing.T, cluster *Cluster) {
		c := compactedTopic{cluster}
		c.CreateTopicOn("t", []int32{2, 3}, "cleanup.policy=compact", "segment.ms=500", "delete.retention.ms=500",
			"min.cleanable.dirty.ratio=0", "segment.bytes=1048576")
		plain := c.Producer(kgo.ProducerBatchCompression(kgo.NoCompression()))
		txn, large := c.Producer(kgo.TransactionalID("x")), strings.Repeat("x", 600<<10)
		_, _, err := txn.ProducerID(t.Context())
		c.must(err)
		c.must(txn.BeginTransaction())
		c.put(plain, "a", large)
		c.put(txn, "key", "superseded")
		c.put(plain, "b", "damaged"+large) // It begins a segment.
		c.must(txn.EndTransaction(t.Context(), kgo.TryCommit))
		time.Sleep(100 * time.Millisecond) // for the marker
		c.put(plain, "key", "new")
		for range 3 {
			c.churn()
		}
		c.wantBatch(2, 1, false)
		c.wantBatch(2, 3, false)
		editSegment(t, c.Node(2), "/data/t-0/00000000000000000002.log", corruptText("damaged"))
		if time.Sleep(10 * time.Minute); !c.onDisk(2, "damaged") {
			t.Error("the batch was not repaired")
		}
		c.AwaitISR("t", 0, 2, 3)
	})
}
