//go:build long

package clustertest

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// replaceTopic deletes topic t, creates it again on brokers 2 and 3, and writes a, b and c to it.
func replaceTopic(t *testing.T, c *Cluster) {
	_, err := c.Admin().DeleteTopic(t.Context(), "t")
	c.must(err)
	c.CreateTopicOn("t", []int32{2, 3})
	for _, v := range []string{"a", "b", "c"} {
		c.Produce("t", 0, v)
	}
}

// wantReplacedTopicOnBroker3 starts broker 3 and makes it the leader.
func wantReplacedTopicOnBroker3(t *testing.T, c *Cluster) {
	c.Node(3).Start()
	c.AwaitISR("t", 0, 2, 3)
	time.Sleep(time.Minute)
	c.Node(2).Stop()
	awaitLeader(c, 3)
	wantValues(t, c.Consume("t", 0), "a", "b", "c")
}

// startWithFault starts a node whose first such operation on path fails.
func startWithFault(c *Cluster, n *Node, op vfstest.Op, path string, err error) {
	n.LaunchFailing(op, path, 1, vfstest.Fault{Err: err})
	c.must(n.AwaitStarted())
}

const dataIDFile = "/data/t-0/partition.metadata"

// KAFKA-16814. Both topics are in leader epoch 0, so a fetch would find no divergence.
func TestMissingTopicID_DeletedTopicIsNotAdopted(t *testing.T) {
	t.Parallel()
	for _, variant := range []string{"records", "emptied by retention", "saw the new topic"} {
		t.Run(variant, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
				n := c.Node(3)
				c.CreateTopicOn("t", []int32{2, 3}, "retention.ms=600000")
				c.Produce("t", 0, "old1", "old2")
				if variant == "emptied by retention" {
					time.Sleep(20 * time.Minute)
				}
				n.Stop()
				replaceTopic(t, c)
				if variant == "saw the new topic" { // An empty file keeps the replica offline.
					c.must(vfs.WriteFile(n.Disk, dataIDFile, nil))
					n.Start()
					time.Sleep(time.Minute)
					n.Stop()
				}
				c.must(n.Disk.Remove(dataIDFile))
				wantReplacedTopicOnBroker3(t, c)
			})
		})
	}
}

func TestMissingTopicID_CopyOfAMoveIsNotAdopted(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2, Stopped: true}, func(t *testing.T, c *Cluster) {
		n := c.Node(3)
		n.Properties = []string{"log.dirs=/one,/two"}
		c.Start()
		c.CreateTopicOn("t", []int32{2, 3})
		c.Produce("t", 0, "old")
		moveTo(c, n, "/one")
		awaitLogIn(c, n, "/one")
		time.Sleep(2 * time.Minute)
		n.Stop()
		c.must(n.Disk.Remove("/one/t-0/partition.metadata"))
		const future = "/two/t-0.0123456789abcdef0123456789abcdef-future/"
		c.must(n.Disk.MkdirAll(future, 0o755))
		entries, err := n.Disk.ReadDir("/one/t-0")
		c.must(err)
		for _, e := range entries {
			content, err := vfs.ReadFile(n.Disk, "/one/t-0/"+e.Name())
			c.must(err)
			c.must(vfs.WriteFile(n.Disk, future+e.Name(), content))
		}
		replaceTopic(t, c)
		wantReplacedTopicOnBroker3(t, c)
	})
}

// The broker is in the ISR through its log in /two. /one was offline while the topic was replaced.
func TestMissingTopicID_FolderInAnotherDirIsNotAdopted(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		c.Produce("t", 0, "old1", "old2", "old3")
		time.Sleep(time.Minute)
		n.Stop()
		repair := breakDir(c, n, "/one")
		n.Start()
		_, err := c.Admin().DeleteTopic(t.Context(), "t")
		c.must(err)
		time.Sleep(5 * time.Second)
		c.CreateTopicOn("t", []int32{n.ID})
		c.Produce("t", 0, "new")
		time.Sleep(time.Minute)
		n.Stop()
		repair()
		c.must(n.Disk.Remove("/one/t-0/partition.metadata"))
		n.Start()
		wantValues(t, c.Consume("t", 0), "new")
	}, "metadata.log.dir=/meta")
}

func TestMissingTopicID_RefusedWithoutACopyOfTheMetadata(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		c.CreateTopicOn("t", []int32{n.ID})
		c.Produce("t", 0, "a")
		n.Stop()
		id, err := vfs.ReadFile(n.Disk, dataIDFile)
		c.must(err)
		c.must(n.Disk.RemoveAll(quorumLogDir))
		c.must(n.Disk.Remove(dataIDFile))
		n.Launch()
		if err := n.AwaitStarted(); !strings.Contains(fmt.Sprint(err), "no partition.metadata") {
			t.Fatalf("the start ended with %v", err)
		}
		c.must(vfs.WriteFile(n.Disk, dataIDFile, id))
		n.Start()
		wantValues(t, c.Consume("t", 0), "a")
	})
}

func TestMissingTopicID_OnEveryReplica(t *testing.T) {
	t.Parallel()
	for _, replicas := range [][]int32{{2}, {2, 3}} {
		for name, end := range map[string]func(*Node){"stopped": (*Node).Stop, "killed": (*Node).Kill} {
			t.Run(fmt.Sprint(replicas, name), func(t *testing.T) {
				Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
					c.CreateTopicOn("t", replicas)
					c.Produce("t", 0, "a")
					for _, id := range replicas {
						end(c.Node(id))
						c.must(c.Node(id).Disk.Remove(dataIDFile))
					}
					c.Start()
					c.AwaitISR("t", 0, replicas...)
					wantValues(t, c.Consume("t", 0), "a")
				})
			})
		}
	}
}

// Such a folder is from before Apache Kafka 2.8, or Apache was killed just after it had created it.
func TestMissingTopicID_IsWrittenWhenTheLogOpens(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{modeELR, modeZooKeeper} {
		t.Run(mode, func(t *testing.T) {
			runInMode(t, mode, func(t *testing.T, c *Cluster) {
				n := c.Node(3)
				c.CreateTopicOn("t", []int32{n.ID})
				if mode == modeZooKeeper {
					c.Produce("t", 0, "old")
				}
				time.Sleep(time.Minute)
				n.Stop()
				want, err := vfs.ReadFile(n.Disk, dataIDFile)
				c.must(err)
				c.must(n.Disk.Remove(dataIDFile))
				n.Start()
				c.Produce("t", 0, "a")
				if got, err := vfs.ReadFile(n.Disk, dataIDFile); string(got) != string(want) {
					t.Errorf("got %q, %v; want %q", got, err, want)
				}
			})
		})
	}
}

func TestMissingTopicID_CopyIsSetAsideOnAFullDisk(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		c.CreateTopicOn("u", []int32{n.ID})
		c.Produce("u", 0, "a")
		time.Sleep(2 * time.Minute)
		n.Stop()
		_, err := n.Disk.Stat("/two/u-0")
		c.must(err)
		const future = "/two/t-0.0123456789abcdef0123456789abcdef-future"
		c.must(n.Disk.MkdirAll(future, 0o755))
		startWithFault(c, n, vfstest.OpRename, future, syscall.ENOSPC)
		wantValues(t, c.Consume("u", 0), "a")
	}, "metadata.log.dir=/meta")
}

// The directory's checkpoint still has the deleted topic's log start.
func TestMissingTopicID_EmptiedFolderPassesOnNoLogStart(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		n := c.Node(3)
		c.CreateTopicOn("t", []int32{2, 3})
		c.Produce("t", 0, "old1", "old2", "old3")
		deleteBeforeOffset(c, 2)
		time.Sleep(2 * time.Minute)
		n.Stop()
		replaceTopic(t, c)
		c.must(n.Disk.RemoveAll("/data/t-0"))
		c.must(n.Disk.MkdirAll("/data/t-0", 0o755))
		wantReplacedTopicOnBroker3(t, c)
	})
}

func TestMissingTopicID_UnreadFolderIsNotAdopted(t *testing.T) {
	t.Parallel()
	for _, op := range []vfstest.Op{vfstest.OpReadDir, vfstest.OpOpen} {
		t.Run(string(op), func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
				n := c.Node(3)
				c.CreateTopicOn("t", []int32{2, 3})
				c.Produce("t", 0, "old1", "old2")
				time.Sleep(time.Minute)
				n.Stop()
				replaceTopic(t, c)
				c.must(n.Disk.Remove(dataIDFile))
				startWithFault(c, n, op, "/data/t-0", syscall.EIO)
				awaitLogged(c, n, "may be a deleted topic's")
				time.Sleep(time.Minute)
				n.Stop()
				wantReplacedTopicOnBroker3(t, c)
			})
		})
	}
}

func TestMissingTopicID_EmptyFolderDoesNotStandInForAnOfflineLog(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		moveTo(c, n, "/two")
		awaitLogIn(c, n, "/two")
		time.Sleep(3 * time.Minute)
		n.Stop()
		c.must(n.Disk.MkdirAll("/one/t-0", 0o755))
		repair := breakDir(c, n, "/two")
		n.Start()
		wantWriteRefused(t, c)
		n.Stop()
		repair()
		n.Start()
		wantValues(t, c.Consume("t", 0), "a")
	}, "metadata.log.dir=/meta")
}

// leaveDeletedTopicsFolder leaves a deleted topic's folder without an id in /one. It is longer than the new
// topic's log in /two, which has the record "new". The node is left stopped.
func leaveDeletedTopicsFolder(t *testing.T, c *Cluster, n *Node) {
	c.Produce("t", 0, "old1", "old2")
	time.Sleep(2 * time.Minute)
	n.Stop()
	c.must(n.Disk.Remove("/one/t-0/partition.metadata"))
	startWithDirs(n, "/two")
	_, err := c.Admin().DeleteTopic(t.Context(), "t")
	c.must(err)
	c.AwaitNoZnode("/brokers/topics/t")
	time.Sleep(time.Minute)
	c.CreateTopicOn("t", []int32{n.ID})
	c.Produce("t", 0, "new")
	time.Sleep(2 * time.Minute)
	n.Stop()
	n.Properties = []string{"log.dirs=/one,/two"}
}

// startWithDirs starts a node with other log directories, and accepts the losses that this causes.
func startWithDirs(n *Node, dirs string) {
	n.Properties = []string{"log.dirs=" + dirs}
	n.Launch()
	err := n.AwaitStarted()
	time.Sleep(time.Second) // In ZooKeeper mode, the replicas are hosted after the start.
	if err != nil || len(n.Server().OfflineReplicas()) > 0 {
		n.Stop()
		n.AcceptLosses()
		n.Start()
	}
}

func wantWriteRefused(t *testing.T, c *Cluster) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if c.Producer().ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("b")}).FirstErr() == nil {
		t.Error("a write was acknowledged while the log may be offline")
	}
}

// wantOfflineWithoutSecondDir runs the node while /two is offline. It is left stopped, with /two repaired.
func wantOfflineWithoutSecondDir(t *testing.T, c *Cluster, n *Node) {
	repair := withoutDir(c, n, "/two")
	wantWriteRefused(t, c)
	n.Stop()
	repair()
	if _, err := n.Disk.Stat("/one/t-0/partition.metadata"); err == nil {
		t.Error("the folder was given a topic id")
	}
}

// wantLogAfterRefusal expects the replica to stay offline with an error that names both folders, and follows its advice.
func wantLogAfterRefusal(t *testing.T, c *Cluster, n *Node, values ...string) {
	wantStartsWithReplicaOffline(t, n, "is also in /one/t-0")
	n.AcceptLosses()
	n.Start()
	wantValues(t, c.Consume("t", 0), values...)
}

func TestMissingTopicID_BesideTheLogIsRefusedInZooKeeperMode(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{ZooKeepers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		leaveDeletedTopicsFolder(t, c, n)
		wantLogAfterRefusal(t, c, n, "new")
	})
}

func TestMissingTopicID_DeletedTopicDoesNotStandInForAnOfflineLogInZooKeeperMode(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{ZooKeepers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		leaveDeletedTopicsFolder(t, c, n)
		wantOfflineWithoutSecondDir(t, c, n)
		wantLogAfterRefusal(t, c, n, "new")
	})
}

func TestMissingTopicID_EmptyFolderDoesNotStandInForAnOfflineLogInZooKeeperMode(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{ZooKeepers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		moveTo(c, n, "/two")
		awaitLogIn(c, n, "/two")
		time.Sleep(3 * time.Minute)
		n.Stop()
		c.must(n.Disk.MkdirAll("/one/t-0", 0o755))
		wantOfflineWithoutSecondDir(t, c, n)
		n.Start()
		wantValues(t, c.Consume("t", 0), "a")
	})
}

// A log from before Apache Kafka 2.8 needs one start with all directories, and none after that.
func TestMissingTopicID_OldLogWaitsForAnOfflineDirOnlyOnce(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{ZooKeepers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		n.Stop()
		c.must(n.Disk.Remove("/one/t-0/partition.metadata"))
		wantOfflineWithoutSecondDir(t, c, n)
		n.Start()
		wantValues(t, c.Consume("t", 0), "a")
		n.Stop()
		withoutDir(c, n, "/two")
		wantValues(t, c.Consume("t", 0), "a")
	})
}

// The broker cannot know of a directory that is not in log.dirs, so the deleted topic's folder gets the id.
func TestMissingTopicID_LogIsKeptAfterAnotherFolderWasAdopted(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{ZooKeepers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		leaveDeletedTopicsFolder(t, c, n)
		startWithDirs(n, "/one")
		time.Sleep(time.Minute)
		n.Stop()
		startWithDirs(n, "/one,/two")
		time.Sleep(5 * time.Minute)
		n.Stop()
		strays := straysIn(c, n, "/two")
		if len(strays) != 1 {
			t.Fatalf("strays in /two: %v, want the log", strays)
		}
		c.must(n.Disk.Rename("/one/t-0", "/moved"))
		c.must(n.Disk.Rename(strays[0], "/two/t-0"))
		startWithDirs(n, "/one,/two")
		wantValues(t, c.Consume("t", 0), "new")
	})
}

func TestMissingTopicID_PartitionsCreatedOnAFullDiskLeaveNoStrays(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		time.Sleep(time.Minute)
		n.Disk.SetLimit(exhaustions["bytes"](n.Disk.Usage()))
		c.CreateTopic("t", 5, 1)
		time.Sleep(3 * time.Minute)
		n.Kill()
		n.Start()
		if strays := straysIn(c, n, "/data"); len(strays) > 0 {
			t.Errorf("strays: %v", strays)
		}
		n.Disk.SetLimit(vfs.Usage{})
		time.Sleep(time.Minute)
		c.Produce("t", 0, "a")
	})
}

func TestMissingTopicID_FullDiskCanBeEmptiedInZooKeeperMode(t *testing.T) {
	t.Parallel()
	for exhausted, limit := range exhaustions {
		t.Run(exhausted, func(t *testing.T) {
			Run(t, Config{ZooKeepers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
				n := c.Nodes[0]
				c.CreateTopic("other", 30, 1)
				c.CreateTopic("t", 1, 1)
				for p := range int32(30) {
					c.Produce("other", p, "a")
				}
				c.Produce("t", 0, incompressible(600_000))
				time.Sleep(2 * time.Minute)
				n.Stop()
				for p := range 30 {
					c.must(n.Disk.Remove(fmt.Sprint("/data/other-", p, "/partition.metadata")))
				}
				c.must(n.Disk.Remove(dataIDFile))
				n.Disk.SetLimit(limit(n.Disk.Usage()))
				n.Start()
				time.Sleep(2 * time.Minute)
				_, err := c.Admin().DeleteTopic(t.Context(), "t")
				c.must(err)
				time.Sleep(5 * time.Minute)
				if _, err := n.Disk.Stat("/data/t-0"); err == nil {
					t.Error("the deleted topic's folder is still there")
				}
			})
		})
	}
}

func TestMissingTopicID_AnEmptyFileAndACopiedFolder(t *testing.T) {
	t.Parallel()
	runInMode(t, modeELR, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2})
		c.Produce("t", 0, "a")
		n := c.Node(2)
		n.Stop()
		c.must(n.Disk.MkdirAll("/data/t-0-20270101", 0o755))
		for _, path := range []string{dataIDFile, firstSegmentOfT} {
			b, err := vfs.ReadFile(n.Disk, path)
			c.must(err)
			c.must(vfs.WriteFile(n.Disk, strings.Replace(path, "t-0", "t-0-20270101", 1), b))
		}
		c.must(vfs.WriteFile(n.Disk, dataIDFile, nil))
		n.Start()
		wantValues(t, c.Consume("t", 0), "a")
	})
}
