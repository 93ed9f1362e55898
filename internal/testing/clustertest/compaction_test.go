//go:build long

package clustertest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
)

// compactedTopic is the topic t, whose delete horizons pass within a second.
type compactedTopic struct{ *Cluster }

func runCompacted(t *testing.T, replicas []int32, test func(*testing.T, compactedTopic)) {
	runCompactedOn(t, Config{Controllers: 1, Brokers: 3}, replicas, test)
}

func runCompactedOn(t *testing.T, config Config, replicas []int32, test func(*testing.T, compactedTopic)) {
	config.Properties = []string{"log.cleaner.backoff.ms=500"}
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", replicas, "cleanup.policy=compact", "segment.ms=500", "delete.retention.ms=500",
			"min.cleanable.dirty.ratio=0")
		test(t, compactedTopic{c})
	})
}

// put writes a record, or a tombstone if value is empty.
func (c compactedTopic) put(producer *kgo.Client, key, value string) {
	c.t.Helper()
	r := &kgo.Record{Topic: "t", Key: []byte(key)}
	if value != "" {
		r.Value = []byte(value)
	}
	c.must(producer.ProduceSync(c.t.Context(), r).FirstErr())
}

// churn makes every running replica roll and compact several times.
func (c compactedTopic) churn() {
	producer := c.Client(kgo.DisableIdempotentWrite())
	defer producer.Close()
	for range 6 {
		time.Sleep(time.Second)
		c.put(producer, "filler", "x")
	}
	time.Sleep(time.Second)
}

func (c compactedTopic) onDisk(id int32, text string) bool {
	log, err := c.Node(id).Segments("t", 0)
	c.must(err)
	return bytes.Contains(log, []byte(text))
}

func (c compactedTopic) awaitGone(text string, ids ...int32) {
	c.t.Helper()
	c.Eventually(func(context.Context) (err error) {
		for _, id := range ids {
			if c.onDisk(id, text) {
				err = errors.Join(err, fmt.Errorf("node %d still has %q", id, text))
			}
		}
		return err
	})
}

// wantOn makes a replica the leader, and compares what a consumer then knows besides the filler.
func (c compactedTopic) wantOn(id int32, want map[string]string) {
	c.t.Helper()
	c.AwaitPartition("t", 0, func(p Partition) bool { return len(p.ISR) == len(p.Replicas) })
	for leader := c.Leader("t", 0); leader.ID != id; leader = c.Leader("t", 0) {
		leader.Stop()
	}
	got := map[string]string{}
	for _, r := range c.Records("t", 0) {
		if got[string(r.Key)] = string(r.Value); r.Value == nil || string(r.Key) == "filler" {
			delete(got, string(r.Key))
		}
	}
	if !maps.Equal(got, want) {
		c.t.Errorf("node %d serves %v, want %v", id, got, want)
	}
}

func TestCompactionKeepsATombstoneForAReplicaThatIsDown(t *testing.T) {
	t.Parallel()
	runCompacted(t, []int32{2, 3, 4}, func(t *testing.T, c compactedTopic) {
		producer := c.Producer()
		c.put(producer, "doomed", "old value")
		c.put(producer, "other", "1")
		c.Node(4).Stop()
		c.put(producer, "doomed", "")
		c.churn()
		for _, id := range []int32{2, 3} { // Each restarts, and compacts as the leader and as a follower.
			c.Node(id).Stop()
			c.Node(id).Start()
			c.AwaitISR("t", 0, 2, 3)
			c.churn()
			if c.onDisk(id, "old value") || !c.onDisk(id, "doomed") {
				t.Errorf("node %d has the old value, or lacks the tombstone", id)
			}
			if !strings.Contains(c.Node(id).Log(), "compaction keeps tombstones") {
				t.Errorf("node %d does not say that it is held up", id)
			}
		}
		c.Node(4).Start()
		c.churn()
		c.awaitGone("doomed", 2, 3, 4)
		c.wantOn(4, map[string]string{"other": "1"})
	})
}

func TestCompactionKeepsATombstoneThatAPowerLossTookFromAReplica(t *testing.T) {
	t.Parallel()
	runCompacted(t, []int32{2, 4}, func(t *testing.T, c compactedTopic) {
		producer := c.Producer()
		c.put(producer, "doomed", "old value")
		c.churn()
		c.put(producer, "doomed", "")
		if c.PowerOff(LoseUnsynced, c.Node(4)); !c.onDisk(4, "old value") {
			t.Fatal("the old value was not synced")
		}
		c.churn()
		c.Node(4).Start()
		c.wantOn(4, map[string]string{})
	})
}

func TestCompactionKeepsAnAbortMarkerForAReplicaThatIsDown(t *testing.T) {
	t.Parallel()
	runCompacted(t, []int32{2, 3, 4}, func(t *testing.T, c compactedTopic) {
		producer := c.Producer(kgo.TransactionalID("x"))
		c.must(producer.BeginTransaction())
		c.put(producer, "aborted", "1")
		c.Node(4).Stop()
		producer.Close()
		producer = c.Producer(kgo.TransactionalID("x"))
		c.must(producer.BeginTransaction())
		c.put(producer, "committed", "1")
		c.must(producer.EndTransaction(t.Context(), kgo.TryCommit))
		c.churn()
		c.awaitGone("aborted", 2, 3)
		c.Node(4).Start()
		c.wantOn(4, map[string]string{"committed": "1"})
	})
}

func TestCompactionKeepsATombstoneForANewReplicaThatHasFallenBehind(t *testing.T) {
	t.Parallel()
	runCompacted(t, []int32{2, 3}, func(t *testing.T, c compactedTopic) {
		producer := c.Producer()
		c.put(producer, "doomed", "old value")
		_, err := c.Admin().AlterPartitionAssignments(t.Context(),
			kadm.AlterPartitionAssignmentsReq{"t": {0: {2, 3, 4}}})
		c.must(err)
		c.AwaitConverged("t", 0)
		c.Net.Partition("node2", "node4") // Only the follower's cleaner still reaches the new replica.
		c.put(producer, "doomed", "")
		c.churn()
		if !strings.Contains(c.Node(3).Log(), "replicaCompactedTo") {
			t.Error("the follower does not say that the replica is behind")
		}
		c.Node(2).Stop()
		c.Net.Heal()
		c.Node(2).Start()
		c.wantOn(4, map[string]string{})
	})
}

// A cleaner that is turned off reports no progress, as Apache's brokers do.
func TestCompactionGoesOnBesideAReplicaThatReportsNoProgress(t *testing.T) {
	t.Parallel()
	runCompacted(t, []int32{2, 4}, func(t *testing.T, c compactedTopic) {
		c.Node(4).Stop()
		c.put(c.Producer(), "doomed", "")
		if c.churn(); !c.onDisk(2, "doomed") {
			t.Fatal("the tombstone is gone")
		}
		c.Node(4).Properties = []string{"log.cleaner.enable=false"}
		c.Node(4).Start()
		c.awaitGone("doomed", 2) // without another write
	})
}

func TestCompactionKeepsATombstoneInZooKeeperMode(t *testing.T) {
	t.Parallel()
	runCompactedOn(t, Config{ZooKeepers: 1, Brokers: 2}, []int32{1, 2}, func(t *testing.T, c compactedTopic) {
		c.Node(2).Stop()
		c.put(c.Client(kgo.DisableIdempotentWrite()), "doomed", "")
		if c.churn(); !c.onDisk(1, "doomed") {
			t.Fatal("the tombstone is gone")
		}
		c.Node(2).Start()
		c.churn()
		c.awaitGone("doomed", 1, 2)
	})
}

// The round replaces the clean segment first, and goes on after that segment's file has been removed.
func TestCompactionOutlastsTheDeleteDelay(t *testing.T) {
	t.Parallel()
	config := Config{Combined: 1, Properties: []string{
		"log.cleaner.backoff.ms=500", "log.cleaner.io.max.bytes.per.second=20000",
	}}
	Run(t, config, func(t *testing.T, cluster *Cluster) {
		c := compactedTopic{cluster}
		c.CreateTopicOn("t", []int32{1}, "cleanup.policy=compact", "segment.bytes=1048576",
			"min.cleanable.dirty.ratio=0")
		producer := c.Producer()
		c.put(producer, "a", incompressible(600_000))
		c.put(producer, "b", incompressible(600_000))
		time.Sleep(40 * time.Second) // The first round is under way, so the second takes all that follows.
		c.put(producer, "c", incompressible(600_000))
		c.put(producer, "d", incompressible(600_000))
		c.put(producer, "e", incompressible(600_000))
		c.put(producer, "doomed", "old value")
		c.put(producer, "doomed", "")
		c.put(producer, "f", incompressible(600_000))
		time.Sleep(20 * time.Minute)
		c.awaitGone("old value", 1)
	})
}

// Node 4 copies a log in which the first records of epoch 1 were superseded. Node 2 has others there.
func TestCompactionLetsACopyTruncateAFormerLeader(t *testing.T) {
	t.Parallel()
	runCompacted(t, []int32{2, 3, 4}, func(t *testing.T, c compactedTopic) {
		producer := c.Producer()
		c.put(producer, "a", "good")
		c.Node(4).Stop()
		c.Net.Partition(c.Node(2).Host, c.Node(3).Host)
		unreplicated := c.Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.put(unreplicated, "ghost", "not committed")
		c.Node(2).Kill()
		awaitLeader(c.Cluster, 3)
		c.Net.Heal()
		c.put(producer, "k", "superseded")
		c.put(producer, "k", "kept")
		c.churn()
		c.awaitGone("superseded", 3)
		c.Node(4).Start()
		c.AwaitISR("t", 0, 3, 4)
		c.Node(3).Stop()
		awaitLeader(c.Cluster, 4)
		c.Node(2).Start()
		c.Node(3).Start()
		c.wantOn(2, map[string]string{"a": "good", "k": "kept"})
	})
}

func TestCompactionHidesEmptiedEpochStartsFromConsumers(t *testing.T) {
	t.Parallel()
	runCompacted(t, []int32{2, 3}, func(t *testing.T, c compactedTopic) {
		c.put(c.Client(kgo.DisableIdempotentWrite()), "a", "first")
		for range 3 {
			c.Leader("t", 0).Stop()
			c.Start()
			c.AwaitISR("t", 0, 2, 3)
			c.put(c.Client(kgo.DisableIdempotentWrite()), "filler", "x")
		}
		c.churn()
		for offset := int64(0); offset < 10; {
			rest := fetchCommittedOnce(t, c.Leader("t", 0), offset, 1<<20).RecordBatches
			if len(rest) == 0 {
				t.Fatalf("no batch at offset %d", offset)
			}
			for ; len(rest) > 0; rest = rest[batch.View(rest).Size():] {
				if offset = int64(batch.View(rest).LastOffset()) + 1; batch.View(rest).Count() == 0 {
					t.Errorf("an empty batch ends at offset %d", offset)
				}
			}
		}
	})
}

// The fetch has opened the segment, and its read returns after two rounds have dropped the abort's index entry.
func TestCompactionDuringASlowFetchShowsNoAbortedRecord(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1, Properties: []string{"log.cleaner.backoff.ms=500"}}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{1}, "cleanup.policy=compact", "segment.ms=4000", "min.compaction.lag.ms=12000",
			"min.cleanable.dirty.ratio=0.01")
		producer := c.Producer(kgo.TransactionalID("x"))
		for i, key := range []string{"a", "aborted", "c", "d", "d"} {
			if key == "d" {
				time.Sleep(5100 * time.Millisecond)
			}
			c.must(producer.BeginTransaction())
			compactedTopic{c}.put(producer, key, "v")
			c.must(producer.EndTransaction(t.Context(), i != 1))
		}
		slow := make(chan struct{})
		c.Node(1).Faults().Fail(vfstest.OpRead, firstSegment, 1, vfstest.Fault{Until: slow})
		time.AfterFunc(9*time.Second, func() { close(slow) })
		got := fetchCommittedOnce(t, c.Node(1), 0, 1<<20)
		if got.ErrorCode != 0 || bytes.Contains(got.RecordBatches, []byte("aborted")) && len(got.AbortedTransactions) == 0 {
			t.Errorf("error %d, or an aborted record without its transaction", got.ErrorCode)
		}
	})
}

func TestCompactionOfALateTopicDoesNotStarveOthers(t *testing.T) {
	t.Parallel()
	config := Config{Combined: 1, Properties: []string{"log.cleaner.io.max.bytes.per.second=500000"}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(offsetsTopic, []int32{1}, "cleanup.policy=compact", "segment.ms=10000")
		c.CreateTopicOn("t", []int32{1}, "cleanup.policy=compact", "max.compaction.lag.ms=1000")
		producer := c.Producer()
		for i := range 10 {
			compactedTopic{c}.put(producer, fmt.Sprint(i), incompressible(100_000))
		}
		for i := range 300 {
			compactedTopic{c}.put(producer, "k", "v")
			commitOffset(c, "", -1, int64(i))
			time.Sleep(time.Second)
		}
		if n := len(c.Records(offsetsTopic, 0)); n > 100 {
			t.Errorf("%s has %d records of one key", offsetsTopic, n)
		}
	})
}

// The new value is in a sealed segment, and its marker in the active one.
func TestCompactionSyncsTheMarkerThatItReliesOn(t *testing.T) {
	t.Parallel()
	runCompacted(t, []int32{2, 3, 4}, func(t *testing.T, c compactedTopic) {
		setSegmentMs := func(ms string) {
			_, err := c.Admin().AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "segment.ms", Value: &ms}}, "t")
			c.must(err)
		}
		plain, txn := c.Producer(), c.Producer(kgo.TransactionalID("x"), kgo.TransactionTimeout(time.Minute))
		c.put(plain, "k", "old value")
		time.Sleep(time.Minute)
		c.must(txn.BeginTransaction())
		c.put(txn, "k", "new value")
		time.Sleep(10 * time.Second)
		c.put(plain, "filler", "x") // rolls
		setSegmentMs("5000000")
		time.Sleep(10 * time.Second)
		c.must(txn.EndTransaction(t.Context(), true))
		time.Sleep(time.Second)
		c.PowerOff(LoseUnsynced, c.Nodes...)
		c.Start()
		time.Sleep(3 * time.Minute)
		if !slices.ContainsFunc(c.Records("t", 0), func(r *kgo.Record) bool { return string(r.Key) == "k" }) {
			t.Error("k has neither value")
		}
	})
}
