package clustertest

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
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

const dataIDFile = "/data/t-0/partition.metadata"

// KAFKA-16814. Both topics are in leader epoch 0, so a fetch would find no divergence.
func TestMissingTopicID_DeletedTopicIsNotAdopted(t *testing.T) {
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
	runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		c.CreateTopicOn("u", []int32{n.ID})
		c.Produce("u", 0, "a")
		time.Sleep(2 * time.Minute)
		n.Stop()
		_, err := n.Disk.Stat("/two/u-0")
		c.must(err)
		const future = "/two/t-0.0123456789abcdef0123456789abcdef-future"
		c.must(n.Disk.MkdirAll(future, 0o755))
		armed := make(chan struct{})
		n.CrashAt = func(vfs.Op, string) Crash { <-armed; return NoCrash }
		n.Launch()
		n.Faults().Fail(vfs.OpRename, future, 1, vfs.Fault{Err: syscall.ENOSPC})
		close(armed)
		c.must(n.AwaitStarted())
		wantValues(t, c.Consume("u", 0), "a")
	}, "metadata.log.dir=/meta")
}
