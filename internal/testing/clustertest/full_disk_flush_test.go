//go:build long

package clustertest

import (
	"context"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/kerr"
)

// beforeFirstCheckpoint is a time after which a new log has its folder, but has not been flushed.
const beforeFirstCheckpoint = time.Second

// The batch fits on the disks, but the epoch file that its flush writes does not.
func TestFullDisk_FlushedRecordSurvivesAPowerCut(t *testing.T) {
	t.Parallel()
	for _, replicas := range [][]int32{{2}, {2, 3}} {
		for seed := range uint64(3) {
			t.Run(fmt.Sprint(len(replicas), "/", seed), func(t *testing.T) {
				Run(t, Config{Controllers: 1, Brokers: len(replicas)}, func(t *testing.T, c *Cluster) {
					c.CreateTopicOn("t", replicas, "flush.messages=1", "min.insync.replicas=2")
					time.Sleep(beforeFirstCheckpoint)
					brokers := c.Except(c.Node(1))
					for _, n := range brokers {
						n.Disk.SetLimit(vfs.Usage{Inodes: n.Disk.Usage().Inodes})
					}
					c.Produce("t", 0, "acknowledged")
					c.PowerOff(seed, brokers...)
					for _, n := range brokers {
						n.Disk.SetLimit(vfs.Usage{})
					}
					c.Start(brokers...)
					c.Produce("t", 0, "later")
					wantValues(t, c.Consume("t", 0), "acknowledged", "later")
				})
			})
		}
	}
}

func TestFlushWithoutDescriptorsAcknowledgesNothing(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2}, "flush.messages=1")
		time.Sleep(beforeFirstCheckpoint)
		c.Node(2).Faults().Fail(vfstest.OpSyncDir, "t-0", 1, vfstest.Fault{Err: syscall.EMFILE, Forever: true})
		producer := c.Producer()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		context.AfterFunc(ctx, producer.Close)
		if producer.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("unsynced")}).FirstErr() == nil {
			t.Error("a record whose segment has no durable name was acknowledged")
		}
	})
}

// Once a checkpoint has synced a new log's names, a record needs no sync of the folder.
func TestFlushWithoutDescriptorsAfterACheckpointIsDurable(t *testing.T) {
	t.Parallel()
	for seed := range uint64(8) {
		Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
			n := c.Node(2)
			c.CreateTopicOn("t", []int32{2}, "flush.messages=1")
			time.Sleep(time.Minute)
			n.Faults().Fail(vfstest.OpSyncDir, "t-0", 1, vfstest.Fault{Err: syscall.EMFILE, Forever: true})
			c.Produce("t", 0, "first")
			c.Produce("t", 0, "second")
			c.PowerOff(seed, n)
			c.Start(n)
			c.Produce("t", 0, "later")
			wantValues(t, c.Consume("t", 0), "first", "second", "later")
		})
	}
}

// The ways in which a flush can sync its batches, but not write the epoch file.
var epochFileFaults = map[string]func(*Node){
	"inodes": func(n *Node) { n.Disk.SetLimit(vfs.Usage{Inodes: n.Disk.Usage().Inodes}) },
	"descriptors": func(n *Node) {
		n.Faults().Fail(vfstest.OpOpen, "leader-epoch-checkpoint", 1, vfstest.Fault{Err: syscall.EMFILE, Forever: true})
	},
}

// A coordinator undoes a write that the log refuses, so the log must not keep it.
func TestFullDisk_CoordinatorAgreesWithItsLog(t *testing.T) {
	t.Parallel()
	for name, fault := range epochFileFaults {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
				n := c.Node(2)
				c.CreateTopicOn(offsetsTopic, []int32{2}, "flush.messages=1")
				c.CreateTopicOn("t", []int32{2})
				commitOffset(c, "", -1, 5)
				n.Stop()
				n.Start()
				fault(n)
				wantCommitted(t, c, 5)
				resp, err := (&kmsg.DeleteGroupsRequest{Groups: []string{"g"}}).RequestWith(t.Context(), n)
				c.must(err)
				want := int64(5)
				if resp.Groups[0].ErrorCode == 0 {
					want = -1
				}
				n.Disk.SetLimit(vfs.Usage{})
				n.Faults().Clear()
				time.Sleep(time.Minute)
				askLeader(c, offsetsTopic, &kmsg.OffsetCommitRequest{
					Version: 9, Group: "other", Generation: -1,
					Topics: []kmsg.OffsetCommitRequestTopic{
						{Topic: "t", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)},
					},
				}, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
				wantCommitted(t, c, want)
				t.Logf("DeleteGroups answered %v, and the offset is %d", kerr.Code(resp.Groups[0].ErrorCode), want)
				n.Stop()
				n.Start()
				wantCommitted(t, c, want)
			})
		})
	}
}

// A producer without idempotence would add a copy with each retry.
func TestFullDisk_SyncedRecordIsNotRefused(t *testing.T) {
	t.Parallel()
	for name, fault := range epochFileFaults {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
				n := c.Node(2)
				c.CreateTopicOn("t", []int32{2}, "flush.messages=1")
				time.Sleep(beforeFirstCheckpoint)
				fault(n)
				for try := 0; try < 10 && produceOnce(t, n, -1, "once") != kerr.None; try++ {
					time.Sleep(time.Second)
				}
				n.Disk.SetLimit(vfs.Usage{})
				n.Faults().Clear()
				c.Produce("t", 0, "later")
				wantValues(t, c.Consume("t", 0), "once", "later")
			})
		})
	}
}
