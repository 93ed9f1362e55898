//go:build long

package clustertest

import (
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/objectstore/storetest"
)

func countLocalSegments(n *Node, dir string) (count int) {
	entries, _ := n.Disk.ReadDir(dir + "/t-0")
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".log") {
			count++
		}
	}
	return count
}

// A move leaves more segments without snapshots than the directory's reserve has inodes.
func TestTiered_LocalRetentionFreesInodesAfterAMove(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		const segments = 14
		n := c.Node(2)
		n.Stop()
		n.Properties = []string{"log.dirs=/data,/two"}
		n.Start()
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
		c.CreateTopicOn("t", []int32{3, 2}, "remote.storage.enable=true", "segment.bytes=1048576")
		for range segments + 1 {
			c.Produce("t", 0, incompressible(900_000))
		}
		c.awaitOffset(partition.LatestTiered, segments-1)
		dir := "/two"
		if countLocalSegments(n, dir) > 0 {
			dir = "/data"
		}
		moveTo(c.Cluster, n, dir)
		time.Sleep(3 * time.Minute)
		n.Disk.SetLimit(vfs.Usage{Inodes: n.Disk.Usage().Inodes})
		defer n.Disk.SetLimit(vfs.Usage{})
		c.must(c.alter("local.retention.bytes=1"))
		time.Sleep(3 * time.Minute)
		if got := countLocalSegments(n, dir); got == 0 || got > 2 {
			t.Errorf("the follower has %d segments", got)
		}
	})
}

func TestTiered_LocalRetentionGoesUpToDamageThatAwaitsARepair(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
		c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "segment.ms=1000")
		for _, v := range []string{"a", "b", "c", "victim", "e", "f"} {
			c.Produce("t", 0, v)
			time.Sleep(2 * time.Second)
		}
		c.awaitOffset(partition.LatestTiered, 4)
		c.Node(3).Stop()
		n := c.Node(2)
		n.Stop()
		editSegment(t, n, "/data/t-0/00000000000000000003.log", corruptText("victim"))
		n.Start()
		time.Sleep(time.Minute)
		c.must(c.alter("local.retention.bytes=1"))
		time.Sleep(time.Minute)
		if got := countLocalSegments(n, "/data"); got != 3 {
			t.Errorf("%d segments remain, want the damaged one and the two after it", got)
		}
	})
}

func TestTiered_TheMetadataTopicIsNeverCompacted(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "cleanup.policy=compact", "segment.ms=1000")
		c.CreateTopicOn("t", []int32{2}, "remote.storage.enable=true", "local.retention.ms=1000")
		c.addSegments("a", "b", "c")
		time.Sleep(time.Minute)
		c.Node(2).Stop()
		c.Node(2).Start()
		wantValues(t, c.Consume("t", 0), "a", "b", "c")
	})
}

// A metadata topic that an operator or a client has created has no retention.ms of its own.
func TestTiered_TheMetadataTopicIgnoresTheBrokersRetention(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 1, Properties: []string{"log.retention.ms=30000"}}
	runWithStore(t, config, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{2})
		c.CreateTopicOn("t", []int32{2}, "remote.storage.enable=true", "local.retention.ms=1000", "retention.ms=-1")
		c.addSegments("a")
		time.Sleep(time.Minute)
		c.Node(2).Stop()
		c.Node(2).Start()
		wantValues(t, c.Consume("t", 0), "a")
	})
}

func TestTiered_DisabledCopiesIgnoreTheBrokersLocalRetention(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn("t", []int32{2}, "remote.storage.enable=true", "remote.log.copy.disable=true", "retention.ms=30000")
		c.setBrokerConfig("log.local.retention.ms", "1000", 2)
		c.Produce("t", 0, "a")
		time.Sleep(15 * time.Second)
		wantValues(t, c.Consume("t", 0), "a")
		c.awaitOffset(partition.Earliest, 1)
	})
}

// The active segment passes its local retention while the disk has no room to roll it.
func TestTiered_FullDiskIsFreedAfterAStoreOutage(t *testing.T) {
	t.Parallel()
	for role, replicas := range map[string][]int32{"sole replica": {2}, "leader": {2, 3}, "follower": {3, 2}} {
		t.Run(role, func(t *testing.T) {
			runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
				c.CreateTopicOn(tiering.MetadataTopic, []int32{4})
				c.CreateTopicOn("t", replicas, "remote.storage.enable=true", "segment.ms=1000", "local.retention.ms=30000")
				c.Store.SetFault(storetest.Down)
				values := []string{incompressible(900_000), "b", "c"}
				for _, v := range values {
					c.Produce("t", 0, v)
					time.Sleep(2 * time.Second)
				}
				n := c.Node(2)
				n.Disk.SetLimit(vfs.Usage{Bytes: n.Disk.Usage().Bytes})
				defer n.Disk.SetLimit(vfs.Usage{})
				time.Sleep(time.Minute)
				c.Store.SetFault(storetest.Healthy)
				time.Sleep(3 * time.Minute)
				if got := countLocalSegments(n, "/data"); got != 1 {
					t.Fatalf("the full disk has %d segments, want 1", got)
				}
				wantValues(t, c.Consume("t", 0), values...)
			})
		})
	}
}

func TestTiered_ManySegmentsAreDeletedDespiteASmallMessageLimit(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 2, Properties: []string{"message.max.bytes=1000"}}
	for name, metadataLeader := range map[string]int32{"same broker": 2, "other broker": 3} {
		t.Run(name, func(t *testing.T) {
			runWithStore(t, config, func(_ *testing.T, c tieredCluster) {
				c.CreateTopicOn(tiering.MetadataTopic, []int32{metadataLeader})
				c.CreateTopicOn("t", []int32{2}, "remote.storage.enable=true", "local.retention.ms=1000")
				for range 20 {
					c.addSegments("a")
				}
				deleteBeforeOffset(c.Cluster, 19)
				c.awaitSegments(19)
			})
		})
	}
}

func TestTiered_TheMetadataTopicIgnoresTheBrokersUncleanElections(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 3, Properties: []string{"unclean.leader.election.enable=true"}}
	runWithStore(t, config, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "local.retention.ms=1000",
			"unclean.leader.election.enable=false")
		c.addSegments("a")
		c.Node(4).Stop()
		c.addSegments("b")
		c.Node(2).Stop()
		c.Node(3).Stop()
		c.Node(4).Start()
		time.Sleep(time.Minute)
		c.Start(c.Node(2), c.Node(3))
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

func TestTiered_TheBrokersLocalRetentionDoesNotExtendTheTotal(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(_ *testing.T, c tieredCluster) {
		c.setBrokerConfig("log.local.retention.ms", "86400000", 2)
		c.CreateTopicOn("t", []int32{2}, "remote.storage.enable=true", "retention.ms=30000")
		c.Produce("t", 0, "a")
		c.awaitOffset(partition.Earliest, 1)
	})
}
