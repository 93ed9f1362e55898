//go:build long

package clustertest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The transaction of commitAcrossSegments has its record in the first segment, and its marker in the second.
const (
	committedOffset = 1
	markerOffset    = 4
)

var commitSegment = strings.Replace(firstSegment, "0.log", "3.log", 1)

// commitAcrossSegments writes the offsets 0 to 5 to a new topic on nodes 2 and 3.
func commitAcrossSegments(c compactedTopic, configs ...string) (txn *kgo.Client) {
	c.CreateTopicOn("t", []int32{2, 3}, append(configs, "min.cleanable.dirty.ratio=0", "segment.bytes=1048576")...)
	txn, plain := c.Producer(kgo.TransactionalID("x")), c.Producer(kgo.ProducerBatchCompression(kgo.NoCompression()))
	_, _, err := txn.ProducerID(c.t.Context())
	c.must(err)
	large := strings.Repeat("x", 600<<10)
	c.must(txn.BeginTransaction())
	c.put(plain, "first", "1")
	c.put(txn, "committed", "precious")
	c.put(plain, "a", large)
	c.put(plain, "b", large)
	c.must(txn.EndTransaction(c.t.Context(), kgo.TryCommit))
	time.Sleep(100 * time.Millisecond) // for the marker
	c.put(plain, "after", "intact")
	return txn
}

func abortOneRecord(c compactedTopic, txn *kgo.Client) {
	c.must(txn.BeginTransaction())
	c.put(txn, "aborted", "never")
	c.must(txn.EndTransaction(c.t.Context(), kgo.TryAbort))
	time.Sleep(time.Second)
}

// wantCommitOnNode2 makes node 2 the leader, and reads the committed record from it.
func wantCommitOnNode2(t *testing.T, c compactedTopic) {
	t.Helper()
	c.AwaitISR("t", 0, 2, 3)
	c.Node(3).Stop()
	awaitLeader(c.Cluster, 2)
	if !c.onDisk(2, "precious") {
		t.Error("the committed record was deleted")
	}
	r := fetchCommittedOnce(t, c.Node(2), committedOffset, 100)
	if r.ErrorCode != 0 || len(r.RecordBatches) == 0 || len(r.AbortedTransactions) > 0 {
		t.Errorf("the committed record: error %d, %d bytes, aborted %+v", r.ErrorCode, len(r.RecordBatches),
			r.AbortedTransactions)
	}
}

var markerDamage = map[string]func(marker []byte){
	"producer":   func(v []byte) { v[producerIDByte] ^= 0x40 },
	"attributes": func(v []byte) { v[attributesByte] ^= 0x20 },
	"type":       func(v []byte) { v[len(v)-9] ^= 1 },
}

func editMarker(damage func(marker []byte)) func([]byte) []byte {
	return func(log []byte) []byte {
		damage(batchAt(log, markerOffset))
		return log
	}
}

// The start after a kill replays the damaged marker. While the intact replica is down, the producer aborts
// its next transaction.
func TestDamage_ADamagedCommitHidesNoRecord(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"compact", "delete"} {
		for field, damage := range markerDamage {
			t.Run(policy+"/"+field, func(t *testing.T) {
				Run(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, cluster *Cluster) {
					c := compactedTopic{cluster}
					txn := commitAcrossSegments(c, "cleanup.policy="+policy, "segment.ms=5000", "min.insync.replicas=1")
					replayDamaged(t, c, commitSegment, editMarker(damage))
					abortOneRecord(c, txn)
					consumer := c.Client(kgo.FetchIsolationLevel(kgo.ReadCommitted()),
						kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().AtStart()}}))
					got := pollOffsets(t, consumer, time.Minute)
					c.Node(3).Start()
					got = append(got, pollOffsets(t, consumer, 2*time.Minute)...)
					if want := []int64{0, 1, 2, 3, 5}; !slices.Equal(got, want) {
						t.Errorf("a read_committed consumer got the offsets %v, want %v", got, want)
					}
					wantCommitOnNode2(t, c)
				})
			})
		}
	}
}

func pollOffsets(t *testing.T, consumer *kgo.Client, d time.Duration) (offsets []int64) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { offsets = append(offsets, r.Offset) })
	}
	return offsets
}

// The marker's damage is not known yet when the repair of an earlier batch replays the producers.
func TestDamage_AReplayDoesNotJoinACommitToALaterAbort(t *testing.T) {
	t.Parallel()
	for field, damage := range markerDamage {
		t.Run(field, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 3}, func(t *testing.T, cluster *Cluster) {
				c, n := compactedTopic{cluster}, cluster.Node(2)
				abortOneRecord(c, commitAcrossSegments(c, "cleanup.policy=compact", "segment.ms=500"))
				c.churn()
				time.Sleep(20 * time.Second)
				editSegment(t, n, firstSegment, flipInBatch(0, producerIDByte, 1))
				editSegment(t, n, commitSegment, editMarker(damage))
				fetchCommittedOnce(t, n, 0, 100) // finds only the earlier damage
				time.Sleep(1500 * time.Millisecond)
				c.churn()
				time.Sleep(3 * time.Minute)
				wantCommitOnNode2(t, c)
			})
		})
	}
}

// The repair of the marker cannot correct the abort, because the later hole lies within it. That hole has no
// producer, so its own repair would not need a replay.
func TestDamage_TheLastRepairCorrectsAnAbort(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, cluster *Cluster) {
		c := compactedTopic{cluster}
		txn := commitAcrossSegments(c, "min.insync.replicas=1")
		c.put(c.Producer(kgo.DisableIdempotentWrite()), "between", "intact")
		c.put(c.Producer(kgo.DisableIdempotentWrite()), "last", "spoiled")
		replayDamaged(t, c, commitSegment, func(log []byte) []byte {
			return corruptText("spoiled")(flipInBatch(markerOffset, attributesByte, 0x20)(log))
		})
		abortOneRecord(c, txn)
		c.Node(3).Start()
		time.Sleep(2 * time.Minute)
		wantCommitOnNode2(t, c)
	})
}

// replayDamaged makes node 2 the only running replica, after a start that has replayed a damaged batch.
func replayDamaged(t *testing.T, c compactedTopic, segment string, damage func([]byte) []byte) {
	c.Node(3).Stop()
	c.Node(2).Kill()
	editSegment(t, c.Node(2), segment, damage)
	c.Node(2).Start()
	awaitLeader(c.Cluster, 2)
}

// The damaged marker shows the next transaction as open already, so that nobody would add the partition to it,
// or it shows epochs that would fence the producer or its coordinator.
func TestDamage_TheNextTransactionGetsItsMarker(t *testing.T) {
	t.Parallel()
	for field, at := range map[string]struct {
		position int
		bit      byte
	}{"attributes": {attributesByte, 0x20}, "producerEpoch": {52, 0x40}, "coordinatorEpoch": {76, 0x40}} {
		t.Run(field, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, cluster *Cluster) {
				c := compactedTopic{cluster}
				txn := commitAcrossSegments(c, "min.insync.replicas=1")
				replayDamaged(t, c, commitSegment, flipInBatch(markerOffset, at.position, at.bit))
				done := make(chan error)
				go func() {
					done <- errors.Join(txn.BeginTransaction(),
						txn.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(),
						txn.EndTransaction(t.Context(), kgo.TryCommit))
				}()
				time.Sleep(35 * time.Second) // Node 2 first waits 30 s to catch up from node 3.
				c.Node(3).Start()
				c.must(<-done)
				consumer := c.Client(kgo.FetchIsolationLevel(kgo.ReadCommitted()),
					kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().AtStart()}}))
				if got, want := pollOffsets(t, consumer, 2*time.Minute), []int64{0, 1, 2, 3, 5, 6}; !slices.Equal(got, want) {
					t.Errorf("a read_committed consumer got the offsets %v, want %v", got, want)
				}
			})
		})
	}
}

// The damage turns the last batch's sequence into that of the next one, or opens a transaction.
func TestDamage_AnIdempotentProducerLosesNoBatch(t *testing.T) {
	t.Parallel()
	for field, damage := range map[string]func([]byte) []byte{
		"sequence": flipInBatch(2, sequenceByte, 1), "attributes": flipInBatch(0, attributesByte, 0x10),
	} {
		t.Run(field, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, cluster *Cluster) {
				c := compactedTopic{cluster}
				c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=1")
				producer := c.Producer()
				for range 3 {
					c.put(producer, "a", "earlier")
				}
				c.put(c.Producer(), "b", "other")
				replayDamaged(t, c, firstSegment, damage)
				done := make(chan error)
				go func() {
					done <- producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("next")}).FirstErr()
				}()
				time.Sleep(35 * time.Second) // Node 2 first waits 30 s to catch up from node 3.
				c.Node(3).Start()
				c.must(<-done)
				if time.Sleep(time.Minute); !c.onDisk(2, "next") || !c.onDisk(3, "next") {
					t.Error("the acknowledged record is not in both logs")
				}
			})
		})
	}
}

// The abort has no record here, so the replay after the repair finds no transaction for it.
func TestDamage_AnEmptyAbortDoesNotKeepACommitHidden(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, cluster *Cluster) {
		c := compactedTopic{cluster}
		txn := commitAcrossSegments(c, "cleanup.policy=compact", "segment.ms=5000", "min.insync.replicas=1")
		c.must(txn.BeginTransaction())
		if txn.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr() == nil {
			t.Fatal("a record without a key was accepted")
		}
		c.must(txn.EndTransaction(t.Context(), kgo.TryAbort))
		time.Sleep(time.Second)
		replayDamaged(t, c, commitSegment, flipInBatch(markerOffset, attributesByte, 0x20))
		fetchCommittedOnce(t, c.Node(2), 0, 100)
		c.Node(3).Start()
		time.Sleep(time.Minute)
		c.churn()
		time.Sleep(time.Minute)
		wantCommitOnNode2(t, c)
	})
}

// A batch without a producer, between the commit and the abort, is damaged on both replicas for good.
func TestDamage_ALastingHoleDoesNotKeepACommitHidden(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, cluster *Cluster) {
		c := compactedTopic{cluster}
		txn, plain := commitAcrossSegments(c, "min.insync.replicas=1"), c.Producer(kgo.DisableIdempotentWrite())
		c.put(plain, "between", "spoiled")
		c.put(plain, "last", "intact")
		editSegment(t, c.Node(3), commitSegment, corruptText("spoiled"))
		replayDamaged(t, c, commitSegment, func(log []byte) []byte {
			return corruptText("spoiled")(flipInBatch(markerOffset, producerIDByte, 0x40)(log))
		})
		abortOneRecord(c, txn)
		c.Node(3).Start()
		time.Sleep(3 * time.Minute)
		wantCommitOnNode2(t, c)
	})
}

// A raised count must not make the hole, and with it the log, longer than any replica's log.
func TestDamage_ACountInTheLastBatchOfALeader(t *testing.T) {
	t.Parallel()
	for field, position := range map[string]int{"lastOffsetDelta": 26, "count": 60} {
		t.Run(field, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
				c.CreateTopicOn("t", []int32{2, 3, 4}, "min.insync.replicas=2")
				for _, v := range []string{"first", "second", "third"} {
					c.Produce("t", 0, v)
				}
				for _, id := range []int32{4, 3, 2} {
					time.Sleep(300 * time.Millisecond)
					c.Node(id).Kill()
				}
				editSegment(t, c.Node(2), firstSegment, flipInBatch(2, position, 4))
				c.Start(c.Nodes[1:]...)
				time.Sleep(2 * time.Minute)
				c.AwaitISR("t", 0, 2, 3, 4)
				if got := c.Records("t", 0); len(got) != 3 {
					t.Errorf("got %d of 3 records", len(got))
				}
			})
		})
	}
}

// The abort is indexed without the transaction's first batch, whose producer id is damaged. The repair of that
// batch cannot correct the entry while the next hole lies between the two.
func TestDamage_TheLastRepairExtendsAnAbort(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, cluster *Cluster) {
		c := compactedTopic{cluster}
		c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=1")
		txn, plain := c.Producer(kgo.TransactionalID("x")), c.Producer(kgo.DisableIdempotentWrite())
		c.put(plain, "k", "first")
		c.must(txn.BeginTransaction())
		c.put(txn, "k", "aborted")
		for _, value := range []string{"intact", "spoiled", "intact"} {
			c.put(plain, "k", value)
		}
		c.put(txn, "k", "aborted")
		replayDamaged(t, c, firstSegment, func(log []byte) []byte {
			return flipInBatch(1, producerIDByte, 0x40)(corruptText("spoiled")(log))
		})
		c.must(txn.EndTransaction(t.Context(), kgo.TryAbort))
		time.Sleep(30 * time.Second)
		c.Node(3).Start()
		time.Sleep(3 * time.Minute)
		c.Node(3).Stop()
		awaitLeader(cluster, 2)
		if got := fetchCommittedOnce(t, c.Node(2), 0, 1<<20).AbortedTransactions; len(got) != 1 || got[0].FirstOffset != 1 {
			t.Errorf("aborted transactions %+v, want one from offset 1", got)
		}
	})
}
