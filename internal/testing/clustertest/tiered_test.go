//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/objectstore/storetest"
)

// tieredCluster has the controller 1, the brokers 2 to 4, and the tiered topic t. Its records move to the store
// about two seconds after they were written.
type tieredCluster struct{ *Cluster }

var tieringProperties = strings.Fields(`remote.log.storage.system.enable=true kalda.remote.storage.url=s3://b/p
	remote.log.manager.task.interval.ms=500 kalda.remote.storage.timeout.ms=3000
	rlmm.config.remote.log.metadata.topic.num.partitions=1 log.retention.check.interval.ms=500
	log.initial.task.delay.ms=1 offsets.topic.num.partitions=1 transaction.state.log.num.partitions=1`)

func runTiered(t *testing.T, replicas []int32, configs string, test func(*testing.T, tieredCluster)) {
	Run(t, Config{Controllers: 1, Brokers: 3, Properties: tieringProperties}, func(t *testing.T, c *Cluster) {
		if !strings.Contains(configs, "local.retention.ms") {
			configs += " local.retention.ms=1000"
		}
		c.CreateTopicOn("t", replicas, strings.Fields("remote.storage.enable=true "+configs)...)
		test(t, tieredCluster{c})
	})
}

// offset answers ListOffsets on the leader.
func (c tieredCluster) offset(timestamp int64) (offset int64) {
	c.t.Helper()
	c.Eventually(func(ctx context.Context) (err error) {
		offset, err = c.Leader("t", 0).listOffset(ctx, "t", 0, timestamp)
		return err
	})
	return offset
}

func (c tieredCluster) wantOffset(timestamp, want int64) {
	c.t.Helper()
	if got := c.offset(timestamp); got != want {
		c.t.Fatalf("ListOffsets(%d) = %d, want %d", timestamp, got, want)
	}
}

func (c tieredCluster) awaitOffset(timestamp, want int64) {
	c.t.Helper()
	c.Eventually(func(context.Context) error {
		if got := c.offset(timestamp); got != want {
			return fmt.Errorf("ListOffsets(%d) = %d, want %d", timestamp, got, want)
		}
		return nil
	})
}

// awaitRemote waits until all records are only in the store, on every replica.
func (c tieredCluster) awaitRemote() {
	c.t.Helper()
	c.awaitOffset(partition.EarliestLocal, c.offset(partition.Latest))
	time.Sleep(2 * time.Second)
}

// addSegments writes each value into a remote segment of its own.
func (c tieredCluster) addSegments(values ...string) {
	c.t.Helper()
	for _, v := range values {
		c.Produce("t", 0, v)
		c.awaitRemote()
	}
}

// segmentStarts lists the first offsets of the store's objects with a suffix.
func (c tieredCluster) segmentStarts(suffix string) (starts []int64) {
	for key := range c.Store.Objects() {
		if start, _, ok := tiering.ParseKey(key); ok && strings.HasSuffix(key, suffix) {
			starts = append(starts, int64(start))
		}
	}
	slices.Sort(starts)
	return starts
}

// awaitSegments waits until the store has these segments and nothing else.
func (c tieredCluster) awaitSegments(want ...int64) {
	c.t.Helper()
	c.Eventually(func(context.Context) error {
		for _, suffix := range []string{tiering.SuffixLog, tiering.SuffixIndexes, tiering.SuffixManifest} {
			if got := c.segmentStarts(suffix); !slices.Equal(got, want) {
				return fmt.Errorf("the store has %s objects at %v, want %v", suffix, got, want)
			}
		}
		return nil
	})
}

func (c tieredCluster) alter(settings ...string) error {
	var configs []kadm.AlterConfig
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		configs = append(configs, kadm.AlterConfig{Name: key, Value: &value})
	}
	results, err := c.Admin().AlterTopicConfigs(c.t.Context(), configs, "t")
	if err != nil {
		return err
	}
	return results[0].Err
}

// fetch sends one fetch for partition 0 of topics, from offset 0, and returns the answers and the time it took.
func (c tieredCluster) fetch(n *Node, topics ...string) (answers []kmsg.FetchResponseTopicPartition, took time.Duration) {
	c.t.Helper()
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.IsolationLevel = 100, 1, 1
	for _, name := range topics {
		p := kmsg.NewFetchRequestTopicPartition()
		p.PartitionMaxBytes = 1 << 20
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{
			TopicID: n.Server().Image().Topic(name).ID, Partitions: []kmsg.FetchRequestTopicPartition{p},
		})
	}
	began := time.Now()
	resp, err := req.RequestWith(c.t.Context(), n)
	c.must(err)
	for _, topic := range resp.Topics {
		answers = append(answers, topic.Partitions[0])
	}
	return answers, time.Since(began)
}

// transact writes a value in an open transaction.
func (c tieredCluster) transact(producer *kgo.Client, value string) {
	c.t.Helper()
	c.must(producer.ProduceSync(c.t.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
}

func (c tieredCluster) begin(id string) *kgo.Client {
	producer := c.Producer(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	c.must(producer.BeginTransaction())
	return producer
}

func TestTiered_ListOffsetsSeesBothTiers(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2, 3}, "", func(t *testing.T, c tieredCluster) {
		time.Sleep(3 * time.Second)
		c.wantOffset(partition.LatestTiered, -1)
		c.wantOffset(partition.EarliestPendingUpload, 0)
		c.addSegments("a")
		beforeB := time.Now().UnixMilli()
		c.addSegments("b")
		c.must(c.alter("local.retention.ms=3600000"))
		beforeC := time.Now().UnixMilli()
		c.Produce("t", 0, "c")
		for timestamp, want := range map[int64]int64{
			partition.Earliest: 0, partition.EarliestLocal: 2, partition.LatestTiered: 1, partition.MaxTimestamp: 2,
			1: 0, beforeB: 1, beforeC: 2, beforeC + time.Hour.Milliseconds(): -1,
		} {
			c.awaitOffset(timestamp, want)
		}
		c.wantOffset(partition.EarliestPendingUpload, 2)
		deleteBeforeOffset(c.Cluster, 1)
		c.wantOffset(1, 1)
		c.awaitSegments(1)
	})
}

func TestTiered_WipedReplicaIsRestoredAndLeads(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2, 3}, "", func(t *testing.T, c tieredCluster) {
		idempotent := c.Producer()
		c.transact(idempotent, "a")
		aborting := c.begin("x")
		c.transact(aborting, "aborted")
		time.Sleep(3 * time.Second) // The marker goes into a later segment.
		c.must(aborting.EndTransaction(t.Context(), kgo.TryAbort))
		c.addSegments("b")
		c.Node(3).Kill()
		c.Node(3).Wipe()
		c.Node(3).Start()
		c.AwaitISR("t", 0, 2, 3)
		c.Node(2).Stop()
		c.Node(3).Kill() // What it has restored must be on its disk.
		c.Node(3).Start()
		c.Node(2).Start()
		c.AwaitISR("t", 0, 2, 3)
		c.Node(2).Stop()
		wantValues(t, c.Consume("t", 0), "a", "b")
		c.wantOffset(partition.EarliestLocal, 4)
		described, err := c.Admin().DescribeProducers(t.Context(), kadm.TopicsSet{"t": {0: {}}})
		c.must(err)
		if producers := described.SortedProducers(); len(producers) != 3 {
			t.Errorf("the restored replica knows the producers %+v, want three", producers)
		}
	})
}

func TestTiered_NewFollowerStartsAtTheLastTieredOffset(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2, 3}, "segment.ms=1", func(t *testing.T, c tieredCluster) {
		c.addSegments("a")
		c.must(c.alter("local.retention.ms=3600000"))
		for _, v := range []string{"b", "c", "d"} {
			c.Produce("t", 0, v)
		}
		c.awaitOffset(partition.LatestTiered, 2)
		n := c.Node(3)
		n.Stop()
		n.Wipe()
		n.Properties = []string{"follower.fetch.last.tiered.offset.enable=true"}
		n.Start()
		c.AwaitISR("t", 0, 2, 3)
		c.Node(2).Stop()
		c.wantOffset(partition.EarliestLocal, 3)
		wantValues(t, c.Consume("t", 0), "a", "b", "c", "d")
	})
}

// awaitRecords fetches t from an offset until it gets records, and lets the reading ahead finish.
func (c tieredCluster) awaitRecords(offset int64, isolation int8) (answer kmsg.FetchResponseTopicPartition) {
	c.t.Helper()
	n, req, p := c.Leader("t", 0), kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.IsolationLevel, p.FetchOffset, p.PartitionMaxBytes = isolation, offset, 1
	req.Topics = []kmsg.FetchRequestTopic{{
		TopicID: n.Server().Image().Topic("t").ID, Partitions: []kmsg.FetchRequestTopicPartition{p},
	}}
	c.Eventually(func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, n)
		if err != nil {
			return err
		}
		if answer = resp.Topics[0].Partitions[0]; len(answer.RecordBatches) == 0 {
			return errors.New("no records")
		}
		return nil
	})
	time.Sleep(time.Second)
	return answer
}

// KAFKA-17801 and KAFKA-16780.
func TestTiered_AbortIsFoundInALaterSegmentWithoutReadingAllIndexes(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2}, "", func(t *testing.T, c tieredCluster) {
		c.addSegments("a")
		for round := range 3 {
			producer := c.begin(fmt.Sprint("x", round))
			c.transact(producer, "aborted")
			time.Sleep(3 * time.Second)
			c.Produce("t", 0, "between")
			time.Sleep(3 * time.Second)
			c.must(producer.EndTransaction(t.Context(), kgo.TryAbort))
			c.awaitRemote()
		}
		// Offset 0 needs no later index. Offset 1 needs only that of the segment with its marker.
		for offset, want := range []int{0, 1} {
			const uncommitted, committed = 0, 1
			c.awaitRecords(int64(offset), uncommitted) // This loads the indexes that any reader needs or reads ahead.
			before := c.Store.Reads(tiering.SuffixIndexes)
			if aborts := c.awaitRecords(int64(offset), committed).AbortedTransactions; len(aborts) != want {
				t.Errorf("offset %d has the aborts %+v, want %d", offset, aborts, want)
			}
			if got := c.Store.Reads(tiering.SuffixIndexes) - before; got > want {
				t.Errorf("the search for aborts at offset %d fetched %d indexes, want at most %d", offset, got, want)
			}
		}
		wantValues(t, c.Consume("t", 0), "a", "between", "between", "between")
	})
}

func TestTiered_AbortIsFoundInTheLocalLog(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2}, "", func(t *testing.T, c tieredCluster) {
		producer := c.begin("x")
		c.transact(producer, "aborted")
		c.Produce("t", 0, "a")
		time.Sleep(5 * time.Second)
		c.wantOffset(partition.LatestTiered, -1) // The transaction is open.
		c.must(c.alter("local.retention.ms=3600000", "local.retention.bytes=1"))
		c.must(producer.EndTransaction(t.Context(), kgo.TryAbort))
		c.awaitOffset(partition.EarliestLocal, 2)
		wantValues(t, c.Consume("t", 0), "a")
	})
}

func TestTiered_StoreFaultsLoseNothingAndSpareLocalTraffic(t *testing.T) {
	t.Parallel()
	for _, fault := range []storetest.Fault{
		storetest.Down, storetest.Denied, storetest.Hung, storetest.WrongBytes, storetest.Late, storetest.Throttled,
	} {
		t.Run(string(fault), func(t *testing.T) {
			runTiered(t, []int32{2, 3}, "", func(t *testing.T, c tieredCluster) { checkStoreFault(t, c, fault) })
		})
	}
}

// Hung is Aiven's issue 820, and the fetch of two topics is KAFKA-14915.
func checkStoreFault(t *testing.T, c tieredCluster, fault storetest.Fault) {
	c.CreateTopicOn("local", []int32{2})
	c.Produce("local", 0, "x")
	c.addSegments("a")
	c.Store.SetFault(fault)
	c.Produce("t", 0, "b")
	for range 20 {
		answers, took := c.fetch(c.Node(2), "t", "local")
		if len(answers[1].RecordBatches) == 0 || took > 50*time.Millisecond {
			t.Fatalf("the local topic got %d bytes after %v", len(answers[1].RecordBatches), took)
		}
		if code := kerr.Code(answers[0].ErrorCode); code != kerr.None && code != kerr.KafkaStorageError {
			t.Fatalf("the tiered topic got %v, which makes consumers skip or stop", code)
		}
		if fault == storetest.WrongBytes && len(answers[0].RecordBatches) > 0 {
			t.Fatal("wrong bytes were served")
		}
		time.Sleep(time.Second)
	}
	if fault != storetest.WrongBytes && fault != storetest.Throttled {
		c.wantOffset(partition.EarliestLocal, 1)
		if end, _ := c.Leader(tiering.MetadataTopic, 0).listOffset(t.Context(), tiering.MetadataTopic, 0, -1); end > 3 {
			t.Errorf("the metadata topic has %d records, want at most one more for all attempts together", end)
		}
		if !strings.Contains(c.Node(2).Log(), "copying a segment to remote storage failed") {
			t.Error("the log does not tell of the failure")
		}
	}
	c.Store.SetFault(storetest.Healthy)
	c.awaitRemote()
	c.awaitSegments(0, 1)
	wantValues(t, c.Consume("t", 0), "a", "b")
}

// KAFKA-17062, KAFKA-17428 and KAFKA-15802: a crash leaves segments in the states 0 and 2.
func TestTiered_LeaderDiesAtEachCallToTheStore(t *testing.T) {
	t.Parallel()
	for call := range 12 { // Each of the three writes and of the three deletions counts before and after.
		t.Run(strconv.Itoa(call), func(t *testing.T) {
			runTiered(t, []int32{2, 3}, "", func(t *testing.T, c tieredCluster) {
				calls, n := new(atomic.Int64), c.Node(2)
				n.Stop()
				n.CrashAt = func(_ vfstest.Op, name string) Crash {
					if strings.HasPrefix(name, "/store/put/") || strings.HasPrefix(name, "/store/delete/") {
						if calls.Add(1) == int64(call)+1 {
							return ProcessKilled
						}
					}
					return NoCrash
				}
				n.Start()
				c.AwaitISR("t", 0, 2, 3)
				c.Node(3).Stop()
				c.Node(3).Start()
				c.AwaitISR("t", 0, 2, 3)
				c.Produce("t", 0, "a")
				time.Sleep(3 * time.Second)
				c.wantOffset(1, 0)
				wantValues(t, c.Consume("t", 0), "a")
				c.awaitRemote()
				c.awaitSegments(0)
				if call >= 6 {
					deleteBeforeOffset(c.Cluster, 1)
					c.awaitSegments()
				}
				if c.Leader("t", 0) == n {
					t.Error("the leader has not crashed")
				}
			})
		})
	}
}

// KAFKA-15241.
func TestTiered_UncleanElectionHidesTheSegmentsOfTheLostHistory(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2, 3}, "unclean.leader.election.enable=true", func(t *testing.T, c tieredCluster) {
		c.addSegments("a")
		c.Node(3).Stop()
		c.addSegments("lost", "lost too")
		c.Node(2).Kill()
		c.Node(3).Start()
		c.addSegments("b")
		c.Produce("t", 0, "c")
		wantValues(t, c.Consume("t", 0), "a", "b", "c")
		c.Node(2).Start() // It has to go back before its local start.
		c.AwaitISR("t", 0, 2, 3)
		c.Node(3).Stop()
		wantValues(t, c.Consume("t", 0), "a", "b", "c")
	})
}

// KAFKA-20732, KAFKA-16890 and KAFKA-16511.
func TestTiered_RetentionBySizeCountsEachRecordOnce(t *testing.T) {
	t.Parallel()
	value := strings.Repeat("x", 10_000)
	runTiered(t, []int32{2, 3}, "segment.ms=1 local.retention.ms=3600000 retention.bytes=45000",
		func(t *testing.T, c tieredCluster) {
			for range 4 {
				c.Produce("t", 0, value)
			}
			c.awaitSegments(0, 1, 2)
			c.Node(2).Stop() // The new leader has each segment in both tiers.
			time.Sleep(5 * time.Second)
			c.wantOffset(partition.Earliest, 0)
			c.Node(2).Start()
			for range 3 {
				c.Produce("t", 0, value)
			}
			c.awaitSegments(2, 3, 4, 5)
			c.wantOffset(partition.Earliest, 2)
		})
}

// The largest retention is KAFKA-17995.
func TestTiered_RetentionByTime(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2, 3}, "retention.ms=9223372036854775807", func(t *testing.T, c tieredCluster) {
		c.addSegments("a")
		time.Sleep(time.Minute)
		c.addSegments("b")
		wantValues(t, c.Consume("t", 0), "a", "b")
		c.must(c.alter("retention.ms=50000"))
		c.awaitSegments(1)
		wantValues(t, c.Consume("t", 0), "b")
		if answers, _ := c.fetch(c.Node(2), "t"); kerr.Code(answers[0].ErrorCode) != kerr.OffsetOutOfRange {
			t.Errorf("a fetch before the log start got %+v", answers[0])
		}
	})
}

func TestTiered_Disabling(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2, 3}, "", func(t *testing.T, c tieredCluster) {
		c.addSegments("a")
		for _, refused := range []string{
			"remote.log.copy.disable=true", "remote.storage.enable=false", "cleanup.policy=compact",
			"remote.copy.lag.ms=1001", "retention.ms=999",
		} {
			if c.alter(refused) == nil {
				t.Fatalf("%s was accepted", refused)
			}
		}
		c.must(c.alter("remote.log.copy.disable=true", "local.retention.ms=-2", "segment.ms=1"))
		c.Produce("t", 0, "b")
		c.Produce("t", 0, "c")
		time.Sleep(5 * time.Second)
		c.awaitSegments(0)
		wantValues(t, c.Consume("t", 0), "a", "b", "c")
		c.must(c.alter("remote.storage.enable=false", "remote.log.delete.on.disable=true"))
		c.awaitSegments()
		wantValues(t, c.Consume("t", 0), "b", "c")
		c.must(c.alter("remote.storage.enable=true", "remote.log.copy.disable=false", "local.retention.ms=1000"))
		c.awaitRemote()
		wantValues(t, c.Consume("t", 0), "b", "c")
		c.must(c.alter("remote.log.copy.disable=true", "local.retention.ms=-2", "retention.ms=20000"))
		c.Produce("t", 0, "d")
		c.awaitOffset(partition.Earliest, 4) // Retention reaches what was never copied.
		c.awaitSegments()
	})
}

func TestTiered_CopyLagAndQuotaDelayACopy(t *testing.T) {
	t.Parallel()
	configs := "segment.ms=1 local.retention.ms=60000 remote.copy.lag.ms=20000"
	runTiered(t, []int32{2}, configs, func(t *testing.T, c tieredCluster) {
		c.setBrokerConfig("remote.log.manager.copy.max.bytes.per.second", "20000", 2)
		c.Produce("t", 0, strings.Repeat("x", 800_000))
		c.Produce("t", 0, "b")
		began := time.Now()
		c.awaitOffset(partition.LatestTiered, 0)
		// Aiven's issue 521: the quota paces an upload, and does not only delay the next one.
		if took := time.Since(began); took < 25*time.Second {
			t.Errorf("the copy was finished after %v", took)
		}
	})
}

func TestTiered_DeletedTopicIsRemovedWhoeverWasDown(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2}, "", func(t *testing.T, c tieredCluster) {
		c.addSegments("a")
		foreign := "p/t-AAAAAAAAAAAAAAAAAAAAAQ/0/00000000000000000007-AAAAAAAAAAAAAAAAAAAAAg"
		for _, suffix := range []string{tiering.SuffixLog, tiering.SuffixIndexes, tiering.SuffixManifest} {
			c.Store.Set(foreign+suffix, []byte("another cluster's"))
		}
		c.Store.SetFault(storetest.Down)
		c.Node(2).Kill()
		c.Eventually(func(ctx context.Context) error {
			_, err := c.Admin().DeleteTopic(ctx, "t")
			return err
		})
		c.Node(3).Kill()
		c.Node(4).Kill()
		c.Store.SetFault(storetest.Healthy)
		c.Start(c.Node(3), c.Node(4))
		c.awaitSegments(7)
	})
}

func TestTiered_MetadataTopicIsKeptWhileItIsNeeded(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2}, "", func(t *testing.T, c tieredCluster) {
		c.addSegments("a")
		result, _ := c.Admin().DeleteTopic(t.Context(), tiering.MetadataTopic)
		if !strings.Contains(result.ErrMessage, "remote.storage.enable=true") {
			t.Fatalf("the deletion got %+v", result)
		}
		wantValues(t, c.Consume("t", 0), "a")
		for _, topic := range []string{"t", tiering.MetadataTopic} {
			_, err := c.Admin().DeleteTopic(t.Context(), topic)
			c.must(err)
			c.awaitSegments()
		}
	})
}

func TestTiered_LostMetadataDeletesNothing(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2}, "", func(t *testing.T, c tieredCluster) {
		c.addSegments("a")
		all := kadm.Offsets{tiering.MetadataTopic: {0: {Topic: tiering.MetadataTopic, At: -1}}}
		deleted, err := c.Admin().DeleteRecords(t.Context(), all)
		c.must(errors.Join(err, deleted.Error()))
		c.Node(2).Stop()
		c.Node(2).Start()
		c.addSegments("b")
		c.wantOffset(partition.Earliest, 0)
		c.awaitSegments(0, 1)
		if answers, _ := c.fetch(c.Node(2), "t"); kerr.Code(answers[0].ErrorCode) != kerr.KafkaStorageError {
			t.Errorf("a fetch of the segment without metadata got %+v", answers[0])
		}
		if !strings.Contains(c.Node(2).Log(), "restore the topic "+tiering.MetadataTopic) {
			t.Error("the log does not name the cause")
		}
		for key := range c.Store.Objects() {
			if start, _, _ := tiering.ParseKey(key); start == 0 {
				c.Store.Set(key, nil)
			}
		}
		c.awaitOffset(partition.Earliest, 1)
	})
}

func TestTiered_LostCheckpointsKeepTheRemoteSegments(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2}, "", func(t *testing.T, c tieredCluster) {
		n := c.Node(2)
		for _, v := range []string{"a", "b", "c"} { // Each has a leader epoch of its own.
			c.addSegments(v)
			n.Stop()
			n.Start()
		}
		n.Stop()
		c.must(n.Disk.Remove("/data/t-0/leader-epoch-checkpoint"))
		c.must(n.Disk.Remove("/data/log-start-offset-checkpoint"))
		n.Start()
		c.addSegments("d")
		wantValues(t, c.Consume("t", 0), "a", "b", "c", "d")
	})
}

func TestTiered_SingleNodeSurvivesAPowerCutAfterALocalDeletion(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1, Properties: tieringProperties}, func(t *testing.T, cluster *Cluster) {
		c := tieredCluster{cluster}
		c.CreateTopicOn("t", []int32{1}, "remote.storage.enable=true", "local.retention.ms=1")
		c.Produce("t", 0, "a")
		c.awaitOffset(partition.EarliestLocal, 1)
		c.PowerOff(LoseUnsynced, c.Node(1))
		c.Node(1).Start()
		wantValues(t, c.Consume("t", 0), "a")
	})
}

// KAFKA-16711.
func TestTiered_MoveToAnotherLogDirectoryKeepsTheRemotePrefix(t *testing.T) {
	t.Parallel()
	config := Config{Combined: 1, Properties: append([]string{"log.dirs=/one,/two"}, tieringProperties...)}
	Run(t, config, func(t *testing.T, cluster *Cluster) {
		c, n := tieredCluster{cluster}, cluster.Node(1)
		c.CreateTopicOn("t", []int32{1}, "remote.storage.enable=true", "local.retention.ms=1000")
		want := []string{"a"}
		c.addSegments("a")
		for i, dir := range []string{"/one", "/two", "/one"} {
			if i > 0 { // The first move is of a log without local records.
				c.Produce("t", 0, dir)
				want = append(want, dir)
			}
			moveTo(cluster, n, dir)
			c.awaitRemote()
			_, err := n.Disk.Stat(dir + "/t-0")
			c.must(err)
			n.Kill()
			n.Start()
			wantValues(t, c.Consume("t", 0), want...)
		}
		if strings.Contains(n.Log(), "restored leader epochs") {
			t.Error("a move has lost leader epochs")
		}
	})
}

// KAFKA-15388.
func TestTiered_OnceCompactedTopicIsReadAcrossItsGaps(t *testing.T) {
	t.Parallel()
	config := Config{Combined: 1, Properties: append([]string{"log.cleaner.backoff.ms=500"}, tieringProperties...)}
	Run(t, config, func(t *testing.T, cluster *Cluster) {
		c := tieredCluster{cluster}
		c.CreateTopicOn("t", []int32{1}, "cleanup.policy=compact", "segment.ms=500", "min.cleanable.dirty.ratio=0")
		producer := c.Client(kgo.DisableIdempotentWrite())
		for i, key := range []string{"kept", "k", "k", "k"} {
			record := &kgo.Record{Topic: "t", Key: []byte(key), Value: []byte(strconv.Itoa(i))}
			c.must(producer.ProduceSync(t.Context(), record).FirstErr())
			time.Sleep(3 * time.Second)
		}
		want := c.Consume("t", 0)
		wantValues(t, want, "0", "2", "3")
		c.must(c.alter("cleanup.policy=delete", "remote.storage.enable=true", "local.retention.ms=1000"))
		c.awaitRemote()
		wantValues(t, c.Consume("t", 0), want...)
	})
}

func TestTiered_DamagedSegmentIsRepairedBeforeItIsCopied(t *testing.T) {
	t.Parallel()
	runTiered(t, []int32{2, 3}, "", func(t *testing.T, c tieredCluster) {
		c.Store.SetFault(storetest.Down)
		c.Produce("t", 0, "precious")
		time.Sleep(3 * time.Second)
		editSegment(t, c.Node(2), "/data/t-0/00000000000000000000.log", corruptText("precious"))
		c.Store.SetFault(storetest.Healthy)
		c.awaitRemote()
		wantValues(t, c.Consume("t", 0), "precious")
		c.awaitSegments(0)
	})
}

func TestTiered_ShareGroupReadsRemoteRecords(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1, Properties: tieringProperties}, func(t *testing.T, cluster *Cluster) {
		c := tieredCluster{cluster}
		c.CreateTopicOn(offsetsTopic, []int32{1})
		c.CreateTopicOn(shareStateTopic, []int32{1})
		c.CreateTopicOn("t", []int32{1}, "remote.storage.enable=true", "local.retention.ms=1000")
		rewindShareGroup(cluster)
		c.addSegments("a", "b", "c")
		if got := (shareNode{cluster, idOfTopic(t, c.Node(1), "t")}).openSession("m").drain(); got != 3 {
			t.Errorf("the group got %d records, want 3", got)
		}
	})
}

func TestTiered_ManyPartitionsAreReadThroughASmallCache(t *testing.T) {
	t.Parallel()
	config := Config{Combined: 1, Properties: append([]string{"kalda.remote.cache.bytes=4194304"}, tieringProperties...)}
	Run(t, config, func(t *testing.T, c *Cluster) {
		const partitions, each = 12, 3
		c.CreateTopic("t", partitions, 1, "remote.storage.enable=true", "local.retention.ms=1000")
		producer, value := c.Producer(kgo.ProducerBatchCompression(kgo.NoCompression())), make([]byte, 400_000)
		for i := range int32(partitions * each) {
			record := &kgo.Record{Topic: "t", Partition: i % partitions, Value: value}
			c.must(producer.ProduceSync(t.Context(), record).FirstErr())
		}
		time.Sleep(10 * time.Second)
		c.Store.SetFault(storetest.Slow)
		consumer := c.Client(kgo.ConsumeTopics("t"), kgo.FetchMaxPartitionBytes(500_000))
		ctx, cancel := context.WithTimeout(t.Context(), Patience)
		defer cancel()
		for left := partitions * each; left > 0; {
			fetches := consumer.PollFetches(ctx)
			c.must(fetches.Err())
			left -= fetches.NumRecords()
		}
		if reads := c.Store.Reads(tiering.SuffixLog); reads != len(tieredCluster{c}.segmentStarts(tiering.SuffixLog)) {
			t.Errorf("%d reads of the store, want one for each segment", reads)
		}
	})
}
