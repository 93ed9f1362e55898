//go:build long

package clustertest

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/kerr"
)

func wantSteadyISR(t *testing.T, c *Cluster, size, seconds int) {
	t.Helper()
	for range seconds {
		time.Sleep(time.Second)
		if state := c.AwaitPartition("t", 0, func(Partition) bool { return true }); len(state.ISR) != size {
			t.Fatalf("the ISR is %v", state.ISR)
		}
	}
}

func TestReplacement_RaisedRetentionIsNoDamage(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		fillSegments(c)
		n := c.Node(3)
		n.Stop()
		n.Properties = append(n.Properties, "log.retention.bytes=100")
		n.Start()
		time.Sleep(time.Minute)
		if _, err := n.Disk.Stat(firstSegmentOfT); err == nil {
			t.Fatal("the follower's retention has deleted nothing")
		}
		_, err := c.Admin().AlterTopicConfigs(t.Context(),
			[]kadm.AlterConfig{{Name: "retention.bytes", Value: new("-1")}}, "t")
		c.must(err)
		for _, stop := range []func(){n.Kill, n.Stop} {
			stop()
			n.Start()
			time.Sleep(20 * time.Second)
			wantSteadyISR(t, c, 3, 10)
		}
		if c.logged(logRebuilding)+c.logged("are missing") > 0 {
			t.Error("a healthy replica counts as damaged")
		}
	})
}

// The copy is throttled, and the other replicas are lost during it.
func TestReplacement_TheOldLogStaysInServiceAndEligible(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		fillSegments(c)
		n := c.Node(3)
		c.setBrokerConfig("replica.alter.log.dirs.io.max.bytes.per.second", "1", 3)
		n.Stop()
		removeSegmentFiles(c, n, 0)
		n.Start()
		awaitLogged(c, n, logRebuilding)
		c.AwaitISR("t", 0, 2, 3, 4)
		wantSteadyISR(t, c, 3, 10)
		c.Produce("t", 0, "e")
		if c.logged(logReplaced) > 0 {
			t.Fatal("the copy was not throttled")
		}
		c.Node(2).Kill()
		c.Node(4).Kill()
		awaitLeader(c, 3)
		if r := fetchCommittedOnce(t, n, 4, 1<<20); len(r.RecordBatches) == 0 {
			t.Errorf("the replica does not serve its records: %+v", r)
		}
		time.Sleep(10 * time.Minute)
		wantValues(t, c.Consume("t", 0), "a", "b", "c", "d", "e")
	})
}

func TestReplacement_NeedsRoomForTheSource(t *testing.T) {
	t.Parallel()
	runInMode(t, modeELR, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "segment.ms=1000")
		for _, v := range []string{incompressible(900_000), "b"} {
			c.Produce("t", 0, v)
			time.Sleep(25 * time.Second)
		}
		n := c.Node(3)
		n.Stop()
		removeSegmentFiles(c, n, 0)
		n.Start()
		n.Disk.SetLimit(vfs.Usage{Bytes: n.Disk.Usage().Bytes + 800_000})
		awaitLogged(c, n, "no room for a second copy")
		wantSteadyISR(t, c, 2, 10)
		if c.logged(logRebuilding) > 0 {
			t.Error("a copy has begun that cannot fit")
		}
	})
}

func TestReplacement_PowerFailsAnywhere(t *testing.T) {
	t.Parallel()
	for at, crashed := int64(1), true; crashed; at++ {
		Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
			c.CreateTopicOn("t", []int32{2, 3}, "segment.ms=500")
			for _, v := range []string{"a", "b"} {
				c.Produce("t", 0, v)
				time.Sleep(time.Second)
			}
			n := c.Node(3)
			n.Stop()
			removeSegmentFiles(c, n, 0)
			var operations atomic.Int64
			n.CrashAt = func(op vfstest.Op, name string) Crash {
				begun := operations.Load() > 0 || strings.Contains(name, "-delete")
				if begun && (op == vfstest.OpRename || op == vfstest.OpSyncDir) && operations.Add(1) == at {
					return PowerLost
				}
				return NoCrash
			}
			n.Start()
			time.Sleep(3 * time.Second)
			crashed, n.CrashAt = c.logged(logReplaced) == 0 && !t.Failed(), nil
			c.PowerOff(uint64(at), n)
			c.Net.Partition("node2", "node3")
			n.Start()
			if log, _ := n.Segments("t", 0); batchAt(log, 1) == nil {
				t.Errorf("operation %d: the replica has lost its own record", at)
			}
			c.Net.Heal()
			time.Sleep(40 * time.Second)
			c.AwaitISR("t", 0, 2, 3)
			wantStrays(t, n, 0)
			wantServedBy(t, c, n, []string{"a", "b"})
		})
	}
}

// The leader's last record exists nowhere else, so its new log is shorter.
func TestReplacement_ALeaderLosesItsSegmentWithAnUnreplicatedRecord(t *testing.T) {
	t.Parallel()
	runInMode(t, modeELR, func(t *testing.T, c *Cluster) {
		idleTopic(c)
		c.Net.Partition("node2", "node3")
		time.Sleep(time.Second)
		wantOutcome(t, produceOnce(t, c.Node(2), 1, "uncommitted"), kerr.None)
		time.Sleep(20 * time.Second)
		c.must(c.Node(2).Disk.Remove(firstSegmentOfT))
		c.Net.Heal()
		awaitLogged(c, c.Node(2), logReplaced)
		c.Produce("t", 0, "b")
		c.AwaitISR("t", 0, 2, 3)
		c.AwaitConverged("t", 0)
	})
}

func TestGap_ACoordinatorWaitsForTheRecordsOrTheOperator(t *testing.T) {
	t.Parallel()
	for _, lost := range []bool{false, true} {
		runInMode(t, modeELR, func(t *testing.T, c *Cluster) {
			c.CreateTopicOn("t", []int32{4})
			c.CreateTopicOn(offsetsTopic, []int32{2, 3}, "cleanup.policy=compact", "segment.ms=500",
				"min.compaction.lag.ms=3600000")
			for offset := range int64(2) {
				commitOffset(c, "", -1, 6+offset)
				time.Sleep(time.Second)
			}
			n := c.Node(2)
			c.Node(3).Stop()
			n.Stop()
			c.must(n.Disk.Remove(fmt.Sprintf("/data/%s-0/%020d.log", offsetsTopic, 0)))
			if lost {
				c.Node(3).Wipe()
				c.Node(3).Start()
			}
			for range 2 { // The second start finds no index of the segment.
				n.Start()
				time.Sleep(20 * time.Second)
				req := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g", MemberEpoch: -1}}}
				resp, err := req.RequestWith(t.Context(), n)
				c.must(err)
				if resp.Groups[0].ErrorCode == 0 {
					t.Fatalf("the coordinator serves without a segment: %+v", resp)
				}
				n.Stop()
			}
			if lost {
				n.AcceptLosses()
			}
			c.Start()
			wantCommitted(t, c, 7)
			c.AwaitISR(offsetsTopic, 0, 2, 3)
		})
	}
}

func TestGap_ALostAbortMarkerShowsNoAbortedRecord(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		replicas []int32
		want     []int64
	}{"one replica": {[]int32{2}, nil}, "two replicas": {[]int32{2, 3}, []int64{2}}} {
		t.Run(name, func(t *testing.T) {
			runInMode(t, modeELR, func(t *testing.T, cluster *Cluster) {
				c, n := compactedTopic{cluster}, cluster.Node(2)
				c.CreateTopicOn("t", tc.replicas, "segment.ms=5000")
				txn := c.Producer(kgo.TransactionalID("x"))
				c.must(txn.BeginTransaction())
				c.put(txn, "aborted", "never")
				time.Sleep(6 * time.Second)
				c.must(txn.EndTransaction(t.Context(), kgo.TryAbort))
				time.Sleep(6 * time.Second)
				c.Produce("t", 0, "after")
				c.Node(3).Stop()
				n.Stop()
				removeSegmentFiles(cluster, n, 1)
				c.Start()
				for from, want := range map[int64][]int64{0: tc.want, 2: {2}} {
					consumer := c.Client(kgo.FetchIsolationLevel(kgo.ReadCommitted()),
						kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(from)}}))
					if got := pollOffsets(t, consumer, 30*time.Second); !slices.Equal(got, want) {
						t.Errorf("from %d: got the offsets %v, want %v", from, got, want)
					}
				}
			})
		})
	}
}

func TestGap_TheFilesOfAnEarlierCompactionHideNone(t *testing.T) {
	t.Parallel()
	runInMode(t, modeELR, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "cleanup.policy=compact", "segment.ms=500", "min.compaction.lag.ms=3600000")
		for _, v := range []string{"a", "b", "c"} {
			compactedTopic{c}.put(c.Producer(), v, v)
			time.Sleep(time.Second)
		}
		n, segment := c.Node(3), fmt.Sprintf("/data/t-0/%020d", 1)
		n.Stop()
		c.must(n.Disk.Rename(segment+".log", segment+".log.deleted"))
		c.must(vfs.WriteFile(n.Disk, segment+".timeindex.deleted", nil))
		n.Start()
		awaitLogged(c, n, logReplaced)
		wantServedBy(t, c, n, []string{"a", "b", "c"})
	})
}

func TestGap_KillsDuringAndAfterRetentionLeaveNone(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		n := c.Node(3)
		n.Stop()
		n.Properties = append(n.Properties, "log.retention.bytes=100")
		n.CrashAt = func(op vfstest.Op, name string) Crash {
			if op == vfstest.OpRename && strings.Contains(name, "t-0/00000000000000000001.log") {
				return ProcessKilled
			}
			return NoCrash
		}
		n.Start()
		c.CreateTopicOn("t", []int32{2, 3}, "segment.ms=500")
		for _, v := range []string{"a", "b", "c", "d"} {
			c.Produce("t", 0, v)
			time.Sleep(time.Second)
		}
		c.AwaitISR("t", 0, 2)
		n.CrashAt = nil
		for range 2 {
			n.Kill()
			n.Start()
		}
		if c.logged("are missing") > 0 {
			t.Error("a healthy replica counts as damaged")
		}
	})
}

func TestReplacement_ReplicasThatLoseTheSameSegmentStayInSync(t *testing.T) {
	t.Parallel()
	runInMode(t, modeELR, func(t *testing.T, c *Cluster) {
		idleTopic(c)
		c.must(c.Node(2).Disk.Remove(firstSegmentOfT))
		c.must(c.Node(3).Disk.Remove(firstSegmentOfT))
		awaitLogged(c, c.Node(3), "no other replica has offset 0")
		wantSteadyISR(t, c, 2, 10)
	})
}
