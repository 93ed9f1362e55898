//go:build long

package clustertest

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// shortValues returns the committed values of t, without the large ones that only fill segments.
func (c tieredCluster) shortValues() []string {
	return slices.DeleteFunc(c.Consume("t", 0), func(v string) bool { return len(v) > 100 })
}

// Retention syncs snapshots in the log that a move is about to replace. It must not delete segments of the
// new log, which lacks one of those snapshots.
func TestTiered_MoveEndsDuringLocalRetention(t *testing.T) {
	t.Parallel()
	for _, overlap := range []bool{false, true} {
		t.Run(fmt.Sprint("overlap=", overlap), func(t *testing.T) {
			runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) { checkMoveDuringRetention(t, c, overlap) })
		})
	}
}

func checkMoveDuringRetention(t *testing.T, c tieredCluster, overlap bool) {
	n := c.Node(2)
	n.Stop()
	n.Properties = []string{"log.dirs=/data,/two"}
	n.Start()
	c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
	c.CreateTopicOn("__transaction_state", []int32{4})
	c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "segment.bytes=1048576")
	x, y := c.begin("x"), c.begin("y")
	c.transact(x, "aborted")
	for range 3 { // The segments begin at 0, 2, 3 and 5.
		c.Produce("t", 0, incompressible(900_000))
	}
	c.transact(y, "committed") // While it is open, the segment at 3 is not copied.
	c.Produce("t", 0, incompressible(900_000))
	c.must(x.EndTransaction(t.Context(), kgo.TryAbort))
	c.awaitOffset(partition.LatestTiered, 2)

	from, to := "/two", "/data"
	if countLocalSegments(n, from) > 0 {
		from, to = to, from
	}
	moveTo(c.Cluster, n, from)
	awaitLogIn(c.Cluster, n, from)
	time.Sleep(10 * time.Second)
	c.must(n.Faults().Remove(from + "/t-0/00000000000000000003.snapshot")) // Retention has to rebuild it.

	// One read is slow while retention rebuilds its second snapshot.
	slow := make(chan struct{})
	release := sync.OnceFunc(func() { close(slow) })
	defer release()
	first := from + "/t-0/00000000000000000002.snapshot"
	reached, proceed := make(chan struct{}, 1), make(chan struct{})
	n.Faults().Watch(func(_ int, op vfstest.Op, name string) {
		if op == vfstest.OpSync && name == first {
			reached <- struct{}{}
		}
	})
	n.Faults().Fail(vfstest.OpSync, first, 1, vfstest.Fault{Until: proceed})
	go func() {
		<-reached
		n.Faults().Watch(nil)
		n.Faults().Fail(vfstest.OpRead, from+"/t-0/00000000000000000002.log", 1, vfstest.Fault{Until: slow})
		close(proceed)
	}()
	c.must(c.alter("local.retention.bytes=1"))
	time.Sleep(2 * time.Second)
	if hits := n.Faults().Hits(); len(hits) != 2 {
		t.Fatalf("retention is not between its two snapshots: %v", hits)
	}
	if !overlap {
		release()
		time.Sleep(2 * time.Second)
	}
	moveTo(c.Cluster, n, to)
	awaitLogIn(c.Cluster, n, to)
	release()
	c.awaitOffset(partition.EarliestLocal, 3)

	c.must(y.EndTransaction(t.Context(), kgo.TryCommit))
	c.awaitOffset(partition.EarliestLocal, 5)
	wantValues(t, c.shortValues(), "committed")
	c.Node(3).Stop()
	c.Node(3).Wipe()
	c.Node(3).Start()
	c.AwaitISR("t", 0, 2, 3)
	n.Stop()
	t.Log("reading from the restored replica")
	wantValues(t, c.shortValues(), "committed")
}

// After a failed sync, Linux marks the pages as clean, so a second sync succeeds without writing them.
func TestTiered_FailedSyncOfASnapshotIsNotRepeated(t *testing.T) {
	t.Parallel()
	for i := range 4 {
		base, cause := 1+i%2, []error{syscall.EIO, syscall.ENOSPC}[i/2]
		t.Run(fmt.Sprint("snapshot=", base, ",", cause), func(t *testing.T) {
			runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
				c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
				c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "segment.ms=1000")
				for _, v := range []string{"a", "b", "c"} {
					c.Produce("t", 0, v)
					time.Sleep(2 * time.Second)
				}
				c.awaitOffset(partition.LatestTiered, 1)
				n := c.Node(3)
				n.Faults().Fail(vfstest.OpSync, fmt.Sprintf("t-0/%020d.snapshot", base), 1, vfstest.Fault{Err: cause})
				c.must(c.alter("local.retention.bytes=1"))
				time.Sleep(20 * time.Second)
				if len(n.Faults().Hits()) != 1 {
					t.Fatal("no sync has failed")
				}
				if !strings.Contains(n.Log(), cause.Error()) {
					t.Error("the failed sync was not logged")
				}
				if countLocalSegments(n, "/data") == 1 {
					t.Error("the directory has stayed online, and retention has relied on a second sync of the snapshot")
				}
				n.Kill()
			})
		})
	}
}

// The power of all replicas fails at a file operation of one of them, from the roll to the local deletion.
func TestTiered_SyncedTopicSurvivesABlackout(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 2, Properties: []string{"kalda.durability=sync"}}
	for step := 0; step < 120; step += 10 {
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			runWithStore(t, config, func(t *testing.T, c tieredCluster) {
				c.CreateTopicOn(tiering.MetadataTopic, []int32{2, 3}, "retention.ms=-1")
				c.CreateTopicOn("__transaction_state", []int32{2, 3})
				c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "segment.ms=100", "local.retention.bytes=1")
				x := c.begin("x")
				c.transact(x, "aborted")
				for _, v := range []string{"a", "b"} {
					time.Sleep(200 * time.Millisecond)
					c.Produce("t", 0, v)
				}
				c.must(x.EndTransaction(t.Context(), kgo.TryAbort))
				nodes := []*Node{c.Node(2), c.Node(3)}
				if step%4 == 2 {
					slices.Reverse(nodes)
				}
				c.PowerOffMidWrite(uint64(step%3)*uint64(step), step, nodes...)
				c.Start(nodes...)
				c.AwaitISR("t", 0, 2, 3)
				c.Produce("t", 0, "c")
				for _, n := range nodes {
					c.AwaitISR(tiering.MetadataTopic, 0, 2, 3)
					n.Stop()
					wantValues(t, c.Consume("t", 0), "a", "b", "c")
					n.Start()
					c.AwaitISR("t", 0, 2, 3)
				}
			})
		})
	}
}

// A wiped replica crashes at every other file operation of its restore, and later leads.
func TestTiered_RestoreSurvivesACrash(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 3, Properties: []string{"kalda.durability=sync"}}
	for i := range 25 {
		step, how := int64(1+2*i), []Crash{ProcessKilled, PowerLost}[i%2]
		t.Run(fmt.Sprint(step, ",", how), func(t *testing.T) {
			runWithStore(t, config, func(t *testing.T, c tieredCluster) {
				c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
				c.CreateTopicOn("__transaction_state", []int32{4})
				c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "segment.ms=100", "local.retention.bytes=1")
				x := c.begin("x")
				c.transact(x, "aborted")
				time.Sleep(200 * time.Millisecond)
				c.Produce("t", 0, "a")
				c.must(x.EndTransaction(t.Context(), kgo.TryAbort))
				c.awaitOffset(partition.EarliestLocal, 1)
				n, operations := c.Node(3), new(atomic.Int64)
				n.Stop()
				n.Wipe()
				n.CrashAt = func(_ vfstest.Op, name string) Crash {
					counts := operations.Load() > 0 || strings.Contains(name, ".resetting")
					if counts && operations.Add(1) == step {
						return how
					}
					return NoCrash
				}
				n.Launch()
				time.Sleep(20 * time.Second)
				if operations.Load() < step {
					t.Fatalf("only %d file operations", operations.Load())
				}
				if n.Kill(); how == PowerLost {
					c.PowerOff(uint64(step%3*step), n)
				}
				n.CrashAt = nil
				n.Start()
				c.AwaitISR("t", 0, 2, 3)
				c.Node(2).Stop()
				wantValues(t, c.Consume("t", 0), "a")
				c.awaitSegments(0)
			})
		})
	}
}

// The sessions of followers and of the consumer are large enough to suspend idle partitions.
func TestTiered_SuspendedPartitionsAreCopiedReadAndExpired(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 2, Properties: []string{"kalda.durability=sync"}}
	runWithStore(t, config, func(t *testing.T, c tieredCluster) {
		const partitions = 40
		c.CreateTopicOn(tiering.MetadataTopic, []int32{2, 3}, "retention.ms=-1")
		c.CreateTopic("t", partitions, 2, "remote.storage.enable=true", "local.retention.ms=1000")
		consumer := c.Client(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		for range 2 {
			time.Sleep(10 * time.Second) // The consumer buffers one response, so the later records become remote.
			for p := range int32(partitions) {
				c.Produce("t", p, "a")
			}
			time.Sleep(20 * time.Second)
			ctx, cancel := context.WithTimeout(t.Context(), Patience)
			for left := partitions; left > 0; {
				fetches := consumer.PollFetches(ctx)
				c.must(fetches.Err())
				left -= fetches.NumRecords()
			}
			cancel()
		}
		if c.Store.Reads(tiering.SuffixLog) == 0 {
			t.Error("nothing was read from the store")
		}
		c.must(c.alter("retention.ms=1000"))
		c.awaitSegments()
	})
}

// The sync of the folder makes a snapshot's name durable. Its failure must not be ignored.
func TestTiered_FailedSyncOfASnapshotsFolderIsNotRepeated(t *testing.T) {
	t.Parallel()
	for base := 1; base <= 2; base++ {
		t.Run(fmt.Sprint("snapshot=", base), func(t *testing.T) {
			runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
				c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
				c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "segment.ms=1000")
				for _, v := range []string{"a", "b", "c"} {
					c.Produce("t", 0, v)
					time.Sleep(2 * time.Second)
				}
				c.awaitOffset(partition.LatestTiered, 1)
				n := c.Node(3)
				proceed := make(chan struct{})
				n.Faults().Fail(vfstest.OpSync, fmt.Sprintf("t-0/%020d.snapshot", base), 1, vfstest.Fault{Until: proceed})
				c.must(c.alter("local.retention.bytes=1"))
				time.Sleep(3 * time.Second)
				n.Faults().Fail(vfstest.OpSyncDir, "t-0", 1, vfstest.Fault{Err: syscall.ENOSPC})
				close(proceed)
				time.Sleep(20 * time.Second)
				if hits := n.Faults().Hits(); len(hits) != 2 {
					t.Fatal("the folder's sync has not failed:", hits)
				}
				if countLocalSegments(n, "/data") == 1 {
					t.Error("retention has deleted segments after the sync of the folder failed")
				}
				n.Kill()
			})
		})
	}
}

// After a failed sync the node drops the snapshot's cached pages, so the restart finds what the disk holds.
func TestTiered_SnapshotLostToAFailedSyncKeepsAnAbortHidden(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
		c.CreateTopicOn("__transaction_state", []int32{4})
		c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "segment.bytes=1048576")
		x, y := c.begin("x"), c.begin("y")
		c.transact(x, "aborted")
		for range 3 { // The segments begin at 0, 2 and 3.
			c.Produce("t", 0, incompressible(900_000))
		}
		c.transact(y, "committed")
		c.Produce("t", 0, incompressible(900_000)) // The segment at 5. The one at 3 waits for y.
		c.must(x.EndTransaction(t.Context(), kgo.TryAbort))
		c.awaitOffset(partition.LatestTiered, 2)
		time.Sleep(6 * time.Second)
		n := c.Node(3)
		const name = "/data/t-0/00000000000000000003.snapshot"
		n.Faults().Fail(vfstest.OpSync, name, 1, vfstest.Fault{Err: syscall.EIO})
		c.must(c.alter("local.retention.bytes=1"))
		time.Sleep(2 * time.Second)
		if len(n.Faults().Hits()) != 1 {
			t.Fatal("no sync has failed")
		}
		awaitExitAfterEIO(t, n)
		f, err := n.Disk.OpenFile(name, os.O_WRONLY|os.O_TRUNC, 0)
		c.must(err)
		c.must(f.Close())
		n.Start()
		c.AwaitISR("t", 0, 2, 3)
		time.Sleep(2 * time.Second)
		c.PowerOff(0, n)
		n.Start()
		c.AwaitISR("t", 0, 2, 3)
		c.Node(2).Stop()
		c.must(y.EndTransaction(t.Context(), kgo.TryCommit))
		c.awaitOffset(partition.EarliestLocal, 5)
		wantValues(t, c.shortValues(), "committed")
		c.Node(2).Wipe()
		c.Node(2).Start()
		c.AwaitISR("t", 0, 2, 3)
		n.Stop()
		wantValues(t, c.shortValues(), "committed")
	})
}
