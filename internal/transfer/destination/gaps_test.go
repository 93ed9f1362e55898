//go:build long

package destination

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

func TestLargeLogStartInsideABatch(t *testing.T) {
	for start, policy := range map[int64]string{100: "delete", 5e9: "compact", 1e12: "delete"} {
		t.Run(fmt.Sprint(start), func(t *testing.T) {
			run(t, threeBrokers, func(_ *testing.T, f *fixture) {
				f.create("cleanup.policy=" + policy)
				f.prints(f.copy(start, plain(start-1, "deleted", "a")).LogStart, fmt.Sprint(start))
				time.Sleep(5 * time.Second)
				for _, n := range f.Nodes[1:] {
					f.prints(len(f.segments(n)), "1")
				}
				f.Node(2).Wipe()
				f.Node(3).Kill()
				f.Start()
				f.AwaitISR("t", 0, 2, 3, 4)
				for range 3 {
					f.reads(fmt.Sprint(start, "=a"))
					f.Leader("t", 0).Stop()
				}
			})
		})
	}
}

func TestEmptySourceWithALogStart(t *testing.T) {
	run(t, oneBroker, func(_ *testing.T, f *fixture) {
		f.create()
		f.prints(f.try(Append{FillTo: 5e9, LogStart: 5e9}), "{<nil> mirroring 5000000000 5000000000 5000000000 0}")
		f.promote(f.mirrors())
		f.Node(1).Kill()
		f.Start()
		f.Produce("t", 0, "a")
		f.reads("5000000000=a")
	})
}

const sparseRecords = "3=first 10=second 5000000000=third"

// copySparse copies sparseRecords, a millisecond apart, and a gap after them. It returns the first one's time.
func (f *fixture) copySparse() (firstMs int64) {
	var batches []byte
	firstMs = time.Now().UnixMilli()
	for i, offset := range []int64{3, 10, 5e9} {
		batches = append(batches, plain(offset, []string{"first", "second", "third"}[i])...)
		time.Sleep(time.Millisecond)
	}
	f.end = 5e9 + 10
	f.is(f.try(Append{Batches: batches, FillTo: f.end}).Err, nil)
	return firstMs
}

func (f *fixture) checkTimeLookups(firstMs int64) {
	f.t.Helper()
	admin := f.Admin()
	for i, want := range []string{"3", "10", "5000000000"} {
		listed, err := admin.ListOffsetsAfterMilli(f.ctx, firstMs+int64(i), "t")
		f.is(err, nil)
		f.prints(listed["t"][0].Offset, want)
	}
}

func TestGapsSurviveRecoveryAndRepair(t *testing.T) {
	run(t, threeBrokers, func(_ *testing.T, f *fixture) {
		f.create()
		firstMs := f.copySparse()
		for _, n := range f.Nodes[1:] {
			n.Kill()
		}
		f.Start()
		f.AwaitConverged("t", 0)
		for i, n := range f.Nodes[1:3] { // One gets a damaged filler, the other a damaged record.
			name := f.segments(n)[0]
			data, err := vfs.ReadFile(n.Disk, name)
			f.is(err, nil)
			data[[]int{30, bytes.Index(data, []byte("second"))}[i]] ^= 1
			f.is(vfs.WriteInPlace(n.Disk, name, data, true), nil)
		}
		f.AwaitConverged("t", 0)
		f.reads(sparseRecords)
		f.checkTimeLookups(firstMs)
		listed, err := f.Admin().ListMaxTimestampOffsets(f.ctx, "t")
		f.is(err, nil)
		f.prints(listed["t"][0].Offset, "5000000000")
	})
}

func TestLeadingGapDoesNotHideAMissingSegment(t *testing.T) {
	run(t, oneBroker, func(t *testing.T, f *fixture) {
		f.create("segment.ms=1")
		for offset := range int64(3) {
			f.copy(100, plain(100+offset, "a"))
			time.Sleep(time.Second)
		}
		n := f.Node(1)
		n.Stop()
		second := strings.TrimSuffix(f.segments(n)[1], ".log")
		for _, suffix := range []string{".log", ".index", ".timeindex", ".snapshot"} {
			_ = n.Disk.Remove(second + suffix)
		}
		n.Launch()
		if err := n.AwaitStarted(); !strings.Contains(fmt.Sprint(err, n.Log()), "missing") {
			t.Errorf("the loss was not reported: %v", err)
		}
	})
}

func TestGapsAreCompactedAndExpire(t *testing.T) {
	run(t, oneBroker, func(_ *testing.T, f *fixture) {
		f.create("cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
		f.copySparse()
		for _, value := range []string{"s", "z"} {
			f.copy(0, plain(f.end+1, value))
			time.Sleep(2 * time.Second)
		}
		f.reads("3=first 5000000000=third 5000000011=s 5000000013=z")
		f.create("retention.ms=1000")
		f.promote(f.mirrors())
		f.reads("")
		f.Produce("t", 0, "a")
	})
}

func TestGapsInRemoteStorage(t *testing.T) {
	properties := append(strings.Fields(`remote.log.storage.system.enable=true kalda.remote.storage.url=s3://b/p
		remote.log.manager.task.interval.ms=500 rlmm.config.remote.log.metadata.topic.num.partitions=1`), quickTasks...)
	run(t, clustertest.Config{Combined: 3, Properties: properties}, func(_ *testing.T, f *fixture) {
		f.CreateTopic("t", 1, 3, "remote.storage.enable=true", "local.retention.ms=1000")
		f.create()
		firstMs := f.copySparse()
		f.Eventually(func(context.Context) error {
			if local, err := f.Leader("t", 0).Segments("t", 0); err != nil || len(local) > 0 {
				return errors.Join(errors.New("batches are still local"), err)
			}
			return nil
		})
		f.reads(sparseRecords)
		f.checkTimeLookups(firstMs)
		f.prints(f.copy(10).LogStart, "10")
		f.reads("10=second 5000000000=third")
	})
}

func TestShareGroupPassesGaps(t *testing.T) {
	run(t, threeBrokers, func(_ *testing.T, f *fixture) {
		f.create()
		f.copySparse()
		_, err := f.Client().Request(f.ctx, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "s",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
		}}})
		f.is(err, nil)
		consumer := f.Client(kgo.ShareGroup("s"), kgo.ConsumeTopics("t"))
		ctx, cancel := context.WithTimeout(f.ctx, clustertest.Patience)
		defer cancel()
		var offsets []int64
		for len(offsets) < 3 && ctx.Err() == nil {
			consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { offsets = append(offsets, r.Offset) })
		}
		f.prints(offsets, "[3 10 5000000000]")
	})
}

func TestEmptyTailIsWithheldOnlyFromKafkaGo(t *testing.T) {
	run(t, oneBroker, func(_ *testing.T, f *fixture) {
		f.create()
		f.is(f.try(Append{Batches: plain(0, "a"), FillTo: 10}).Err, nil)
		broker := f.Client(kgo.MaxVersions(kversion.V2_1_0())).Broker(1)
		for responseLimit, want := range map[int32]string{1000: "0", 2000: "61"} {
			p := kmsg.NewFetchRequestTopicPartition()
			p.FetchOffset, p.PartitionMaxBytes = 1, 1000
			req := kmsg.NewPtrFetchRequest()
			req.ReplicaID, req.MaxBytes = -1, responseLimit
			req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			resp, err := req.RequestWith(f.ctx, broker)
			f.is(err, nil)
			f.prints(len(resp.Topics[0].Partitions[0].RecordBatches), want)
		}
	})
}
