//go:build long

package clustertest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/objectstore/storetest"
)

// runWithStore is runTiered for a test that creates the topic t itself.
func runWithStore(t *testing.T, config Config, test func(*testing.T, tieredCluster)) {
	config.Properties = append(config.Properties, tieringProperties...)
	Run(t, config, func(t *testing.T, c *Cluster) { test(t, tieredCluster{c}) })
}

// hideObjects empties the store, as if the brokers had been given another one.
func (c tieredCluster) hideObjects() (restore func()) {
	objects := c.Store.Objects()
	for key := range objects {
		c.Store.Set(key, nil)
	}
	return func() {
		for key, content := range objects {
			c.Store.Set(key, content)
		}
	}
}

func TestTiered_FollowerKeepsSegmentsThatItsStoreLacks(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2, 3}, "", func(t *testing.T, c tieredCluster) {
		c.Store.SetFault(storetest.Down, c.Node(3).Host)
		c.addSegments("a")
		c.hideObjects()
		c.Store.SetFault(storetest.Healthy)
		time.Sleep(2 * time.Minute)
		awaitLogged(c.Cluster, c.Node(3), "lacks a segment that broker 2 has copied")
		c.Node(2).Stop()
		wantValues(t, c.Consume("t", 0), "a")
	})
}

func TestTiered_LeaderDoesNotContinueTheLogInAnotherStore(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2}, "", func(t *testing.T, c tieredCluster) {
		c.addSegments("a")
		restore := c.hideObjects()
		c.Produce("t", 0, "b")
		awaitLogged(c.Cluster, c.Node(2), "Give all brokers the same store")
		c.awaitSegments()
		restore()
		c.awaitRemote()
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

func TestTiered_AbortAcrossTiersSurvivesACrashOfAOnceCompactedLog(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 3, Properties: []string{"log.cleaner.backoff.ms=500"}}
	runWithStore(t, config, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn("t", []int32{2}, "cleanup.policy=compact", "segment.ms=500", "min.cleanable.dirty.ratio=0")
		for _, key := range []string{"a", "b"} {
			record := &kgo.Record{Topic: "t", Key: []byte(key), Value: []byte(key)}
			c.must(c.Client(kgo.DisableIdempotentWrite()).ProduceSync(t.Context(), record).FirstErr())
			time.Sleep(3 * time.Second)
		}
		c.must(c.alter("cleanup.policy=delete", "remote.storage.enable=true", "local.retention.ms=1000",
			"segment.ms=3600000"))
		c.awaitRemote()
		producer := c.begin("x")
		c.transact(producer, "aborted")
		time.Sleep(5 * time.Second)
		c.must(c.alter("local.retention.ms=3600000", "local.retention.bytes=1"))
		c.must(producer.EndTransaction(t.Context(), kgo.TryAbort))
		c.awaitOffset(partition.EarliestLocal, 3)
		n := c.Node(2)
		n.Kill()
		n.Start()
		wantValues(t, c.Consume("t", 0), "a", "b")
		c.PowerOff(KeepUnsynced, n)
		n.Start()
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

func TestTiered_CatchUpFromAReplicaThatMissedAnExpiry(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
		c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "local.retention.ms=1000")
		c.addSegments("a")
		time.Sleep(time.Minute)
		c.addSegments("b")
		c.must(c.alter("local.retention.ms=49000"))
		c.Produce("t", 0, "c")
		time.Sleep(2 * time.Second)
		c.Node(3).Stop()
		c.must(c.alter("retention.ms=50000"))
		c.awaitSegments(1)
		c.must(c.alter("retention.ms=-1"))
		c.Node(2).Kill()
		c.Node(2).Wipe()
		c.Start()
		wantValues(t, c.Consume("t", 0), "b", "c")
	})
}

func TestTiered_CatchUpOutlastsAStoreOutage(t *testing.T) {
	t.Parallel()
	for _, fault := range []storetest.Fault{storetest.Down, storetest.Hung} {
		t.Run(string(fault), func(t *testing.T) {
			runTiered(t, []int32{2, 3}, "unclean.leader.election.enable=true", func(t *testing.T, c tieredCluster) {
				c.addSegments("a", "b")
				c.Node(3).Stop()
				c.Node(2).Kill()
				c.Node(2).Wipe()
				c.Store.SetFault(fault)
				c.Node(2).Start()
				c.Node(3).Start()
				time.Sleep(2 * time.Minute)
				awaitLogged(c.Cluster, c.Node(2), "restoring a replica from remote storage failed")
				c.Store.SetFault(storetest.Healthy)
				wantValues(t, c.Consume("t", 0), "a", "b")
			})
		})
	}
}

func TestTiered_LostRecordOfAFinishedCopyDeletesNothing(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{3, 4}, "unclean.leader.election.enable=true")
		c.CreateTopicOn("t", []int32{2}, "remote.storage.enable=true", "local.retention.ms=1000")
		c.Store.SetFault(storetest.Down)
		c.Produce("t", 0, "a", "b")
		time.Sleep(5 * time.Second)
		c.Node(4).Stop()
		c.Store.SetFault(storetest.Healthy)
		c.awaitRemote()
		c.Node(3).Kill()
		c.Node(4).Start()
		time.Sleep(90 * time.Second)
		c.wantOffset(partition.Earliest, 0)
		c.awaitSegments(0)
	})
}

// tierWithAFollowerAhead tiers the topic t after the retention of replica 3 has deleted a to c. It returns when
// replica 2 has copied a.
func (c tieredCluster) tierWithAFollowerAhead() {
	c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
	c.setBrokerConfig("log.retention.bytes", "1", 3)
	c.CreateTopicOn("t", []int32{2, 3}, "segment.ms=1")
	for _, v := range []string{"a", "b", "c", "d"} {
		c.Produce("t", 0, v)
		time.Sleep(2 * time.Second)
	}
	c.Store.SetFault(storetest.Slow, c.Node(2).Host)
	c.must(c.alter("remote.storage.enable=true", "retention.bytes=-1", "retention.ms=-1"))
	time.Sleep(600 * time.Millisecond)
	c.fetch(c.Node(3), "t") // A read that misses must not change anything.
	c.awaitOffset(partition.LatestTiered, 0)
}

func TestTiered_FollowerWhoseRetentionWasAhead(t *testing.T) {
	t.Parallel()
	loseLeader := func(c tieredCluster) {
		c.Node(2).Kill()
		c.Node(2).Wipe()
		c.Store.SetFault(storetest.Healthy)
	}
	for name, test := range map[string]struct {
		then func(tieredCluster)
		want []string
	}{
		"leads after the copies": {func(c tieredCluster) {
			c.awaitOffset(partition.LatestTiered, 2)
			c.Node(2).Stop()
		}, []string{"a", "b", "c", "d"}},
		"leads before them": {loseLeader, []string{"d"}},
		"is the source of a catch-up": {func(c tieredCluster) {
			c.Store.SetFault(storetest.Down)
			c.Node(3).Stop()
			loseLeader(c)
		}, []string{"d"}},
	} {
		t.Run(name, func(t *testing.T) {
			runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
				c.tierWithAFollowerAhead()
				test.then(c)
				c.Start()
				c.AwaitISR("t", 0, 2, 3)
				time.Sleep(10 * time.Second)
				wantValues(t, c.Consume("t", 0), test.want...)
			})
		})
	}
}

func TestTiered_CatchUpReadsNoRemoteRecords(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2, 3}, "", func(t *testing.T, c tieredCluster) {
		c.addSegments("a", "b")
		c.Node(3).Stop()
		c.Node(2).Kill()
		c.Node(2).Wipe()
		c.Start()
		c.Produce("t", 0, "c")
		if reads := c.Store.Reads(tiering.SuffixLog); reads > 0 {
			t.Errorf("%d reads of remote records", reads)
		}
		wantValues(t, c.Consume("t", 0), "a", "b", "c")
	})
}

func TestTiered_OldLocalTimestampExpiresNoRemoteSegment(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2}, "", func(t *testing.T, c tieredCluster) {
		c.addSegments("a")
		c.must(c.alter("remote.log.copy.disable=true", "local.retention.ms=-2"))
		time.Sleep(2 * time.Second)
		old := &kgo.Record{Topic: "t", Value: []byte("old"), Timestamp: time.Now().Add(-8 * 24 * time.Hour)}
		c.must(c.Producer().ProduceSync(t.Context(), old).FirstErr())
		time.Sleep(10 * time.Second)
		wantValues(t, c.Consume("t", 0), "a", "old")
	})
}

func TestTiered_RebuiltQuorumKeepsTheObjectsOfAnUnknownTopic(t *testing.T) {
	t.Parallel()
	runWithStore(t, Config{Controllers: 3, Brokers: 1}, func(t *testing.T, c tieredCluster) {
		broker := c.Node(4)
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4})
		time.Sleep(5 * time.Second)
		c.Node(3).Stop()
		c.CreateTopicOn("t", []int32{4}, "remote.storage.enable=true", "local.retention.ms=1000")
		c.addSegments("a")
		broker.Stop()
		c.PowerOff(KeepUnsynced, c.Node(1), c.Node(2))
		c.Node(3).rebuildQuorum(storage.RebuildOptions{})
		c.Node(3).Start()
		if broker.Launch(); broker.AwaitStarted() == nil {
			t.Fatal("the broker has not noticed the loss")
		}
		broker.AcceptLosses()
		broker.Start()
		awaitLogged(c.Cluster, broker, "keeping the remote segments of an unknown topic")
		c.awaitSegments(0)
	})
}

func TestTiered_MetadataTopicKeepsItsPartitions(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2}, "", func(t *testing.T, c tieredCluster) {
		c.addSegments("a")
		results, err := c.Admin().CreatePartitions(t.Context(), 1, tiering.MetadataTopic)
		c.must(err)
		if message := results[tiering.MetadataTopic].ErrMessage; !strings.Contains(message, "unreadable") {
			t.Fatalf("adding a partition gave %q", message)
		}
	})
}

func TestTiered_SlowReaderOfManyPartitionsLeavesRoomForOthers(t *testing.T) {
	t.Parallel()
	config := Config{Combined: 1, Properties: []string{"kalda.remote.cache.bytes=4194304"}}
	runWithStore(t, config, func(t *testing.T, c tieredCluster) {
		const partitions, each = 8, 3
		c.CreateTopic("wide", partitions, 1, "remote.storage.enable=true", "local.retention.ms=1000")
		c.CreateTopic("t", 1, 1, "remote.storage.enable=true", "local.retention.ms=1000")
		producer := c.Producer(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for i := range int32(partitions * each) {
			record := &kgo.Record{Topic: "wide", Partition: i % partitions, Value: make([]byte, 300_000)}
			c.must(producer.ProduceSync(t.Context(), record).FirstErr())
		}
		c.addSegments("a")
		n, req := c.Node(1), kmsg.NewPtrFetchRequest()
		req.Topics = []kmsg.FetchRequestTopic{{TopicID: n.Server().Image().Topic("wide").ID}}
		for i := range int32(partitions) {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.PartitionMaxBytes = i, 400_000
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
		}
		slow := c.Client().Broker(1)
		for range 10 { // It never gets to the end of a block.
			_, err := req.RequestWith(t.Context(), slow)
			c.must(err)
			time.Sleep(100 * time.Millisecond)
		}
		if answers, _ := c.fetch(n, "t"); len(answers[0].RecordBatches) == 0 {
			t.Fatalf("the other reader got %+v", answers[0])
		}
	})
}

// The local start of replica 3 is inside the remote segment of offsets 0 to 3. After a power cut, so is its end.
func TestTiered_CatchUpFromASourceThatEndsInsideARemoteSegment(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
		c.setBrokerConfig("log.roll.ms", "1000", 3)
		c.setBrokerConfig("log.local.retention.bytes", "1", 3)
		c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true")
		for _, v := range []string{"a", "b", "c"} {
			if v == "c" { // A restart syncs the earlier records.
				c.Node(3).Stop()
				c.Node(3).Start()
				c.AwaitISR("t", 0, 2, 3)
				time.Sleep(2 * time.Second)
			}
			c.Produce("t", 0, v)
			time.Sleep(2 * time.Second)
		}
		c.setBrokerConfig("log.roll.ms", "3600000", 3)
		time.Sleep(7 * time.Second)
		c.Produce("t", 0, "d")
		c.setBrokerConfig("log.local.retention.ms", "1000", 2)
		c.awaitRemote()
		c.PowerOff(LoseUnsynced, c.Node(3))
		time.Sleep(40 * time.Second)
		c.Node(2).Kill()
		c.Node(2).Wipe()
		c.Start()
		wantValues(t, c.Consume("t", 0), "a", "b", "c", "d")
	})
}

// An unclean election cuts off the end of the remote segment in which the local log of replica 3 begins.
func TestTiered_CatchUpFromASourceThatDivergesInsideARemoteSegment(t *testing.T) {
	t.Parallel()
	for _, earlier := range [][]string{nil, {"earlier"}} {
		t.Run(fmt.Sprint(earlier), func(t *testing.T) {
			runWithStore(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, c tieredCluster) {
				c.divergeInsideARemoteSegment(earlier)
				c.Node(3).Stop()
				c.Node(4).Kill()
				c.Node(4).Wipe()
				c.Node(2).Wipe()
				c.Node(4).Start()
				c.Start()
				c.AwaitISR("t", 0, 2, 3, 4)
				wantValues(t, c.Consume("t", 0), append(earlier, "a", "b", "c", "x")...)
			})
		})
	}
}

func TestTiered_NewFollowerOfALeaderThatDivergesInsideARemoteSegment(t *testing.T) {
	t.Parallel()
	runWithStore(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, c tieredCluster) {
		c.divergeInsideARemoteSegment(nil)
		c.Node(4).Stop()
		c.Node(2).Wipe()
		c.Node(2).Start()
		c.AwaitISR("t", 0, 2, 3)
		c.Node(3).Stop()
		wantValues(t, c.Consume("t", 0), "a", "b", "c", "x")
	})
}

// divergeInsideARemoteSegment leaves replica 4 leading, replica 3 in sync and replica 2 down.
func (c tieredCluster) divergeInsideARemoteSegment(earlier []string) {
	c.CreateTopicOn(tiering.MetadataTopic, []int32{5}, "retention.ms=-1")
	c.setBrokerConfig("log.roll.ms", "1000", 3)
	c.setBrokerConfig("log.local.retention.bytes", "1", 3)
	c.CreateTopicOn("t", []int32{2, 4, 3}, "remote.storage.enable=true", "unclean.leader.election.enable=true")
	if len(earlier) > 0 {
		c.setBrokerConfig("log.local.retention.ms", "1000", 2)
		c.addSegments(earlier...)
		c.setBrokerConfig("log.local.retention.ms", "3600000", 2)
	}
	for _, v := range []string{"a", "b", "c"} {
		c.Produce("t", 0, v)
		time.Sleep(2 * time.Second)
	}
	c.setBrokerConfig("log.roll.ms", "3600000", 3)
	c.Node(4).Stop()
	c.Produce("t", 0, "lost")
	c.setBrokerConfig("log.local.retention.ms", "1000", 2)
	c.awaitRemote()
	c.Node(3).Stop()
	c.Node(2).Kill()
	c.Node(4).Start()
	c.Produce("t", 0, "x")
	c.Node(3).Start()
	c.AwaitISR("t", 0, 3, 4)
}

func TestTiered_TransactionReachesOverMoreIndexesThanAreCached(t *testing.T) {
	t.Parallel()
	config := Config{Combined: 1, Properties: []string{"remote.log.index.file.cache.total.size.bytes=16384"}}
	runWithStore(t, config, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn("t", []int32{1}, "remote.storage.enable=true", "local.retention.ms=1000")
		long := c.begin("long")
		c.transact(long, "a")
		time.Sleep(3 * time.Second)
		short := c.Producer(kgo.TransactionalID("short"))
		for range 600 {
			c.must(short.BeginTransaction())
			c.transact(short, "aborted")
			c.must(short.EndTransaction(t.Context(), kgo.TryAbort))
		}
		time.Sleep(3 * time.Second)
		c.must(long.EndTransaction(t.Context(), kgo.TryCommit))
		c.awaitRemote()
		c.addSegments("b")
		c.Store.SetFault(storetest.Slow)
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

// A write that has failed takes effect when its segment may have been copied again, and have expired.
func TestTiered_LateWriteLeavesNoObject(t *testing.T) {
	t.Parallel()
	properties := append(slices.Clone(tieringProperties), "remote.log.manager.task.interval.ms=50")
	Run(t, Config{Combined: 1, Properties: properties}, func(t *testing.T, cluster *Cluster) {
		c := tieredCluster{cluster}
		c.CreateTopicOn("t", []int32{1}, "remote.storage.enable=true", "retention.ms=1000")
		c.Store.SetFault(storetest.Late)
		c.Produce("t", 0, "a")
		for len(c.Store.Objects()) == 0 {
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(time.Second)
		c.Store.SetFault(storetest.Healthy)
		time.Sleep(time.Minute)
		c.wantOffset(partition.Earliest, 1)
		for key := range c.Store.Objects() {
			t.Error("left in the store:", key)
		}
	})
}

// A power cut takes a follower's snapshots. It is later killed between two deletions of its retention, and leads.
func TestTiered_AbortSurvivesACrashInsideLocalRetention(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
		c.CreateTopicOn("__transaction_state", []int32{4})
		n := c.Node(3)
		n.Stop()
		n.CrashAt = func(op vfstest.Op, name string) Crash {
			if op == vfstest.OpRename && strings.Contains(name, "t-0/00000000000000000001.") {
				return ProcessKilled
			}
			return NoCrash
		}
		n.Start()
		c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "segment.ms=5000")
		p := c.begin("x")
		c.transact(p, "aborted")
		for _, v := range []string{"a", "b"} {
			time.Sleep(7 * time.Second)
			c.Produce("t", 0, v)
		}
		c.must(c.alter("segment.ms=3600000"))
		c.must(p.EndTransaction(t.Context(), kgo.TryAbort))
		c.awaitOffset(partition.LatestTiered, 1)
		time.Sleep(2 * time.Minute)
		c.PowerOff(LoseUnsynced, n)
		n.Start()
		c.AwaitISR("t", 0, 2, 3)
		time.Sleep(20 * time.Second)
		c.must(c.alter("local.retention.bytes=1"))
		time.Sleep(5 * time.Second)
		n.Kill()
		snapshot, _ := vfs.ReadFile(n.Disk, "/data/t-0/00000000000000000001.snapshot")
		if producers, err := batch.DecodeProducers(snapshot); len(producers) == 0 {
			t.Errorf("the first segment has no snapshot of its producers: %v", err)
		}
		n.CrashAt, n.Properties = nil, []string{"log.initial.task.delay.ms=30000"} // the default
		n.Start()
		c.AwaitISR("t", 0, 2, 3)
		c.Node(2).Stop()
		c.must(c.alter("local.retention.ms=1000"))
		c.awaitRemote()
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}
