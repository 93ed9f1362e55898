//go:build long

package clustertest

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// repairFromUncompacted damages the batch with text on node 2, and starts node 3, whose copy is not compacted
// yet. It returns after the repair.
func (c compactedTopic) repairFromUncompacted(t *testing.T, text string) {
	t.Helper()
	editSegment(t, c.Node(2), firstSegment, corruptText(text))
	c.Node(3).Properties = []string{"log.cleaner.backoff.ms=120000"}
	c.Node(3).Start()
	awaitRepair(c.Node(2))
}

func awaitRepair(n *Node) {
	n.cluster.t.Helper()
	n.cluster.Eventually(func(context.Context) error {
		if !strings.Contains(n.Log(), "repaired damaged records") && !strings.Contains(n.Log(), logReplaced) {
			return errors.New("not repaired")
		}
		return nil
	})
}

func TestCompactionDeletesAValueThatARepairBroughtBack(t *testing.T) {
	t.Parallel()
	runCompacted(t, []int32{2, 3}, func(t *testing.T, c compactedTopic) {
		producer := c.Producer(kgo.ProducerLinger(time.Second))
		c.must(producer.ProduceSync(t.Context(),
			&kgo.Record{Topic: "t", Key: []byte("doomed"), Value: []byte("old value")},
			&kgo.Record{Topic: "t", Key: []byte("other"), Value: []byte("intact")}).FirstErr())
		c.Node(3).Stop()
		c.put(producer, "doomed", "")
		c.churn()
		c.awaitGone("old value", 2)
		c.repairFromUncompacted(t, "intact")
		time.Sleep(5 * time.Minute)
		c.churn()
		c.wantOn(2, map[string]string{"other": "intact"})
	})
}

func TestCompactionHidesAbortedRecordsThatARepairBroughtBack(t *testing.T) {
	t.Parallel()
	runCompacted(t, []int32{2, 3}, func(t *testing.T, c compactedTopic) {
		producer := c.Producer(kgo.TransactionalID("x"))
		c.must(producer.BeginTransaction())
		c.put(producer, "aborted", "never")
		c.put(c.Producer(), "other", "intact")
		c.must(producer.EndTransaction(t.Context(), kgo.TryAbort))
		c.must(producer.BeginTransaction())
		c.put(producer, "committed", "1")
		c.must(producer.EndTransaction(t.Context(), kgo.TryCommit))
		time.Sleep(100 * time.Millisecond)
		c.Node(3).Stop()
		c.churn()
		c.awaitGone("never", 2)
		c.repairFromUncompacted(t, "intact")
		want := map[string]string{"other": "intact", "committed": "1"}
		c.makeLeader(2)
		c.wantOn(2, want)
		time.Sleep(5 * time.Minute)
		c.churn()
		c.wantOn(2, want)
	})
}

// The snapshot at the second segment has an open transaction, whose marker compaction has removed since.
func TestCompactionAndARepairReviveNoTransaction(t *testing.T) {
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
		old, other := c.Producer(kgo.TransactionalID("old")), c.Producer(kgo.TransactionalID("other"))
		large := strings.Repeat("x", 600<<10) // Two such segments are never merged.
		c.must(old.BeginTransaction())
		c.put(old, "key", "superseded")
		c.put(plain, "a", large)
		c.put(plain, "b", large)
		c.must(old.EndTransaction(t.Context(), kgo.TryCommit))
		c.must(other.BeginTransaction())
		c.put(other, "other", "intact")
		c.must(other.EndTransaction(t.Context(), kgo.TryCommit))
		c.put(plain, "key", "new")
		for range 3 { // The producer expires, and then its last batch and its marker go.
			c.churn()
		}
		c.wantStable(2)
		editSegment(t, c.Node(2), strings.Replace(firstSegment, "0.log", "2.log", 1), corruptText("intact"))
		awaitRepair(c.Node(2))
		c.churn()
		c.wantStable(2)
		c.Node(3).Stop()
		c.Node(2).Stop()
		c.Node(2).Start()
		awaitLeader(c.Cluster, 2)
		c.wantStable(2)
	})
}

// wantStable checks that a node leads, and that no transaction is open there.
func (c compactedTopic) wantStable(id int32) {
	c.t.Helper()
	stable, err := c.Admin().ListCommittedOffsets(c.t.Context(), "t")
	c.must(errors.Join(err, stable.Error()))
	end, err := c.Admin().ListEndOffsets(c.t.Context(), "t")
	c.must(errors.Join(err, end.Error()))
	if got, want, leader := stable["t"][0].Offset, end["t"][0].Offset, c.Leader("t", 0).ID; got != want ||
		leader != id {
		c.t.Errorf("last stable offset %d on node %d, want %d on node %d", got, leader, want, id)
	}
}

// Node 3 has restarted, and compacts before it expires the producer. It keeps the emptied last batch, while
// node 2 drops that batch and its marker. Under transaction.version 2 neither would keep it.
func TestCompactionAndARepairCopyNoBatchWithoutItsMarker(t *testing.T) {
	t.Parallel()
	config := Config{ZooKeepers: 1, Brokers: 3, Properties: []string{
		"log.cleaner.backoff.ms=500", "producer.id.expiration.ms=5000",
	}}
	Run(t, config, func(t *testing.T, cluster *Cluster) {
		c := compactedTopic{cluster}
		c.CreateTopicOn("t", []int32{2, 3}, "cleanup.policy=compact", "segment.ms=500", "delete.retention.ms=500",
			"min.cleanable.dirty.ratio=0")
		plain, old := c.Producer(), c.Producer(kgo.TransactionalID("old"))
		c.must(old.BeginTransaction())
		c.put(old, "key", "superseded")
		c.put(plain, "other", "intact")
		c.must(old.EndTransaction(t.Context(), kgo.TryCommit))
		c.put(plain, "key", "new")
		time.Sleep(time.Second)
		c.Node(3).Stop()
		time.Sleep(11 * time.Minute)
		c.Node(3).Start()
		for range 3 {
			c.churn()
		}
		c.wantStable(2)
		editSegment(t, c.Node(2), firstSegment, corruptText("intact"))
		c.wantCopiedAgainAndStable(2)
		c.churn()
		c.wantStable(2)
	})
}
