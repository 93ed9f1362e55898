//go:build long

package clustertest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
)

func deleteTopicT(c *Cluster) {
	c.Eventually(func(ctx context.Context) error { return remedies["delete topic"](ctx, c.Admin()) })
}

// The topic is deleted to free the disk, on which the coordinator cannot yet write its offsets' tombstones.
func TestFullDisk_RecreatedTopicHasNoOldOffsets(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		replicas := []int32{2, 3, 4}
		c.CreateTopicOn(offsetsTopic, replicas)
		c.CreateTopicOn("t", replicas)
		for range 4 {
			c.Produce("t", 0, incompressible(600_000))
		}
		commitOffset(c, "", -1, 4)
		for _, id := range replicas {
			disk := c.Node(id).Disk
			disk.SetLimit(vfs.Usage{Bytes: disk.Usage().Bytes})
		}
		produceOnce(t, c.Node(2), 1, incompressible(600_000))
		time.Sleep(time.Minute)
		deleteTopicT(c)
		time.Sleep(2 * time.Minute)
		c.CreateTopicOn("t", replicas)
		c.Produce("t", 0, "new")
		wantCommitted(t, c, -1)
	})
}

// The coordinator sees the deletion while its partition is below min.insync.replicas.
func TestRefusedTombstonesOfADeletedTopicAreWrittenLater(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		commitOnTwoReplicas(c, 7)
		c.Node(3).Stop()
		c.AwaitISR(offsetsTopic, 0, 2)
		time.Sleep(5 * time.Second)
		deleteTopicT(c)
		time.Sleep(10 * time.Second)
		c.CreateTopicOn("t", []int32{4})
		c.Node(3).Start()
		c.AwaitISR(offsetsTopic, 0, 2, 3)
		wantCommitted(t, c, -1)
		time.Sleep(5 * time.Second)
		c.Node(2).Stop()
		c.Node(2).Start()
		wantCommitted(t, c, -1)
	})
}

// A commit that is left uncommitted makes the coordinator answer reads from the log, which has no tombstone.
func TestStalledCoordinatorHidesADeletedTopicsOffsets(t *testing.T) {
	t.Parallel()
	for _, readFirst := range []bool{false, true} {
		runInAllModes(t, func(t *testing.T, c *Cluster) {
			commitOnTwoReplicas(c, 7)
			c.Net.Partition(c.Node(2).Host, c.Node(3).Host)
			_, _ = c.Node(2).Request(t.Context(), commitRequest("g", "", -1, 8))
			time.Sleep(time.Minute)
			if readFirst && fetchOffset(c) < 7 {
				t.Error("the old topic has no offset")
			}
			deleteTopicT(c)
			time.Sleep(10 * time.Second)
			c.CreateTopicOn("t", []int32{4})
			time.Sleep(time.Minute)
			if got := fetchOffset(c); got != -1 {
				t.Errorf("the new topic has the offset %d", got)
			}
		})
	}
}

// The tombstones are appended but not committed. In ZooKeeper mode the follower's removal from the ISR then
// raises the leader epoch, and the coordinator loads its partition again.
func TestStalledCoordinatorHidesADeletedTopicsOffsetsInANewEpoch(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		commitOnTwoReplicas(c, 7)
		c.Net.Partition(c.Node(2).Host, c.Node(3).Host)
		deleteTopicT(c)
		time.Sleep(2 * time.Second)
		c.Node(3).Kill()
		c.AwaitISR(offsetsTopic, 0, 2)
		c.CreateTopicOn("t", []int32{4})
		time.Sleep(time.Minute)
		if got := fetchOffset(c); got != -1 {
			t.Errorf("the new topic has the offset %d", got)
		}
	})
}

// Replacing the dead follower raises the leader epoch before the refused tombstones could be written.
func TestRefusedTombstonesOfADeletedTopicOutlastTheEpoch(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		commitOnTwoReplicas(c, 7)
		c.Node(3).Stop()
		c.AwaitISR(offsetsTopic, 0, 2)
		time.Sleep(5 * time.Second)
		deleteTopicT(c)
		time.Sleep(10 * time.Second)
		c.Eventually(func(ctx context.Context) error {
			moved, err := c.Admin().AlterPartitionAssignments(ctx,
				kadm.AlterPartitionAssignmentsReq{offsetsTopic: {0: {2, 4}}})
			return errors.Join(err, moved.Error())
		})
		c.AwaitISR(offsetsTopic, 0, 2, 4)
		time.Sleep(time.Minute)
		c.CreateTopicOn("t", []int32{4})
		wantCommitted(t, c, -1)
	})
}

// The group's deletion is not committed, so only the log still has an offset when the topic is deleted.
func TestStalledCoordinatorHidesADeletedTopicsOffsetsOfADeletedGroup(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		commitOnTwoReplicas(c, 7)
		c.Net.Partition(c.Node(2).Host, c.Node(3).Host)
		_, _ = c.Node(2).Request(t.Context(), &kmsg.DeleteGroupsRequest{Groups: []string{"g"}})
		deleteTopicT(c)
		time.Sleep(10 * time.Second)
		c.CreateTopicOn("t", []int32{4})
		time.Sleep(time.Minute)
		if got := fetchOffset(c); got != -1 {
			t.Errorf("the new topic has the offset %d", got)
		}
	})
}
