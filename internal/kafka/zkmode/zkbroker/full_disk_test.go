//go:build long

package zkbroker_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

const largeValueBytes = 600_000

// largeValue does not compress, and only one fits into a segment of 1 MiB.
func largeValue() string {
	var value strings.Builder
	for value.Len() < largeValueBytes {
		value.WriteString(rand.Text())
	}
	return value.String()
}

func produceLarge(c *clustertest.Cluster) string {
	value := largeValue()
	c.Produce("t", 0, value)
	return value
}

// deleteRecordsBefore asks once, after one of the brokers 1 and 2 has gone offline.
func deleteRecordsBefore(t *testing.T, c *clustertest.Cluster, offline int32, offset int64) {
	t.Helper()
	c.AwaitISR("t", 0, 3-offline)
	time.Sleep(10 * time.Second)
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "t", At: offset})
	resp, err := c.Admin().DeleteRecords(t.Context(), offsets)
	must(t, err, resp.Error())
}

func TestFullDisk_DeleteRecordsEmptiesIt(t *testing.T) {
	for name, test := range map[string]struct {
		full    int32
		restart bool
	}{"leader": {1, false}, "follower": {2, false}, "restarted": {1, true}} {
		t.Run(name, func(t *testing.T) {
			run(t, 2, func(t *testing.T, c *clustertest.Cluster) {
				c.CreateTopicOn("t", []int32{1, 2}, "segment.bytes=1048576")
				for range 5 {
					produceLarge(c)
				}
				time.Sleep(10 * time.Second)
				n := c.Node(test.full)
				full := n.Disk.Usage()
				n.Disk.SetLimit(vfs.Usage{Bytes: full.Bytes})
				last := produceLarge(c)
				if test.restart {
					n.Kill()
					n.Start()
				}
				deleteRecordsBefore(t, c, test.full, 5)
				c.Eventually(func(context.Context) error {
					if used := n.Disk.Usage(); used.Bytes > full.Bytes-2*largeValueBytes {
						return fmt.Errorf("%+v of %+v are still in use", used, full)
					}
					return nil
				})
				c.AwaitISR("t", 0, 1, 2)
				c.Node(3 - test.full).Stop()
				if got := c.Consume("t", 0); len(got) != 1 || got[0] != last {
					t.Errorf("the emptied replica serves %d records, want only the last", len(got))
				}
			}, "log.retention.check.interval.ms=1000")
		})
	}
}

func TestFullDisk_OfflineFollowerDropsUncommittedRecordsThatTheLeaderDeleted(t *testing.T) {
	run(t, 3, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{1, 2, 3}, "segment.bytes=1048576", "min.insync.replicas=3")
		follower := c.Node(2)
		follower.Stop()
		c.AwaitISR("t", 0, 1, 3)
		producer := c.Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		for range 6 {
			record := &kgo.Record{Topic: "t", Value: []byte(largeValue())}
			must(t, producer.ProduceSync(t.Context(), record).FirstErr())
		}
		c.Node(3).Stop() // The new leader epoch starts beyond what the follower can store, so it cannot join.
		follower.Disk.SetLimit(vfs.Usage{Bytes: follower.Disk.Usage().Bytes + 7*largeValueBytes/2})
		follower.Start()
		time.Sleep(10 * time.Second) // It copies three records and goes offline.
		lower := []kadm.AlterConfig{{Name: "min.insync.replicas", Value: new("1")}}
		_, err := c.Admin().AlterTopicConfigs(t.Context(), lower, "t")
		must(t, err)
		deleteRecordsBefore(t, c, 2, 6)
		c.AwaitISR("t", 0, 1, 2)
	}, "log.retention.check.interval.ms=1000")
}

func TestFailedDisk_DoesNotHoldUpDeleteRecords(t *testing.T) {
	run(t, 2, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{1, 2})
		c.Produce("t", 0, "a")
		c.Node(2).Faults().Fail(vfstest.OpWrite, "/data", 1, vfstest.Fault{Err: syscall.EIO, Forever: true})
		c.Produce("t", 0, "b")
		deleteRecordsBefore(t, c, 2, 1)
		wantValues(t, c, "t", "b")
	})
}
