package clustertest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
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
	Run(t, Config{Controllers: 1, Brokers: 3}, func(t *testing.T, cluster *Cluster) {
		c := compactedTopic{cluster}
		c.CreateTopicOn("t", []int32{2, 3, 4})
		producer := c.Producer()
		for range 3 {
			c.put(producer, "a", "earlier")
		}
		c.put(c.Producer(), "b", "other")
		replayDeletedDamage(t, c, 3, firstSegment, flipInBatch(2, 56, 1)) // Sequence 2 becomes 3.
		err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("next")}).FirstErr()
		if !errors.Is(err, kerr.OutOfOrderSequenceNumber) {
			t.Errorf("the next batch got %v", err)
		}
	})
}

func TestDamage_ADeletedMarkerFencesNobody(t *testing.T) {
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
