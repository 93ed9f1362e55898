//go:build long

package clustertest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/batch"
)

// replayDeletedDamage deletes the records before an offset. Node 2 then replays damage among them, and leads.
func replayDeletedDamage(t *testing.T, c compactedTopic, offset int64, segment string, damage func([]byte) []byte) {
	c.must(deleteRecordsBefore(t, c.Node(2), offset))
	c.Node(2).Kill()
	editSegment(t, c.Node(2), segment, damage)
	c.Node(2).Start()
	time.Sleep(11 * time.Minute) // The preferred leader returns.
	awaitLeader(c.Cluster, 2)
}

func TestDamage_ADeletedBatchHasNoDuplicate(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 3}, func(t *testing.T, cluster *Cluster) {
		c := compactedTopic{cluster}
		c.CreateTopicOn("t", []int32{2, 3, 4})
		producer := c.Producer()
		for range 3 {
			c.put(producer, "a", "earlier")
		}
		c.put(c.Producer(), "b", "other")
		replayDeletedDamage(t, c, 3, firstSegment, flipInBatch(2, sequenceByte, 1)) // Sequence 2 becomes 3.
		err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("next")}).FirstErr()
		if !errors.Is(err, kerr.OutOfOrderSequenceNumber) {
			t.Errorf("the next batch got %v", err)
		}
	})
}

func TestDamage_ADeletedMarkerFencesNobody(t *testing.T) {
	t.Parallel()
	for field, position := range map[string]int{"producerEpoch": 52, "coordinatorEpoch": 76} {
		t.Run(field, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, cluster *Cluster) {
				c := compactedTopic{cluster}
				txn := commitAcrossSegments(c, "min.insync.replicas=1")
				replayDeletedDamage(t, c, markerOffset+1, commitSegment, flipInBatch(markerOffset, position, 0x40))
				c.must(txn.BeginTransaction())
				c.put(txn, "next", "committed")
				c.must(txn.EndTransaction(t.Context(), kgo.TryCommit))
				time.Sleep(time.Minute)
				if r := fetchCommittedOnce(t, c.Node(2), markerOffset+1, 1<<20); r.LastStableOffset != 8 {
					t.Errorf("last stable offset %d, want 8", r.LastStableOffset)
				}
			})
		})
	}
}

// The producer first writes after the restart, so the hole cannot be why its transaction is refused.
func TestDamage_AnUnaffectedProducerLearnsThatItIsFenced(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, cluster *Cluster) {
		c := compactedTopic{cluster}
		c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=1")
		c.put(c.Producer(), "k", "spoiled")
		c.put(c.Producer(), "k", "intact")
		txn := c.Producer(kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Second))
		_, _, err := txn.ProducerID(t.Context())
		c.must(err)
		replayDamaged(t, c, firstSegment, corruptText("spoiled"))
		c.put(c.Producer(), "k", "Node 2 leads.")
		c.must(txn.BeginTransaction())
		c.put(txn, "k", "times out")
		time.Sleep(time.Minute)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := txn.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(); !errors.Is(err, kerr.InvalidProducerEpoch) {
			t.Errorf("the fenced producer got %v", err)
		}
	})
}

// Zeros cover a deleted commit marker and the batch after it. The repair of a later batch replays them.
func TestDamage_AClearedDeletedMarkerReopensNothing(t *testing.T) { clearDeletedMarker(t, 5, "delete") }

// The batch after the marker is not deleted. Its repair leaves a gap where the marker was.
func TestDamage_ARepairAcrossTheLogStartReopensNothing(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"delete", "compact,delete"} {
		t.Run(policy, func(t *testing.T) { clearDeletedMarker(t, 3, policy) })
	}
}

func clearDeletedMarker(t *testing.T, logStart int64, policy string) {
	Run(t, Config{Controllers: 1, Brokers: 3}, func(t *testing.T, cluster *Cluster) {
		c, n := compactedTopic{cluster}, cluster.Node(2)
		c.CreateTopicOn("t", []int32{2, 3, 4}, "cleanup.policy="+policy)
		plain := c.Producer(kgo.DisableIdempotentWrite())
		for _, value := range []string{"deleted", "spoiled"} { // at the offsets 1 and 5
			txn := c.Producer(kgo.TransactionalID(value))
			c.put(plain, "k", "before")
			c.must(txn.BeginTransaction())
			c.put(txn, "k", value)
			c.must(txn.EndTransaction(t.Context(), kgo.TryCommit))
			time.Sleep(100 * time.Millisecond) // for the marker
			c.put(plain, "k", "after")
		}
		c.must(deleteRecordsBefore(t, n, logStart))
		editSegment(t, n, firstSegment, func(log []byte) []byte {
			marker, next := batchAt(log, 2), batchAt(log, 3)
			clear(marker)
			clear(next)
			return corruptText("spoiled")(log)
		})
		fetchCommittedOnce(t, n, logStart, 1<<20)
		time.Sleep(11 * time.Minute)
		awaitLeader(cluster, 2)
		if r := fetchCommittedOnce(t, n, 5, 1<<20); r.LastStableOffset != 8 {
			t.Errorf("last stable offset %d, want 8", r.LastStableOffset)
		}
	})
}

// One bit turns the deleted sequence 0 into 4, which then arrives before 3.
func TestDamage_OnlyIntactDeletedBatchesAreRestored(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		c.CreateTopicOn("t", []int32{2})
		for sequence := range int32(3) {
			produceSequence(t, c, n, sequence)
		}
		c.Produce("t", 0, "keeps the segment")
		c.must(deleteRecordsBefore(t, n, 3))
		n.Stop()
		editSegment(t, n, firstSegment, flipInBatch(0, sequenceByte, 4))
		n.Start()
		awaitLeader(c, 2)
		if r := sendSequence(t, c, n, 4); r.ErrorCode != kerr.OutOfOrderSequenceNumber.Code {
			t.Errorf("sequence 4 got %+v", r)
		}
		if got := produceSequence(t, c, n, 1); got != 1 {
			t.Errorf("the retry of an intact deleted batch got offset %d, want 1", got)
		}
	})
}

// The log starts within the producer's first batch, whose sequence is damaged from 0 to 8.
func TestDamage_ABatchAcrossTheLogStartHasNoDuplicate(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		c.CreateTopicOn("t", []int32{2})
		records := []batch.Record{{Value: make([]byte, 100)}, {OffsetDelta: 1}}
		for _, sequence := range []int32{0, 2, 4} {
			sendRecords(t, c, n, sequence, records)
		}
		c.must(deleteRecordsBefore(t, n, 1))
		n.Stop()
		editSegment(t, n, firstSegment, flipInBatch(0, sequenceByte, 8))
		n.Start()
		awaitLeader(c, 2)
		if r := sendRecords(t, c, n, 8, records); r.ErrorCode != kerr.OutOfOrderSequenceNumber.Code {
			t.Errorf("sequence 8 got %+v", r)
		}
	})
}

// A transaction has a record at 0 and its marker at 3, which the other replica has emptied. The log starts at 2,
// inside a plain batch, so a copy of the offsets 1 to 3 has no gap at which a replay would close the transaction.
func TestDamage_ACopyWithoutAGapAtTheLogStartReopensNothing(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 3, Properties: []string{"log.cleaner.backoff.ms=500"}}
	Run(t, config, func(t *testing.T, cluster *Cluster) {
		c := compactedTopic{cluster}
		c.CreateTopicOn("t", []int32{2, 3}, "cleanup.policy=compact,delete", "segment.ms=500",
			"delete.retention.ms=90000", "min.cleanable.dirty.ratio=0")
		old, other := c.Producer(kgo.TransactionalID("old")), c.Producer(kgo.TransactionalID("other"))
		c.must(old.BeginTransaction())
		c.put(old, "doomed", "")
		c.must(c.Producer(kgo.ProducerLinger(50*time.Millisecond)).ProduceSync(t.Context(),
			&kgo.Record{Topic: "t", Key: []byte("a"), Value: []byte("1")},
			&kgo.Record{Topic: "t", Key: []byte("b"), Value: []byte("1")}).FirstErr())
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
		time.Sleep(68 * time.Second)
		c.churn()
		time.Sleep(90 * time.Second)
		c.churn()
		c.wantBatch(2, 2, false)
		c.must(deleteRecordsBefore(t, c.Node(2), 2))
		c.damage(t, 3, 1, 3)
		time.Sleep(20 * time.Minute)
		c.wantCopiedAgainAndStable(3)
	})
}
