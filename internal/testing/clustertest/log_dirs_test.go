//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// runWithTwoDirs runs a test on a broker that has the only replica of t, with the record "a", in /one.
func runWithTwoDirs(
	t *testing.T, config Config, test func(*testing.T, *Cluster, *Node), properties ...string,
) {
	config.Brokers, config.Stopped = 1, true
	Run(t, config, func(t *testing.T, c *Cluster) {
		n := c.Nodes[len(c.Nodes)-1]
		n.Properties = append([]string{"log.dirs=/one,/two"}, properties...)
		c.Start()
		c.CreateTopicOn("t", []int32{n.ID})
		c.Produce("t", 0, "a")
		moveTo(c, n, "/one")
		awaitLogIn(c, n, "/one")
		test(t, c, n)
	})
}

func moveTo(c *Cluster, n *Node, dir string) {
	var req kadm.AlterReplicaLogDirsReq
	req.Add(dir, kadm.TopicsSet{"t": {0: {}}})
	c.Eventually(func(ctx context.Context) error {
		resp, err := c.Admin().AlterBrokerReplicaLogDirs(ctx, n.ID, req)
		return errors.Join(err, resp["t"][0].Err)
	})
}

func awaitLogIn(c *Cluster, n *Node, dir string) {
	c.Eventually(func(ctx context.Context) error {
		dirs, err := c.Admin().DescribeBrokerLogDirs(ctx, n.ID, nil)
		if p, ok := dirs[dir].Topics.Lookup("t", 0); !ok || p.IsFuture {
			return errors.Join(err, fmt.Errorf("the log is not in %s", dir))
		}
		return nil
	})
}

// moveAndLeaveSource moves t to /two, where it gets the record "b". The source cannot be deleted.
func moveAndLeaveSource(c *Cluster, n *Node) {
	n.Faults().Fail(vfstest.OpRename, "/one/t-0", 1, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
	moveTo(c, n, "/two")
	awaitLogIn(c, n, "/two")
	c.Produce("t", 0, "b")
}

// moveAndLeaveStray leaves the source as a stray, because it holds a record that the log no longer has.
func moveAndLeaveStray(t *testing.T, c *Cluster, n *Node) {
	moveAndLeaveSource(c, n)
	c.must(deleteRecordsBefore(t, n, 1))
	n.Kill()
	n.Start()
	awaitLogged(c, n, "-stray")
	time.Sleep(time.Minute)
}

// wantRefusalWithoutSecondDir starts the node without /two, and then with it.
func wantRefusalWithoutSecondDir(t *testing.T, c *Cluster, n *Node) {
	c.must(n.Disk.Rename("/two", "/unmounted"))
	if n.Launch(); n.AwaitStarted() == nil {
		t.Fatalf("started, and serves %q", c.Consume("t", 0))
	}
	_ = wantStartRefused(t, n, "is missing or was emptied")
	c.must(n.Disk.Rename("/unmounted", "/two"))
	n.Start()
}

// The controller drops a failed directory from the broker's registration, so that does not show its removal.
func TestLogDirs_SourceOfAMoveDoesNotReplaceARemovedDestination(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		moveAndLeaveSource(c, n)
		n.Faults().Fail(vfstest.OpAny, "/two", 1, vfstest.Fault{Err: syscall.EIO, Forever: true})
		c.AwaitPartition("t", 0, func(p Partition) bool { return p.LeaderID == -1 })
		time.Sleep(time.Second)
		n.Kill()
		n.Properties = []string{"log.dirs=/one"}
		if n.Launch(); n.AwaitStarted() == nil {
			t.Fatalf("started, and serves %q", c.Consume("t", 0))
		}
		_ = wantStartRefused(t, n, "the partition may have been moved")
		n.AcceptLosses()
		n.Start()
		wantValues(t, c.Consume("t", 0), "a")
	})
}

func TestLogDirs_StrayDoesNotExcuseAMissingDirectory(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		moveAndLeaveStray(t, c, n)
		c.PowerOff(KeepUnsynced, n)
		wantRefusalWithoutSecondDir(t, c, n)
		wantValues(t, c.Consume("t", 0), "b")
	})
}

func TestLogDirs_StrayDoesNotStopAStartWithAFailedDirectory(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		moveAndLeaveStray(t, c, n)
		n.Stop()
		repair := withoutDir(c, n, "/two")
		c.AwaitPartition("t", 0, func(p Partition) bool { return p.LeaderID == -1 })
		n.Stop()
		repair()
		n.Start()
		wantValues(t, c.Consume("t", 0), "b")
	})
}

// Both folders have the partition's name and the mark, so a start may use either.
func TestLogDirs_PowerCutWhileAMoveSwitches(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]Config{"KRaft": {Controllers: 1}, modeZooKeeper: {ZooKeepers: 1}} {
		t.Run(name, func(t *testing.T) {
			runWithTwoDirs(t, config, func(t *testing.T, c *Cluster, n *Node) {
				n.Stop()
				n.CrashAt = func(op vfstest.Op, name string) Crash {
					if op == vfstest.OpRemove && strings.HasSuffix(name, ".kalda_switching") {
						return PowerLost
					}
					return NoCrash
				}
				n.Start()
				c.Produce("t", 0, "b")
				moveTo(c, n, "/two")
				_ = n.AwaitExit()
				c.PowerOff(LoseUnsynced, n)
				n.CrashAt = nil
				n.Start()
				wantValues(t, c.Consume("t", 0), "a", "b")
			})
		})
	}
}

// The source's checkpoint lists the partition for a few seconds after the move.
func TestLogDirs_DeletedSourceDoesNotExcuseAMissingDirectory(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		time.Sleep(time.Minute)
		moveTo(c, n, "/two")
		awaitLogIn(c, n, "/two")
		c.PowerOff(KeepUnsynced, n)
		wantRefusalWithoutSecondDir(t, c, n)
		wantValues(t, c.Consume("t", 0), "a")
	})
}

// Apache leaves no mark. Without directory ids the broker uses the first folder, so the inspection must too.
func TestLogDirs_ZooKeeperModeRefusesAShorterFirstFolder(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{ZooKeepers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		moveAndLeaveSource(c, n)
		n.Kill()
		c.must(n.Disk.Remove("/one/t-0/.kalda_switching"))
		for range 2 {
			wantStartsWithReplicaOffline(t, n, "is also in /two/t-0")
		}
	})
}

// straysIn returns the paths of the strays in a log directory.
func straysIn(c *Cluster, n *Node, dir string) (paths []string) {
	entries, err := n.Disk.ReadDir(dir)
	c.must(err)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), "-stray") {
			paths = append(paths, dir+"/"+e.Name())
		}
	}
	return paths
}

// Apache and earlier releases of Kalda end a move without marks, and Apache before 2.8 without topic ids.
func TestLogDirs_SecondFolderIsKeptAsAStray(t *testing.T) {
	t.Parallel()
	const mark, id = ".kalda_switching", "partition.metadata"
	for name, test := range map[string]struct {
		config  Config
		removed []string
	}{
		"KRaft, marked":       {Config{Controllers: 1}, nil},
		"KRaft, unmarked":     {Config{Controllers: 1}, []string{mark}},
		"ZooKeeper, marked":   {Config{ZooKeepers: 1}, nil},
		"ZooKeeper, unmarked": {Config{ZooKeepers: 1}, []string{mark}},
		"ZooKeeper, no ids":   {Config{ZooKeepers: 1}, []string{mark, id}},
	} {
		t.Run(name, func(t *testing.T) {
			runWithTwoDirs(t, test.config, func(t *testing.T, c *Cluster, n *Node) {
				n.Faults().Fail(vfstest.OpRename, "/one/t-0", 1, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
				moveTo(c, n, "/two")
				awaitLogIn(c, n, "/two")
				n.Kill()
				for _, file := range test.removed {
					c.must(errors.Join(n.Disk.Remove("/one/t-0/"+file), n.Disk.RemoveAll("/two/t-0/"+file)))
				}
				n.Start()
				c.Produce("t", 0, "b")
				time.Sleep(2 * time.Minute)
				if got := append(straysIn(c, n, "/one"), straysIn(c, n, "/two")...); len(got) != 1 {
					t.Errorf("strays: %v, want one", got)
				}
				n.Stop()
				n.Start()
				wantValues(t, c.Consume("t", 0), "a", "b")
			})
		})
	}
}

// The start after a power cut ends before it can fetch anything, so the local log must explain the deletion.
func TestLogDirs_SecondStartAfterAPowerCutWithADeletedTopic(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		c.Add(3, Broker).Start()
		n.Stop()
		c.Eventually(func(ctx context.Context) error {
			_, err := c.Admin().DeleteTopic(ctx, "t")
			return err
		})
		n.Start()
		awaitLogged(c, n, "its topic was deleted")
		c.PowerOff(LoseUnsynced, n)
		c.Node(1).Kill()
		n.Launch()
		time.Sleep(5 * time.Second)
		n.Kill()
		c.Start(c.Node(1), n)
	})
}

// The local metadata log must keep the reason for a deletion across a power cut. The deleted folder cannot
// stand in for it, because a start removes that folder even if it ends before it can fetch anything.
func TestLogDirs_OldStrayDoesNotStopAStartAfterADeletion(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(context.Context, *Cluster) error{
		"topic deleted": func(ctx context.Context, c *Cluster) error {
			_, err := c.Admin().DeleteTopic(ctx, "t")
			return err
		},
		"reassigned": func(ctx context.Context, c *Cluster) error {
			_, err := c.Admin().AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"t": {0: {3}}})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
				moveAndLeaveStray(t, c, n)
				c.Add(3, Broker).Start()
				c.Eventually(func(ctx context.Context) error { return remove(ctx, c) })
				time.Sleep(10 * time.Second)
				c.PowerOff(LoseUnsynced, n)
				c.Node(1).Kill()
				n.Launch()
				time.Sleep(10 * time.Second)
				n.Kill()
				c.Start(c.Node(1), n)
			})
		})
	}
}

// withoutDir starts the node while a log directory is offline. The result repairs it for the next start.
func withoutDir(c *Cluster, n *Node, dir string) (repair func()) {
	repair = breakDir(c, n, dir)
	n.Start()
	return repair
}

// breakDir makes a log directory of a stopped node unreadable.
func breakDir(c *Cluster, n *Node, dir string) (repair func()) {
	identity := dir + "/meta.properties"
	c.must(errors.Join(n.Disk.Rename(identity, "/saved"), n.Disk.MkdirAll(identity, 0o755)))
	return func() { c.must(errors.Join(n.Disk.Remove(identity), n.Disk.Rename("/saved", identity))) }
}

// reassignAndLeaveFolder reassigns t away and back while /one is offline, so its old folder there has no mark.
// The new log in /two gets the record "b". The node is left stopped, with /one repaired.
func reassignAndLeaveFolder(t *testing.T, c *Cluster, n *Node) {
	reassign := func(ids ...int32) {
		_, err := c.Admin().AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: ids}})
		c.must(err)
		c.AwaitISR("t", 0, ids...)
		time.Sleep(time.Minute)
	}
	c.Add(3, Broker).Start()
	reassign(n.ID, 3)
	n.Stop()
	repair := withoutDir(c, n, "/one")
	reassign(3)
	reassign(n.ID)
	c.Produce("t", 0, "b")
	n.Stop()
	repair()
}

// The inspection can read /two, but the broker cannot open it, as on a file system that has become read-only.
func TestLogDirs_OutdatedFolderIsNotServedIfADirectoryFailsAfterTheInspection(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		reassignAndLeaveFolder(t, c, n)
		const checkpoint = "/two/replication-offset-checkpoint"
		c.must(errors.Join(n.Disk.Remove(checkpoint), n.Disk.MkdirAll(checkpoint, 0o755)))
		n.Start()
		time.Sleep(time.Minute)
		if c.AwaitPartition("t", 0, func(Partition) bool { return true }).LeaderID != -1 {
			t.Fatalf("serves %q", c.Consume("t", 0))
		}
		n.Stop()
		c.must(n.Disk.Remove(checkpoint))
		n.Start()
		wantValues(t, c.Consume("t", 0), "a", "b")
	}, "metadata.log.dir=/metadata")
}

func TestLogDirs_FolderFromBeforeAReassignmentIsNotServed(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		reassignAndLeaveFolder(t, c, n)
		for range 2 { // The second time, /one was part of the last run.
			c.must(n.Disk.Rename("/two", "/unmounted"))
			if n.Launch(); n.AwaitStarted() == nil {
				t.Fatalf("started, and serves %q", c.Consume("t", 0))
			}
			_ = wantStartRefused(t, n, "to a log directory that is missing")
			c.must(n.Disk.Rename("/unmounted", "/two"))
			repair := withoutDir(c, n, "/two")
			time.Sleep(time.Minute)
			if c.AwaitPartition("t", 0, func(Partition) bool { return true }).LeaderID != -1 {
				t.Fatalf("serves %q", c.Consume("t", 0))
			}
			n.Stop()
			repair()
		}
		n.Start()
		wantValues(t, c.Consume("t", 0), "a", "b")
	}, "metadata.log.dir=/metadata")
}

func TestLogDirs_DescribeNamesADirThatFailedAtTheStart(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		n.Stop()
		breakDir(c, n, "/two")
		n.Start()
		dirs, err := c.Admin().DescribeBrokerLogDirs(t.Context(), n.ID, nil)
		if err != nil || len(dirs) != 2 || dirs["/one"].Err != nil || dirs["/two"].Err == nil {
			t.Errorf("%+v, %v; want /one, and /two with an error", dirs, err)
		}
	})
}
