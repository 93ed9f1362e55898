//go:build long

package zkbroker_test

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

const topicIDFile = "/data/t-0/partition.metadata"

// runWithUnreadableTopicID restarts a broker that has the record "a" in t, and calls whileStopped in between.
// One read of the log's topic id fails. The first two reads belong to the inspection.
func runWithUnreadableTopicID(t *testing.T, whileStopped, check func(*testing.T, *clustertest.Cluster)) {
	for _, errno := range []syscall.Errno{syscall.ENFILE, syscall.EIO, syscall.EACCES} {
		for nth := 3; nth <= 4; nth++ {
			t.Run(fmt.Sprint(errno, " at read ", nth), func(t *testing.T) {
				run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
					n := c.Node(1)
					c.CreateTopicOn("t", []int32{1})
					c.Produce("t", 0, "a")
					n.Stop()
					whileStopped(t, c)
					n.LaunchFailing(vfstest.OpOpen, topicIDFile, nth, vfstest.Fault{Err: errno})
					must(t, n.AwaitStarted())
					time.Sleep(time.Minute)
					if errno == syscall.EIO && !n.Running() { // Its only directory has failed.
						n.Start()
						time.Sleep(time.Minute)
					}
					check(t, c)
				})
			})
		}
	}
}

func TestUnreadableTopicID_DoesNotLetANewIDReplaceTheLog(t *testing.T) {
	runWithUnreadableTopicID(t, func(t *testing.T, c *clustertest.Cluster) {
		putZnode(t, c, znode.TopicPath("t"), []byte(`{"version":1,"partitions":{"0":[1]}}`))
	}, func(t *testing.T, c *clustertest.Cluster) {
		n := c.Node(1)
		n.Faults().ClearRules()
		if n.Server().Ready() == nil {
			t.Fatalf("the broker is ready, and serves %q", c.Consume("t", 0))
		}
		n.Stop()
		must(t, n.Disk.Remove(topicIDFile))
		n.Start()
		wantValues(t, c, "t", "a")
	})
}

func TestUnreadableTopicID_DoesNotLetStopReplicaDeleteAnotherTopic(t *testing.T) {
	runWithUnreadableTopicID(t, func(t *testing.T, c *clustertest.Cluster) {
		putZnode(t, c, znode.TopicPath("t"),
			[]byte(`{"version":3,"topic_id":"AAECAwQFBgcICQoLDA0ODw","partitions":{"0":[1]}}`))
		putZnode(t, c, znode.DeleteTopicPath("t"), nil)
	}, wantStray)
}

func wantStray(t *testing.T, c *clustertest.Cluster) {
	entries, err := c.Node(1).Disk.ReadDir("/data")
	must(t, err)
	if !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), "-stray") }) {
		t.Error("the log was deleted")
	}
}

func TestUnreadableTopicID_IsReadAgainWhenDescriptorsAreFree(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		n := c.Node(1)
		c.CreateTopicOn("t", []int32{1})
		c.Produce("t", 0, "a")
		n.Stop()
		n.LaunchFailing(vfstest.OpOpen, topicIDFile, 3, vfstest.Fault{Err: syscall.ENFILE, Forever: true})
		time.Sleep(2 * time.Minute)
		n.Faults().ClearRules()
		must(t, n.AwaitStarted())
		wantValues(t, c, "t", "a")
	})
}

// startWithFailingReads restarts a broker that has the record "a" in t. After the inspection's two reads, every
// read of the log's topic id fails.
func startWithFailingReads(t *testing.T, c *clustertest.Cluster) *clustertest.Node {
	n := c.Node(1)
	c.CreateTopicOn("t", []int32{1})
	c.Produce("t", 0, "a")
	n.Stop()
	n.LaunchFailing(vfstest.OpRead, topicIDFile, 3, vfstest.Fault{Err: syscall.EIO, Forever: true})
	must(t, n.AwaitStarted())
	return n
}

func TestUnreadableTopicID_ReplicaServesOnceTheErrorPasses(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		n := startWithFailingReads(t, c)
		time.Sleep(45 * time.Second)
		if n.Server().Ready() == nil {
			t.Fatal("the broker is ready, want its replica offline while the reads fail")
		}
		n.Faults().ClearRules()
		wantValues(t, c, "t", "a")
	})
}

// A new controller names the replica again, and the read fails again. Then the operator copies the folder
// back, and partition.metadata arrives before the segments.
func TestUnreadableTopicID_FolderIsNotOpenedDuringALaterRepair(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		n := startWithFailingReads(t, c)
		time.Sleep(2 * time.Minute)
		session := c.ZooKeeperSession()
		must(t, session.Delete(t.Context(), znode.ControllerPath, -1))
		session.Close()
		time.Sleep(30 * time.Second)
		must(t, n.Disk.Rename("/data/t-0", "/data/repair"))
		id, err := vfs.ReadFile(n.Disk, "/data/repair/partition.metadata")
		must(t, err, n.Disk.MkdirAll("/data/t-0", 0o755), vfs.WriteFile(n.Disk, topicIDFile, id))
		n.Faults().ClearRules()
		time.Sleep(10 * time.Minute)
		if n.Server().Ready() == nil {
			t.Fatal("the broker is ready, want the incomplete folder to stay unopened")
		}
	})
}

func TestUnreadableTopicID_StopsNeitherOtherReplicasNorTheDeletion(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		n := c.Node(1)
		for _, topic := range []string{"t", "intact"} {
			c.CreateTopicOn(topic, []int32{1})
			c.Produce(topic, 0, "a")
		}
		n.Stop()
		must(t, vfs.WriteFile(n.Disk, topicIDFile, []byte("damaged")))
		n.Start()
		wantValues(t, c, "intact", "a")
		putZnode(t, c, znode.DeleteTopicPath("t"), nil)
		c.AwaitNoZnode(znode.TopicPath("t"))
	})
}

// A restored ZooKeeper repeats the deletion of the older topic in /one. The present topic's log is in /data.
func TestStopReplica_ReadsTheTopicIDOfEveryFolder(t *testing.T) {
	const olderID = "BwAAAAAAAAAAAAAAAAAAAA"
	for _, damaged := range []bool{false, true} {
		t.Run(fmt.Sprint("damaged=", damaged), func(t *testing.T) {
			run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
				n := c.Node(1)
				c.CreateTopicOn("t", []int32{1})
				c.Produce("t", 0, "a")
				n.Stop()
				n.Properties = append(n.Properties, "log.dirs=/one,/data")
				n.Start()
				n.Stop()
				must(t, n.Disk.MkdirAll("/one/t-0", 0o755),
					vfs.WriteFile(n.Disk, "/one/t-0/partition.metadata", []byte("version: 0\ntopic_id: "+olderID)))
				if damaged {
					must(t, vfs.WriteFile(n.Disk, topicIDFile, []byte("damaged")))
				}
				putZnode(t, c, znode.TopicPath("t"), []byte(`{"version":3,"topic_id":"`+olderID+`","partitions":{"0":[1]}}`))
				putZnode(t, c, znode.DeleteTopicPath("t"), nil)
				n.Start()
				c.AwaitNoZnode(znode.TopicPath("t"))
				wantStray(t, c)
			})
		})
	}
}
