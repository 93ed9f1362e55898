//go:build long

package clustertest

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/kerr"
)

// idleTopic creates t on nodes 2 and 3, and returns once they have closed its files.
func idleTopic(c *Cluster) {
	c.CreateTopicOn("t", []int32{2, 3})
	c.Produce("t", 0, "a")
	time.Sleep(25 * time.Second)
}

func awaitExitAfterEIO(t *testing.T, n *Node) {
	t.Helper()
	if err := n.AwaitExit(); !errors.Is(err, syscall.EIO) {
		t.Fatalf("%s ended with %v", n.Host, err)
	}
}

func TestDiskError_ReplicaWithRemovedFilesIsCopiedAgain(t *testing.T) {
	t.Parallel()
	for name, removal := range map[string]struct {
		node int32
		path string
	}{
		"leader's segment": {2, firstSegmentOfT}, "leader's folder": {2, "/data/t-0"}, "follower's segment": {3, firstSegmentOfT},
	} {
		t.Run(name, func(t *testing.T) {
			runInAllModes(t, func(t *testing.T, c *Cluster) {
				idleTopic(c)
				c.must(c.Node(removal.node).Disk.RemoveAll(removal.path))
				c.Produce("t", 0, "b")
				awaitLogged(c, c.Node(removal.node), logReplaced)
				c.AwaitISR("t", 0, 2, 3)
				c.AwaitConverged("t", 0)
				wantValues(t, c.Consume("t", 0), "a", "b")
			})
		})
	}
}

func TestDiskError_UnreadableSectorCostsOnlyItsReplica(t *testing.T) {
	t.Parallel()
	runInMode(t, modeELR, func(t *testing.T, c *Cluster) {
		idleTopic(c)
		c.CreateTopicOn("other", []int32{3})
		follower := c.Node(3)
		follower.Faults().Fail(vfstest.OpRead, firstSegmentOfT, 1, vfstest.Fault{Err: syscall.EIO, Forever: true})
		awaitLogged(c, follower, logReplaced)
		follower.Faults().ClearRules()
		c.Produce("other", 0, "x")
		c.AwaitISR("t", 0, 2, 3)
		c.Node(2).Stop()
		wantValues(t, c.Consume("t", 0), "a")
	})
}

func TestDiskError_LogStaysWithoutABetterCopyOrALastingError(t *testing.T) {
	t.Parallel()
	for name, lasting := range map[string]bool{"on all replicas": true, "once": false} {
		t.Run(name, func(t *testing.T) {
			runInMode(t, modeELR, func(t *testing.T, c *Cluster) {
				idleTopic(c)
				replicas := []*Node{c.Node(2), c.Node(3)}
				for _, n := range replicas {
					n.Faults().Fail(vfstest.OpRead, firstSegmentOfT, 1, vfstest.Fault{Err: syscall.EIO, Forever: lasting})
				}
				time.Sleep(time.Minute) // for the scrub
				for _, n := range replicas {
					if len(n.Faults().Hits()) == 0 || strings.Contains(n.Log(), logRebuilding) {
						t.Errorf("%s has not met the error, or has left the ISR", n.Host)
					}
					n.Faults().ClearRules()
				}
				wantValues(t, c.Consume("t", 0), "a")
			})
		})
	}
}

func TestDiskError_SyncIsRetriedAfterALackOfDescriptors(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1, Properties: []string{syncEveryRecord}}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2}, "segment.ms=1000")
		c.Produce("t", 0, "a")
		time.Sleep(2 * time.Second) // The next record rolls the log, so the folder must be synced.
		faults := c.Node(2).Faults()
		faults.Fail(vfstest.OpSyncDir, "t-0", 1, vfstest.Fault{Err: syscall.EMFILE, Forever: true})
		time.AfterFunc(time.Second, faults.ClearRules)
		c.Produce("t", 0, "b")
		if len(faults.Hits()) == 0 {
			t.Error("no sync has failed")
		}
		c.PowerOff(0, c.Node(2))
		c.Start()
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

func TestDiskError_NodeWithoutAUsableDirectoryExits(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		idleTopic(c)
		c.Node(3).Faults().Fail(vfstest.OpSync, firstSegmentOfT, 1, vfstest.Fault{Err: syscall.EIO})
		c.Produce("t", 0, "b")
		awaitExitAfterEIO(t, c.Node(3))
		c.Start()
		c.AwaitISR("t", 0, 2, 3)
		c.AwaitConverged("t", 0)
	})
}

func TestDiskError_UnreadableEpochFileOnTheLeader(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 2}
	Run(t, config, func(t *testing.T, c *Cluster) {
		idleTopic(c)
		c.Node(3).Stop()
		c.Node(2).Stop()
		startWithBadSector(c, c.Node(2), "t-0/leader-epoch-checkpoint")
		c.Start()
		c.Produce("t", 0, "b")
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

func startWithBadSector(c *Cluster, n *Node, path string) {
	n.LaunchFailing(vfstest.OpRead, path, 1, vfstest.Fault{Err: syscall.EIO, Forever: true})
	c.must(n.AwaitStarted())
}

func TestDiskError_CopiesDoNotFillTheDisk(t *testing.T) {
	t.Parallel()
	runInMode(t, modeELR, func(t *testing.T, c *Cluster) {
		topics := []string{"t", "u", "v", "w"}
		for _, topic := range topics {
			c.CreateTopicOn(topic, []int32{2, 3}, "segment.ms=1000")
			c.Produce(topic, 0, "old")
			time.Sleep(2 * time.Second)
			c.Produce(topic, 0, incompressible(900_000))
		}
		time.Sleep(25 * time.Second)
		n := c.Node(3)
		n.Disk.SetLimit(vfs.Usage{Bytes: n.Disk.Usage().Bytes + 2_000_000})
		for _, topic := range topics {
			c.must(n.Disk.Remove("/data/" + topic + "-0/00000000000000000000.log"))
		}
		time.Sleep(4 * time.Minute) // Each pass of the scrub finds room for one copy.
		c.must(n.Server().Ready())
		if log := n.Log(); strings.Count(log, logReplaced) != len(topics) || strings.Contains(log, "or full") {
			t.Error("the disk has filled up, or a log was not copied again")
		}
		for _, topic := range topics {
			c.AwaitISR(topic, 0, 2, 3)
		}
	})
}

func TestDiskError_ReplicasThatLackDifferentSegments(t *testing.T) {
	t.Parallel()
	runInMode(t, modeELR, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "segment.ms=1000")
		for _, v := range []string{"a", "b", "c", "d"} {
			c.Produce("t", 0, v)
			time.Sleep(2 * time.Second)
		}
		time.Sleep(40 * time.Second)
		c.must(c.Node(2).Disk.Remove("/data/t-0/00000000000000000001.log"))
		c.must(c.Node(3).Disk.Remove("/data/t-0/00000000000000000002.log"))
		time.Sleep(90 * time.Second)
		c.AwaitISR("t", 0, 2, 3)
	})
}

func TestDiskError_LeaderWithoutRoomForACopyHandsOver(t *testing.T) {
	t.Parallel()
	runInMode(t, modeELR, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "segment.ms=1000")
		large := incompressible(900_000)
		for _, v := range []string{"a", large} {
			c.Produce("t", 0, v)
			time.Sleep(25 * time.Second)
		}
		n := c.Node(2)
		n.Disk.SetLimit(vfs.Usage{Bytes: n.Disk.Usage().Bytes + 800_000})
		c.must(n.Disk.Remove(firstSegmentOfT))
		awaitLogged(c, n, "no room for a second copy")
		time.Sleep(30 * time.Second)
		c.AwaitISR("t", 0, 2, 3)
		wantValues(t, c.Consume("t", 0), "a", large)
	})
}

func TestDiskError_ConsumersRetryAtAnEmptiedSegment(t *testing.T) {
	t.Parallel()
	runInMode(t, modeELR, func(t *testing.T, c *Cluster) {
		fillSegments(c)
		c.must(vfs.WriteInPlace(c.Node(2).Disk, firstSegmentOfT, nil, false))
		_, err := c.Node(2).read(t.Context(), "t", 0)
		if err == nil || !strings.Contains(err.Error(), kerr.KafkaStorageError.String()) {
			t.Errorf("the consumer gets %v", err)
		}
		awaitLogged(c, c.Node(2), logReplaced)
		wantValues(t, c.Consume("t", 0), "a", "b", "c", "d")
	})
}
