//go:build long

package clustertest

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/kerr"
)

// replaceHistory has 4, which holds only the first record, elected uncleanly while 3 is cut off. Then 3
// returns and leads. It must serve what 4 has committed.
func replaceHistory(t *testing.T, c *Cluster, onReturn func()) {
	c.Isolate(c.Node(3))
	time.Sleep(time.Minute)
	c.Node(2).Stop()
	c.Node(4).Start()
	awaitLeader(c, 4)
	time.Sleep(time.Minute)
	for _, value := range []string{"b", "c", "d", "e"} {
		if code := produceOnce(t, c.Node(4), -1, value); code != kerr.None {
			t.Fatal(code)
		}
	}
	onReturn()
	c.Net.Heal()
	c.AwaitISR("t", 0, 3, 4)
	c.Node(4).Stop()
	awaitLeader(c, 3)
	wantValues(t, c.Consume("t", 0), "b", "c", "d", "e")
}

func TestStartOver_KeepsTheEpochThatRevealsALostHistory(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3, 4}, "unclean.leader.election.enable=true")
		c.Produce("t", 0, "a")
		c.Node(4).Stop()
		c.Produce("t", 0, "lost 1", "lost 2", "lost 3")
		c.Node(3).Kill() // It does not learn that its last record is committed.
		c.AwaitISR("t", 0, 2)
		c.Node(2).Stop()
		c.Node(2).Start()
		c.Eventually(func(context.Context) error { return deleteRecordsBefore(t, c.Node(2), 4) })
		c.Node(3).Start()
		c.AwaitISR("t", 0, 2, 3)
		replaceHistory(t, c, func() {})
	}
	runInMode(t, modeELR, test)
	runInMode(t, modeNoELR, test)
}

func TestStartOver_OnAFullDiskKeepsTheEpochThatRevealsALostHistory(t *testing.T) {
	t.Parallel()
	runInMode(t, modeZooKeeper, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3, 4}, "unclean.leader.election.enable=true")
		c.Produce("t", 0, "a")
		c.Node(4).Stop()
		c.Produce("t", 0, "lost 1", "lost 2")
		disk := c.Node(3).Disk
		disk.SetLimit(vfs.Usage{Bytes: disk.Usage().Bytes})
		c.Produce("t", 0, incompressible(600_000))
		time.Sleep(10 * time.Second)
		c.must(deleteRecordsBefore(t, c.Node(2), 4))
		time.Sleep(10 * time.Second)
		replaceHistory(t, c, func() { disk.SetLimit(vfs.Usage{}) })
	})
}

func TestStartOver_KillDoesNotTakeAnInSyncLogBack(t *testing.T) {
	t.Parallel()
	for nth, more := 1, true; more && !t.Failed(); nth++ {
		t.Run(fmt.Sprint(nth), func(t *testing.T) {
			more = false
			runInAllModes(t, func(t *testing.T, c *Cluster) { more = killWhileStartingOver(t, c, nth) || more })
		})
	}
}

// killWhileStartingOver has an in-sync follower killed before its nth change of the partition's folder, and
// then lead. It returns false if there are fewer changes.
func killWhileStartingOver(t *testing.T, c *Cluster, nth int) (reached bool) {
	c.CreateTopicOn("t", []int32{2, 3, 4})
	c.Produce("t", 0, "a", "b", "c")
	n := c.Node(4)
	c.Net.Partition(c.Node(2).Host, n.Host) // 4 does not learn that its last record is committed.
	c.Net.Partition(c.Node(3).Host, n.Host)
	time.Sleep(time.Second)
	c.Node(2).Stop()
	awaitLeader(c, 3)
	_ = deleteRecordsBefore(t, c.Node(3), 3) // It times out.
	atKill := make(chan *vfs.Mem, 1)
	var changes atomic.Int64
	n.Faults().Watch(func(_ int, op vfstest.Op, name string) {
		isChange := op == vfstest.OpRename || op == vfstest.OpRemove || op == vfstest.OpOpen && strings.HasSuffix(name, ".log")
		if isChange && strings.Contains(name, "/t-0/") && changes.Add(1) == int64(nth) {
			atKill <- n.Disk.AfterKill()
		}
	})
	c.Net.Heal()
	time.Sleep(10 * time.Second)
	c.Node(3).Kill()
	awaitLeader(c, 4)
	n.Kill()
	if reached = len(atKill) > 0; reached {
		n.Disk = <-atKill
	}
	n.Start()
	c.Produce("t", 0, "d")
	if records := c.Records("t", 0); records[len(records)-1].Offset != 3 {
		t.Errorf("the fourth record has offset %d", records[len(records)-1].Offset)
	}
	return reached
}

func TestStartOver_FullDiskIsEmptied(t *testing.T) {
	t.Parallel()
	config := Config{ZooKeepers: 1, Brokers: 2, Properties: []string{"log.retention.check.interval.ms=1000"}}
	for exhausted, limit := range exhaustions {
		for _, reserve := range []bool{true, false} {
			t.Run(fmt.Sprint(exhausted, "/reserve=", reserve), func(t *testing.T) {
				Run(t, config, func(t *testing.T, c *Cluster) {
					leader, n := c.Node(1), c.Node(2)
					c.CreateTopicOn("t", []int32{leader.ID, n.ID}, "segment.bytes=1048576")
					for range 5 {
						c.Produce("t", 0, incompressible(600_000))
					}
					time.Sleep(2 * time.Minute)
					if !reserve {
						c.must(n.Disk.Remove("/data/.kalda_reserve"))
						for i := range 8 {
							c.must(n.Disk.Remove(fmt.Sprint("/data/.kalda_reserve.", i)))
						}
					}
					full := n.Disk.Usage()
					n.Disk.SetLimit(limit(full))
					c.Produce("t", 0, incompressible(600_000))
					time.Sleep(10 * time.Second)
					c.must(deleteRecordsBefore(t, leader, 6))
					time.Sleep(time.Minute)
					if used := n.Disk.Usage(); used.Bytes > full.Bytes-1_200_000 {
						t.Fatalf("%+v of %+v are still in use", used, full)
					}
					c.AwaitISR("t", 0, leader.ID, n.ID)
				})
			})
		}
	}
}

func TestStartOver_KillKeepsTheEpochThatRevealsALostHistory(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3, 4}, "unclean.leader.election.enable=true")
		c.Produce("t", 0, "a")
		c.Node(4).Stop()
		c.Produce("t", 0, "lost 1", "lost 2", "lost 3")
		n := c.Node(3)
		n.Kill() // It has not written its epochs, and does not learn that its last record is committed.
		c.AwaitISR("t", 0, 2)
		c.Node(2).Stop()
		c.Node(2).Start()
		c.Eventually(func(context.Context) error { return deleteRecordsBefore(t, c.Node(2), 4) })
		n.Start()
		awaitLogged(c, n, "emptying its log")
		n.Kill()
		n.Start()
		c.AwaitISR("t", 0, 2, 3)
		replaceHistory(t, c, func() {})
	}
	runInMode(t, modeELR, test)
	runInMode(t, modeNoELR, test)
}
