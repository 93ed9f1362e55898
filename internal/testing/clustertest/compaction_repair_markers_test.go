//go:build long

package clustertest

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/batch"
)

// batchAt returns the batch of a log that begins at an offset, or nil.
func batchAt(log []byte, offset batch.Offset) batch.View {
	for v, rest, err := batch.Next(log); err == nil; v, rest, err = batch.Next(rest) {
		if v.BaseOffset() == offset {
			return v
		}
	}
	return nil
}

// wantBatch stops the test unless a replica has, or lacks, a batch at an offset.
func (c compactedTopic) wantBatch(id int32, offset batch.Offset, want bool) {
	c.t.Helper()
	log, err := c.Node(id).Segments("t", 0)
	c.must(err)
	if has := batchAt(log, offset) != nil; has != want {
		c.t.Fatalf("node %d has a batch at offset %d: %v, want %v", id, offset, has, want)
	}
}

// damageAndRepair damages batches in a replica's first segment, and returns after the repair.
func (c compactedTopic) damageAndRepair(t *testing.T, id int32, offsets ...batch.Offset) {
	c.damage(t, id, offsets...)
	c.Records("t", 0) // A leader finds the damage at once.
	awaitRepair(c.Node(id))
}

func (c compactedTopic) damage(t *testing.T, id int32, offsets ...batch.Offset) {
	editSegment(t, c.Node(id), firstSegment, func(b []byte) []byte {
		for _, offset := range slices.Backward(offsets) {
			v := batchAt(b, offset)
			v[len(v)-1] ^= 1
		}
		return b
	})
}

// compactOnceOnReturn keeps node 3 down while node 2 compacts several times. It then compacts the whole log
// in one round, which lets node 2 remove what it has kept for it. Its next round is ten minutes later.
func (c compactedTopic) compactOnceOnReturn() {
	time.Sleep(100 * time.Millisecond)
	c.Node(3).Stop()
	c.churn()
	c.Node(3).Properties = []string{"log.cleaner.backoff.ms=600000"}
	c.Node(3).Start()
	c.AwaitISR("t", 0, 2, 3)
	c.churn()
	time.Sleep(10*time.Minute + 30*time.Second)
}

// Node 3 has the abort marker and its index entry. Node 2 has removed both, so its copy is empty.
func TestCompactionAndARepairOfAnAbortMarkerKeepLaterCommits(t *testing.T) {
	t.Parallel()
	runCompacted(t, []int32{2, 3}, func(t *testing.T, c compactedTopic) {
		producer := c.Producer(kgo.TransactionalID("x"))
		c.must(producer.BeginTransaction())
		c.put(producer, "aborted", "never")
		c.must(producer.EndTransaction(t.Context(), kgo.TryAbort))
		c.must(producer.BeginTransaction())
		c.put(producer, "committed", "precious")
		c.must(producer.EndTransaction(t.Context(), kgo.TryCommit))
		c.compactOnceOnReturn()
		c.wantBatch(2, 1, false)
		c.wantBatch(3, 1, true)
		c.damageAndRepair(t, 3, 1)
		c.wantOn(3, map[string]string{"committed": "precious"})
		time.Sleep(11 * time.Minute)
		if !c.onDisk(3, "precious") {
			t.Error("compaction has removed the committed record from node 3")
		}
	})
}

// runAfterATransactionalDelete leaves a transaction's tombstone and marker, at offsets 1 and 2, on node 3. Its
// delete horizon is later, because it was down. Node 2 has removed the tombstone and emptied the marker.
func runAfterATransactionalDelete(t *testing.T, test func(*testing.T, compactedTopic)) {
	config := Config{Controllers: 1, Brokers: 3, Properties: []string{"log.cleaner.backoff.ms=500"}}
	Run(t, config, func(t *testing.T, cluster *Cluster) {
		c := compactedTopic{cluster}
		c.CreateTopicOn("t", []int32{2, 3}, "cleanup.policy=compact", "segment.ms=500",
			"delete.retention.ms=90000", "min.cleanable.dirty.ratio=0")
		old, other := c.Producer(kgo.TransactionalID("old")), c.Producer(kgo.TransactionalID("other"))
		c.put(c.Producer(), "first", "1")
		c.must(old.BeginTransaction())
		c.put(old, "doomed", "")
		c.must(old.EndTransaction(t.Context(), kgo.TryCommit))
		time.Sleep(100 * time.Millisecond)
		c.must(other.BeginTransaction())
		c.put(other, "other", "intact")
		c.must(other.EndTransaction(t.Context(), kgo.TryCommit))
		time.Sleep(100 * time.Millisecond)
		c.Node(3).Stop()
		c.churn()
		time.Sleep(90 * time.Second)
		c.Node(3).Properties = []string{"log.cleaner.backoff.ms=65000"}
		c.Node(3).Start()
		time.Sleep(68 * time.Second) // Node 3 compacts, and node 2 then removes the tombstone.
		c.churn()                    // Node 2 gives the marker a horizon.
		time.Sleep(90 * time.Second) // Node 3 compacts as far, before its own horizon.
		c.churn()
		c.wantBatch(2, 1, false)
		c.wantBatch(3, 1, true)
		c.wantStable(2)
		test(t, c)
	})
}

func TestCompactionAndARepairCopyNoTombstoneWithoutItsMarker(t *testing.T) {
	t.Parallel()
	runAfterATransactionalDelete(t, func(t *testing.T, c compactedTopic) {
		c.damage(t, 2, 0)
		c.Records("t", 0)
		time.Sleep(20 * time.Minute)
		c.churn()
		time.Sleep(10 * time.Minute) // Node 3 removes the tombstone, and its copy fits from then on.
		awaitRepair(c.Node(2))
		c.wantOn(2, map[string]string{"first": "1", "other": "intact"})
		c.wantStable(2)
	})
}

func TestCompactionAndARepairLeaveNoTombstoneWithoutItsMarker(t *testing.T) {
	t.Parallel()
	runAfterATransactionalDelete(t, func(t *testing.T, c compactedTopic) {
		c.damage(t, 3, 2, 3)
		time.Sleep(20 * time.Minute)
		c.wantCopiedAgainAndStable(3)
	})
}

// The replay after the first repair reads the damaged commit marker as an abort.
func TestDisk_RepairOfACommitMarkerShowsItsRecords(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 3}, func(t *testing.T, cluster *Cluster) {
		c := compactedTopic{cluster}
		c.CreateTopicOn("t", []int32{2, 3})
		producer := c.Producer(kgo.TransactionalID("x"))
		for _, key := range []string{"a", "b", "c"} {
			c.must(producer.BeginTransaction())
			c.put(producer, key, "value of "+key)
			c.must(producer.EndTransaction(t.Context(), kgo.TryCommit))
		}
		time.Sleep(time.Second)
		editSegment(t, c.Node(3), firstSegment, func(b []byte) []byte {
			v := batchAt(b, 3)
			v[len(v)-9] ^= 1 // the marker's type
			return corruptText("value of a")(b)
		})
		time.Sleep(5 * time.Minute)
		c.AwaitConverged("t", 0)
		c.wantOn(3, map[string]string{"a": "value of a", "b": "value of b", "c": "value of c"})
	})
}

// The replay after the first repair takes a damaged batch in an old segment for a transactional one.
func TestDisk_RepairEndsATransactionThatDamageOpened(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 3}, func(t *testing.T, cluster *Cluster) {
		c := compactedTopic{cluster}
		c.CreateTopicOn("t", []int32{2, 3}, "segment.ms=5000")
		plain, producer := c.Producer(), c.Producer(kgo.TransactionalID("x"))
		c.must(producer.BeginTransaction())
		c.put(producer, "a", "value of a")
		c.must(producer.EndTransaction(t.Context(), kgo.TryCommit))
		time.Sleep(100 * time.Millisecond)
		c.put(c.Producer(), "b", "1")
		c.put(plain, "c", "1")
		c.put(plain, "d", "1")
		c.churn()
		editSegment(t, c.Node(2), firstSegment, func(b []byte) []byte {
			batchAt(b, 3)[22] ^= 0x10 // the transactional attribute
			return corruptText("value of a")(b)
		})
		time.Sleep(20 * time.Minute)
		c.AwaitConverged("t", 0)
		c.wantStable(2)
	})
}
