//go:build long

package clustertest

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

func deleteBeforeOffset(c *Cluster, offset int64) {
	c.Eventually(func(ctx context.Context) error {
		deleted, err := c.Admin().DeleteRecords(ctx, kadm.Offsets{"t": {0: {Topic: "t", At: offset}}})
		return errors.Join(err, deleted.Error())
	})
}

func shortenRetentionOfBroker4(c *Cluster) {
	c.Node(4).Stop()
	c.Node(4).Properties = append(c.Node(4).Properties, "log.retention.ms=600000",
		"log.retention.check.interval.ms=60000")
	c.Node(4).Start()
}

// expireOnOneFollower creates t with the records a, b and c, of which only broker 4 deletes the first two.
func expireOnOneFollower(c *Cluster) {
	shortenRetentionOfBroker4(c)
	c.CreateTopicOn("t", []int32{2, 3, 4})
	c.Produce("t", 0, "a")
	c.Produce("t", 0, "b")
	time.Sleep(12 * time.Minute)
	c.Produce("t", 0, "c")
}

// killAllWithBroker2Last leaves broker 2 as the only candidate.
func killAllWithBroker2Last(c *Cluster) {
	c.Node(4).Kill()
	c.Node(3).Kill()
	c.AwaitISR("t", 0, 2)
	c.Node(2).Kill()
}

func wantConsumed(t *testing.T, c *Cluster, want ...string) {
	t.Helper()
	c.Start(c.Node(3), c.Node(4))
	c.Start()
	c.AwaitISR("t", 0, 2, 3, 4)
	wantValues(t, c.Consume("t", 0), want...)
}

func TestCatchUp_IgnoresAFollowersRetention(t *testing.T) {
	t.Parallel()
	for name, wipe := range map[string]bool{"killed": false, "wiped": true} {
		t.Run(name, func(t *testing.T) {
			runInAllModes(t, func(t *testing.T, c *Cluster) {
				expireOnOneFollower(c)
				killAllWithBroker2Last(c)
				if wipe {
					c.must(c.Node(2).Disk.RemoveAll("/data/t-0"))
					c.Node(2).AcceptLosses()
				}
				wantConsumed(t, c, "a", "b", "c")
			})
		})
	}
}

// Only the follower whose retention is ahead still knows of the deletion.
func TestCatchUp_LearnsADeletionBehindAFollowersRetention(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		expireOnOneFollower(c)
		backUp := func(n *Node) *vfs.Mem {
			n.Stop()
			old := n.Disk.AfterKill()
			n.Start()
			c.AwaitISR("t", 0, 2, 3, 4)
			return old
		}
		old2, old3 := backUp(c.Node(2)), backUp(c.Node(3))
		deleteBeforeOffset(c, 1)
		killAllWithBroker2Last(c)
		c.Node(2).Disk, c.Node(3).Disk = old2, old3
		wantConsumed(t, c, "b", "c")
	})
}

// The follower has not heard of the deletion, so it could not tell a leader that returns from an old copy.
func TestDeleteRecordsWaitsForAFollowerWhoseRetentionIsAhead(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		expireOnOneFollower(c)
		time.Sleep(10 * time.Second)
		c.Isolate(c.Node(4))
		began := time.Now()
		time.AfterFunc(3*time.Second, c.Net.Heal)
		deleteBeforeOffset(c, 1)
		if time.Since(began) < 3*time.Second {
			t.Error("the deletion was acknowledged while an in-sync follower was cut off")
		}
	})
}

// All brokers have the same settings. One of the two always checks its retention first.
func TestRetention_WritesTheStartOffsetsOncePerPass(t *testing.T) {
	t.Parallel()
	const partitions = 200
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", partitions, 2, "retention.ms=60000")
		producer := c.Producer(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		var records []*kgo.Record
		for p := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: "t", Partition: p, Value: []byte("a")})
		}
		c.must(producer.ProduceSync(t.Context(), records...).FirstErr())
		var writes atomic.Int32
		for _, id := range []int32{2, 3} {
			c.Node(id).Faults().Watch(func(_ int, op vfstest.Op, name string) {
				if op == vfstest.OpRename && strings.Contains(name, "log-start-offset-checkpoint") {
					writes.Add(1)
				}
			})
		}
		time.Sleep(11 * time.Minute)
		if n := writes.Load(); n > 10 {
			t.Errorf("the start offsets were written %d times", n)
		}
	})
}

// An unclean election truncates the follower to before its log start. That start is still not a leader's.
func TestCatchUp_IgnoresAFollowersRetentionAfterATruncation(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		shortenRetentionOfBroker4(c)
		c.CreateTopicOn("t", []int32{2, 3, 4}, "unclean.leader.election.enable=true")
		c.Produce("t", 0, "a")
		c.Produce("t", 0, "b")
		c.Node(2).Stop()
		c.AwaitISR("t", 0, 3, 4)
		c.Produce("t", 0, "lost by the election")
		time.Sleep(12 * time.Minute)
		c.Node(4).Stop()
		c.Node(3).Stop()
		c.Node(2).Start()
		awaitLeader(c, 2)
		c.Produce("t", 0, "c")
		c.Start(c.Node(3), c.Node(4))
		c.AwaitISR("t", 0, 2, 3, 4)
		time.Sleep(10 * time.Second)
		wantValues(t, c.Consume("t", 0), "a", "b", "c")
		forbid := []kadm.AlterConfig{{Name: "unclean.leader.election.enable", Value: new("false")}}
		_, err := c.Admin().AlterTopicConfigs(t.Context(), forbid, "t")
		c.must(err)
		time.Sleep(10 * time.Second)
		killAllWithBroker2Last(c)
		wantConsumed(t, c, "a", "b", "c")
	})
}
