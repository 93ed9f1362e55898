//go:build long

package clustertest

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/kafka/storage"
)

// leaveOlderTopic creates a folder for t in /one with another topic id, and returns the file with that id.
func leaveOlderTopic(c *Cluster, n *Node) (idFile string) {
	idFile = "/one/t-0/partition.metadata"
	c.must(n.Disk.MkdirAll("/one/t-0", 0o755))
	c.must(vfs.WriteFile(n.Disk, idFile, []byte("version: 0\ntopic_id: BwAAAAAAAAAAAAAAAAAAAA")))
	return idFile
}

// The only online folder is an older topic's, which does not show until the error has passed.
func TestLogDirs_UnreadableOlderTopicDoesNotReplaceAnOfflineLog(t *testing.T) {
	t.Parallel()
	// The start waits 30 s each to assign the doubt, to choose the directory and to open the log.
	for _, lasts := range []time.Duration{15 * time.Second, 45 * time.Second, 75 * time.Second} {
		t.Run(lasts.String(), func(t *testing.T) {
			runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
				moveTo(c, n, "/two")
				awaitLogIn(c, n, "/two")
				time.Sleep(time.Minute)
				n.Stop()
				idFile, repair := leaveOlderTopic(c, n), breakDir(c, n, "/two")
				n.LaunchFailing(vfstest.OpOpen, idFile, 2, vfstest.Fault{Err: syscall.ENFILE, Forever: true})
				time.Sleep(lasts)
				n.Faults().ClearRules()
				c.must(n.AwaitStarted())
				time.Sleep(time.Minute)
				if c.AwaitPartition("t", 0, func(Partition) bool { return true }).LeaderID != -1 {
					t.Errorf("serves %q", c.Consume("t", 0))
				}
				n.Stop()
				repair()
				n.Start()
				wantValues(t, c.Consume("t", 0), "a")
			})
		})
	}
}

// A stop waits for the logs to be placed, so the retries must not add up.
func TestLogDirs_UnreadableTopicIDsShareOneDeadline(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		n.Stop()
		breakDir(c, n, "/two")
		n.Start()
		const topics = 20
		for i := range topics {
			c.CreateTopicOn(fmt.Sprint("u", i), []int32{n.ID})
			c.Produce(fmt.Sprint("u", i), 0, "a")
		}
		n.Stop()
		n.LaunchWithFaults(func(faults *vfstest.Faults) {
			for i := range topics {
				idFile := fmt.Sprintf("/u%d-0/partition.metadata", i)
				faults.Fail(vfstest.OpOpen, idFile, 2, vfstest.Fault{Err: syscall.ENFILE, Forever: true})
			}
		})
		time.Sleep(10 * time.Second)
		n.Terminate()
		time.Sleep(2 * time.Minute)
		if n.Running() {
			t.Error("the node has not stopped")
		}
	})
}

// The first read is the inspection's. The later ones decide whether the copy becomes the log.
func TestLogDirs_UnreadableCopyIsNotReplacedByAnOlderTopic(t *testing.T) {
	t.Parallel()
	for nth := 2; nth <= 5; nth++ {
		t.Run(fmt.Sprint("read ", nth), func(t *testing.T) {
			runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
				const copied = "/two/t-0.ff175c0c5c0d8902b9910e73d4153768-future"
				n.Stop()
				c.must(n.Disk.Rename("/one/t-0", copied))
				leaveOlderTopic(c, n)
				n.AcceptLosses()
				n.LaunchFailing(vfstest.OpOpen, copied+"/partition.metadata", nth, vfstest.Fault{Err: syscall.ENFILE})
				c.must(n.AwaitStarted())
				wantValues(t, c.Consume("t", 0), "a")
			})
		})
	}
}

// Only the inspection's read fails, so the broker would see the older topic's id and start an empty log.
func TestLogDirs_UnreadableOlderTopicDoesNotExcuseAMissingLog(t *testing.T) {
	t.Parallel()
	for _, missing := range []string{"/two", "/two/t-0"} {
		t.Run(missing, func(t *testing.T) {
			runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
				moveTo(c, n, "/two")
				awaitLogIn(c, n, "/two")
				time.Sleep(time.Minute)
				n.Stop()
				idFile := leaveOlderTopic(c, n)
				c.must(n.Disk.Rename(missing, "/away"))
				n.LaunchFailing(vfstest.OpOpen, idFile, 1, vfstest.Fault{Err: syscall.EIO})
				if started := n.AwaitStarted() == nil; started == (missing == "/two") {
					t.Fatalf("started: %t", started)
				} else if started {
					wantReplicaOfflineAndStop(t, n)
				}
				c.must(n.Disk.Rename("/away", missing))
				n.Start()
				wantValues(t, c.Consume("t", 0), "a")
			})
		})
	}
}

// An older topic's copy that was adopted would give way to an empty log, which the real copy would follow.
func TestLogDirs_UnreadableCopyOfAnOlderTopicIsNotAdopted(t *testing.T) {
	t.Parallel()
	const suffix = "/t-0.ff175c0c5c0d8902b9910e73d4153768-future"
	for _, errno := range []syscall.Errno{syscall.ENFILE, syscall.EIO} {
		t.Run(errno.Error(), func(t *testing.T) {
			runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
				time.Sleep(time.Minute)
				n.Stop()
				c.must(n.Disk.Rename("/one/t-0", "/two"+suffix))
				leaveOlderTopic(c, n)
				c.must(n.Disk.Rename("/one/t-0", "/one"+suffix))
				n.AcceptLosses()
				n.LaunchFailing(vfstest.OpOpen, "/one"+suffix+"/partition.metadata", 2, vfstest.Fault{Err: errno, Forever: true})
				time.Sleep(15 * time.Second)
				n.Faults().ClearRules()
				c.must(n.AwaitStarted())
				time.Sleep(time.Minute)
				if errno == syscall.EIO {
					n.Stop()
					n.AcceptLosses()
					n.Start()
				}
				wantValues(t, c.Consume("t", 0), "a")
			})
		})
	}
}

func TestLogDirs_UnreadableStrayCountsAsAMissingLog(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		const stray = "/one/t-0.ff175c0c5c0d8902b9910e73d4153768-stray"
		time.Sleep(time.Minute)
		n.Stop()
		c.must(n.Disk.Rename("/one/t-0", stray))
		c.must(vfs.WriteFile(n.Disk, "/one/recovery-point-offset-checkpoint", []byte("0\n0\n")))
		n.LaunchFailing(vfstest.OpOpen, stray+"/partition.metadata", 1, vfstest.Fault{Err: syscall.EIO})
		c.must(n.AwaitStarted())
		wantReplicaOfflineAndStop(t, n)
		c.must(n.Disk.Rename(stray, "/one/t-0"))
		n.Start()
		wantValues(t, c.Consume("t", 0), "a")
	})
}

func TestLogDirs_UnreadableFolderOfAnUnknownTopicIsNotSetAside(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1}, func(t *testing.T, c *Cluster) {
		n := c.Nodes[0]
		c.CreateTopicOn("t", []int32{n.ID})
		c.Produce("t", 0, "a")
		n.Stop()
		const idFile = "/data/unknown-0/partition.metadata"
		c.must(n.Disk.MkdirAll("/data/unknown-0", 0o755))
		c.must(vfs.WriteFile(n.Disk, idFile, []byte("version: 0\ntopic_id: BwAAAAAAAAAAAAAAAAAAAA")))
		records, err := vfs.ReadFile(n.Disk, "/data/t-0/00000000000000000000.log")
		c.must(err)
		c.must(vfs.WriteFile(n.Disk, "/data/unknown-0/00000000000000000000.log", records))
		faults := vfstest.NewFaults(n.Disk)
		faults.Fail(vfstest.OpOpen, idFile, 1, vfstest.Fault{Err: syscall.EIO})
		if found, err := storage.Check(faults, storage.NodeOf(n.config), ""); err != nil || len(found.Offline) != 1 {
			t.Fatal("an unreadable folder passed the inspection")
		}
		n.Start()
		wantValues(t, c.Consume("t", 0), "a")
		wantFolderWith(t, n, "unknown-0.", string(records))
	})
}
