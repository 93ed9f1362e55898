//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/storage"
)

// rebuildQuorum does what `kalda recover-quorum` does, with copies of the other nodes' metadata.
func (n *Node) rebuildQuorum(o storage.RebuildOptions, others ...*Node) *storage.Rebuild {
	c := n.cluster
	c.t.Helper()
	for _, other := range others {
		dir := fmt.Sprint("/copy", other.ID)
		o.From = append(o.From, dir)
		c.must(n.Disk.MkdirAll(path.Join(dir, storage.MetadataFolder), 0o755))
		names := []string{"meta.properties"}
		entries, err := other.Disk.ReadDir(quorumLogDir)
		c.must(err)
		for _, e := range entries {
			names = append(names, path.Join(storage.MetadataFolder, e.Name()))
		}
		for _, name := range names {
			content, err := vfs.ReadFile(other.Disk, path.Join("/data", name))
			c.must(errors.Join(err, vfs.WriteFile(n.Disk, path.Join(dir, name), content)))
		}
	}
	c.must(n.loadConfig())
	r, err := storage.RebuildQuorum(n.Disk, storage.NodeOf(n.config), &o)
	c.must(err)
	return r
}

func TestRebuild_AfterMostVotersLostTheirDisks(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]Config{
		"dynamic": {Combined: 3, Dynamic: true},
		"static":  {Combined: 3, Properties: []string{"metadata.log.max.record.bytes.between.snapshots=1000"}},
		"no ELR":  {Combined: 3, Dynamic: true},
	} {
		config.Stopped = true
		t.Run(name, func(t *testing.T) {
			Run(t, config, func(t *testing.T, c *Cluster) {
				for _, n := range c.Nodes {
					if name == "no ELR" {
						n.Format.Features = []string{"eligible.leader.replicas.version=0"}
					}
				}
				c.Start()
				c.CreateTopicOn("t", []int32{1, 2, 3}, "min.insync.replicas=2")
				c.Produce("t", 0, "a")
				survivor := c.Node(3)
				c.PowerOff(KeepUnsynced, c.Nodes...)
				c.Node(1).Wipe()
				c.Node(2).Wipe()
				survivor.rebuildQuorum(storage.RebuildOptions{})
				survivor.Start()
				c.Start()
				wantOutcome(t, survivor.addVoter(c.Node(1)), kerr.None)
				wantOutcome(t, survivor.addVoter(c.Node(2)), kerr.None)
				c.AwaitConverged("t", 0)
				survivor.Kill()
				c.Produce("t", 0, "b")
				wantValues(t, c.Consume("t", 0), "a", "b")
			})
		})
	}
}

func TestRebuild_AfterAnEmptyMajorityHasLed(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3}, func(t *testing.T, c *Cluster) {
		time.Sleep(time.Minute)
		c.CreateTopicOn("t", []int32{1, 2, 3})
		c.Produce("t", 0, "a")
		time.Sleep(time.Second)
		empty, survivor := c.Nodes[:2], c.Node(3)
		c.PowerOff(KeepUnsynced, c.Nodes...)
		c.Node(1).Wipe()
		c.Node(2).Wipe()
		for range 5 { // until their epoch is above the survivor's
			c.PowerOff(KeepUnsynced, empty...)
			c.Start(empty...)
		}
		survivor.Launch()
		if err := survivor.AwaitStarted(); err == nil || !strings.Contains(err.Error(), "recover-quorum") {
			t.Fatalf("the survivor started with %v", err)
		}
		c.PowerOff(KeepUnsynced, empty...)
		c.Node(1).Wipe()
		c.Node(2).Wipe()
		survivor.rebuildQuorum(storage.RebuildOptions{})
		survivor.Start()
		c.Start()
		wantValues(t, c.Consume("t", 0), "a")
	})
}

// The empty majority's log either continues the survivor's, with the same leader and epoch, or has a snapshot
// of a later epoch.
func TestRebuild_SurvivorTakesNothingFromAnEmptyMajority(t *testing.T) {
	t.Parallel()
	for _, offer := range []string{"records", "snapshot"} {
		t.Run(offer, func(t *testing.T) {
			Run(t, Config{Combined: 3, Stopped: true}, func(t *testing.T, c *Cluster) {
				empty, survivor := c.Nodes[:2], c.Node(3)
				c.Start(empty...)
				leader := c.ActiveController()
				survivor.Start()
				time.Sleep(time.Minute)
				c.CreateTopicOn("t", []int32{3})
				time.Sleep(time.Second)
				c.PowerOff(KeepUnsynced, c.Nodes...)
				before := survivor.rebuildQuorum(storage.RebuildOptions{DryRun: true}).Source
				for same := false; !same; same = c.ActiveController() == leader {
					c.PowerOff(KeepUnsynced, empty...)
					c.Node(1).Wipe()
					c.Node(2).Wipe()
					c.Start(empty...)
				}
				if offer == "records" {
					time.Sleep(2 * time.Minute)
				} else {
					c.PowerOff(KeepUnsynced, empty...)
					for _, n := range empty {
						n.Properties = append(n.Properties, "metadata.log.max.snapshot.interval.ms=15000")
					}
					c.Start(empty...)
					time.Sleep(20 * time.Second)
				}
				survivor.Launch()
				if err := survivor.AwaitStarted(); err == nil || !strings.Contains(err.Error(), "recover-quorum") {
					t.Errorf("the survivor started with %v", err)
				}
				c.PowerOff(KeepUnsynced, c.Nodes...)
				after := survivor.rebuildQuorum(storage.RebuildOptions{DryRun: true}).Source
				if after.End != before.End || after.Epoch != before.Epoch {
					t.Errorf("the log ended at %d in epoch %d, and now at %d in epoch %d",
						before.End, before.Epoch, after.End, after.Epoch)
				}
			})
		})
	}
}

// loseMajority creates a topic, cuts the power, and starts nodes 1 and 2 with new disks until their epoch is
// above that of node 3. It returns that node's log.
func loseMajority(c *Cluster) *storage.LogCopy {
	time.Sleep(time.Minute)
	c.CreateTopicOn("t", []int32{4})
	c.Produce("t", 0, "a")
	time.Sleep(time.Second)
	c.PowerOff(KeepUnsynced, c.Nodes...)
	before, empty := c.Node(3).rebuildQuorum(storage.RebuildOptions{DryRun: true}).Source, c.Nodes[:2]
	c.Node(1).Wipe()
	c.Node(2).Wipe()
	for range before.Epoch + 2 {
		c.PowerOff(KeepUnsynced, empty...)
		c.Start(empty...)
		c.ActiveController()
	}
	return before
}

// wantRebuilt rebuilds the quorum on node 3, and reads the record of loseMajority.
func wantRebuilt(t *testing.T, c *Cluster, o storage.RebuildOptions, want *storage.LogCopy) {
	c.PowerOff(KeepUnsynced, c.Nodes...)
	if got := c.Node(3).rebuildQuorum(o).Source; got.End != want.End || got.Epoch != want.Epoch {
		t.Fatalf("the log ended at %d in epoch %d, and now at %d in epoch %d",
			want.End, want.Epoch, got.End, got.Epoch)
	}
	c.Start(c.Node(3), c.Node(4))
	wantValues(t, c.Consume("t", 0), "a")
}

func TestRebuild_ControllerWithoutABrokerKeepsItsLogFromAnEmptyMajority(t *testing.T) {
	t.Parallel()
	for _, remedy := range []string{"rebuild", "join"} {
		t.Run(remedy, func(t *testing.T) {
			Run(t, Config{Controllers: 3, Brokers: 1}, func(t *testing.T, c *Cluster) {
				before, survivor := loseMajority(c), c.Node(3)
				time.Sleep(2 * time.Minute)
				survivor.Launch()
				if err := survivor.AwaitExit(); err == nil || !strings.Contains(err.Error(), "recover-quorum") {
					t.Fatalf("the survivor ended with %v", err)
				}
				if remedy == "rebuild" {
					wantRebuilt(t, c, storage.RebuildOptions{}, before)
					return
				}
				c.must(storage.JoinQuorum(survivor.Disk, storage.NodeOf(survivor.config), false))
				survivor.Start()
				c.Node(1).Kill()
				time.Sleep(time.Minute)
				c.ActiveController()
			})
		})
	}
}

func TestRebuild_FromALogThatAnUnrelatedSnapshotReplaced(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 3, Brokers: 1}, func(t *testing.T, c *Cluster) {
		before, empty := loseMajority(c), c.Nodes[:2]
		time.Sleep(3 * time.Minute)
		c.PowerOff(KeepUnsynced, empty...)
		for _, n := range empty {
			n.Properties = append(n.Properties, "metadata.log.max.snapshot.interval.ms=15000")
		}
		c.Start(empty...)
		time.Sleep(20 * time.Second)
		c.Node(3).Start()
		for range 2 {
			c.Node(4).Launch()
			if err := c.Node(4).AwaitStarted(); !errors.Is(err, storage.ErrRollback) {
				t.Fatalf("the broker started with %v", err)
			}
		}
		c.must(storage.JoinQuorum(c.Node(4).Disk, storage.NodeOf(c.Node(4).config), false))
		time.Sleep(time.Minute)
		replaced := quorumLogDir + ".00000000000000000000000000000000-stray"
		c.PowerOff(KeepUnsynced, c.Nodes...)
		shown := c.Node(3).rebuildQuorum(storage.RebuildOptions{DryRun: true}).Replaced
		if shown == nil || shown.Path != replaced || shown.End != before.End {
			t.Errorf("the dry run shows the replaced log as %+v, want it to end at %d", shown, before.End)
		}
		named := storage.RebuildOptions{DryRun: true, From: []string{replaced}}
		if c.Node(3).rebuildQuorum(named).Replaced != nil {
			t.Error("a log that --from names is shown as unused")
		}
		wantRebuilt(t, c, storage.RebuildOptions{IgnoreOwn: true, From: []string{replaced}}, before)
	})
}

// The brokers have no copy of the metadata log, as after --join, so their start cannot judge their partitions.
func TestRebuild_ShorterLogsDoNotKeepTheirOldHighWatermark(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		const segment = "/data/t-0/00000000000000000000.log"
		brokers := c.Nodes[1:]
		c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=2")
		c.Produce("t", 0, "a")
		older, err := vfs.ReadFile(c.Node(2).Disk, segment)
		c.must(err)
		c.Produce("t", 0, "x", "y", "z")
		time.Sleep(10 * time.Second)
		for _, n := range brokers {
			n.Stop()
			c.must(errors.Join(vfs.WriteFile(n.Disk, segment, older), n.Disk.RemoveAll(quorumLogDir)))
		}
		c.Start(brokers...)
		c.AwaitISR("t", 0, 2, 3)
		c.Produce("t", 0, "b")
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

// The broker's copy of the metadata log knows the topic, but not yet that the replica was moved here.
func TestShorterLogThatTheLocalMetadataDoesNotAssignIsInDoubt(t *testing.T) {
	t.Parallel()
	for _, loss := range []string{"shorter", "missing", "shorter beside a stray"} {
		t.Run(loss, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
				shorter, complete := c.Node(2), c.Node(3)
				older := map[string][]byte{}
				saveSegment := func(dir string) {
					name := path.Join(dir, "00000000000000000000.log")
					content, err := vfs.ReadFile(shorter.Disk, name)
					c.must(err)
					older[name] = content
				}
				c.CreateTopicOn("t", []int32{3})
				time.Sleep(time.Second)
				saveSegment(quorumLogDir)
				_, err := c.Admin().AlterPartitionAssignments(t.Context(),
					kadm.AlterPartitionAssignmentsReq{"t": {0: {2, 3}}})
				c.must(err)
				c.AwaitISR("t", 0, 2, 3)
				c.Produce("t", 0, "a")
				saveSegment("/data/t-0")
				c.Produce("t", 0, "b")
				complete.Stop()
				shorter.Stop()
				for name, content := range older {
					c.must(vfs.WriteFile(shorter.Disk, name, content))
				}
				switch loss {
				case "missing":
					c.must(shorter.Disk.RemoveAll("/data/t-0"))
				case "shorter beside a stray":
					c.must(shorter.Disk.MkdirAll("/data/t-0.ff175c0c5c0d8902b9910e73d4153768-stray", 0o755))
				}
				c.Start(shorter, complete)
				c.AwaitISR("t", 0, 2, 3)
				wantValues(t, c.Consume("t", 0), "a", "b")
			})
		})
	}
}

func TestRebuild_BrokerThatIsOlderThanTheLogNeedsNoRegistration(t *testing.T) {
	t.Parallel()
	properties := []string{"metadata.log.max.snapshot.interval.ms=15000", "metadata.max.retention.ms=1000"}
	Run(t, Config{Controllers: 1, Brokers: 3, Properties: properties}, func(t *testing.T, c *Cluster) {
		known, unregistered := c.Node(2), c.Node(3)
		c.CreateTopicOn("t", []int32{3})
		c.Produce("t", 0, "a")
		known.Stop()
		unregistered.Stop()
		c.Eventually(func(ctx context.Context) error {
			_, err := c.Node(4).Request(ctx, &kmsg.UnregisterBrokerRequest{BrokerID: unregistered.ID})
			return err
		})
		time.Sleep(5 * time.Minute)
		known.Start()
		unregistered.Start()
		wantValues(t, c.Consume("t", 0), "a")
	})
}

func TestRebuild_RunningBrokerDeletesNothingForAnUnrelatedSnapshot(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		controller, broker := c.Node(1), c.Node(2)
		c.CreateTopicOn("t", []int32{2})
		c.Produce("t", 0, "a")
		c.Isolate(broker)
		controller.Kill()
		controller.Wipe()
		controller.Properties = append(controller.Properties, "metadata.log.max.snapshot.interval.ms=60000")
		for range 3 {
			controller.Start()
			c.ActiveController()
			controller.Kill()
		}
		controller.Start()
		time.Sleep(3 * time.Minute)
		c.Net.Heal()
		if err := broker.AwaitExit(); err == nil || !strings.Contains(err.Error(), "lacks this broker's") {
			t.Errorf("the broker ended with %v", err)
		}
		_, err := broker.Disk.Stat("/data/t-0")
		c.must(err)
	})
}

func TestRebuild_FromABrokersCopyLosesNothing(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		controller, brokers := c.Node(1), c.Nodes[1:]
		c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=2")
		changeAfterBackup(c, brokers)
		controller.Wipe()
		c.must(errors.Join(controller.loadConfig(), controller.formatIfEmpty()))
		if r := controller.rebuildQuorum(storage.RebuildOptions{}, brokers...); r.Dynamic {
			t.Error("a static quorum of one became dynamic")
		}
		c.Start()
		c.Produce("t", 0, "after")
		wantValues(t, c.Consume("t", 0), "0", "1", "2", "3", "after")
		wantValues(t, c.Consume("new", 0), "kept")
	})
}

func TestRebuild_NamesTheTopicsThatARestoredLogLacks(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		controller, broker := c.Node(1), c.Node(2)
		c.CreateTopicOn("t", []int32{2})
		time.Sleep(time.Second)
		backup := controller.Disk.AfterPowerLoss(KeepUnsynced)
		c.CreateTopicOn("new", []int32{2})
		c.Produce("new", 0, "kept")
		c.PowerOff(KeepUnsynced, c.Nodes...)
		controller.Disk = backup
		controller.Start()
		time.Sleep(time.Minute)
		controller.Kill()
		r := controller.rebuildQuorum(storage.RebuildOptions{DryRun: true}, broker)
		wantValues(t, r.Missing, "new")
		r = controller.rebuildQuorum(storage.RebuildOptions{IgnoreOwn: true}, broker)
		wantValues(t, r.Missing)
		c.Start()
		wantValues(t, c.Consume("new", 0), "kept")
	})
}

// The backup's ISR has broker 2, which stopped just afterwards and so has nothing to object to.
func TestRebuild_FromABackupKeepsAcknowledgedRecords(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		controller, stale, newer := c.Node(1), c.Node(2), c.Node(3)
		c.CreateTopicOn("t", []int32{2, 3})
		c.CreateTopicOn("again", []int32{3})
		c.Produce("t", 0, "a")
		time.Sleep(time.Second)
		backup := controller.Disk.AfterPowerLoss(KeepUnsynced)
		stale.Kill()
		c.AwaitISR("t", 0, 3)
		c.Produce("t", 0, "b")
		_, err := c.Admin().DeleteTopic(t.Context(), "again")
		c.must(err)
		for _, topic := range []string{"new", "again"} {
			c.CreateTopicOn(topic, []int32{3})
			c.Produce(topic, 0, "kept")
		}
		controller.Kill()
		controller.Disk = backup
		controller.rebuildQuorum(storage.RebuildOptions{})
		controller.Start()
		if err := newer.AwaitExit(); err == nil || !strings.Contains(err.Error(), "recover-quorum") {
			t.Fatalf("the running broker ended with %v", err)
		}
		wantRollbackRefused(t, newer)
		acceptLossOn(c, newer)
		stale.Start()
		time.Sleep(5 * time.Second)
		newer.Start()
		c.Produce("t", 0, "c")
		c.AwaitConverged("t", 0)
		wantValues(t, c.Consume("t", 0), "a", "b", "c")
		if r := c.Records("t", 0); r[2].ProducerID <= r[1].ProducerID || r[2].LeaderEpoch <= r[1].LeaderEpoch {
			t.Errorf("%+v follows %+v", r[2], r[1])
		}
		c.Produce("again", 0, "other")
		time.Sleep(10 * time.Minute)
		wantFolderWith(t, newer, "new-0", "kept")
		wantFolderWith(t, newer, "again-0", "kept")
	})
}

// A broker that has seen newer metadata is refused at first, so it returns only as fast as its operator.
func TestRebuild_WaitsForALateReplica(t *testing.T) {
	t.Parallel()
	for _, elr := range []string{"0", "1"} {
		for _, returns := range []bool{true, false} {
			t.Run(fmt.Sprint("ELR ", elr, ", returns ", returns), func(t *testing.T) {
				Run(t, Config{Controllers: 1, Brokers: 2, Stopped: true}, func(t *testing.T, c *Cluster) {
					controller, stale, newer := c.Node(1), c.Node(2), c.Node(3)
					controller.Format.Features = []string{"eligible.leader.replicas.version=" + elr}
					c.Start()
					c.CreateTopicOn("t", []int32{2, 3})
					c.Produce("t", 0, "a")
					time.Sleep(time.Second)
					backup := controller.Disk.AfterPowerLoss(KeepUnsynced)
					stale.Stop()
					c.AwaitISR("t", 0, 3)
					c.Produce("t", 0, "b")
					newer.Stop()
					controller.Kill()
					controller.Disk = backup
					controller.rebuildQuorum(storage.RebuildOptions{})
					c.must(storage.JoinQuorum(stale.Disk, storage.NodeOf(stale.config), false))
					c.Start(controller, stale)
					time.Sleep(2 * time.Minute)
					want := []string{"a", "c"}
					if returns {
						newer.Start()
						want = []string{"a", "b", "c"}
					} else {
						_, err := c.Admin().ElectLeaders(t.Context(), kadm.ElectLiveReplica, nil)
						c.must(err)
					}
					c.Produce("t", 0, "c")
					wantValues(t, c.Consume("t", 0), want...)
				})
			})
		}
	}
}

func TestRebuild_StopsAVoterWithANewerLog(t *testing.T) {
	t.Parallel()
	for _, remedy := range []string{"join", "rebuild again"} {
		t.Run(remedy, func(t *testing.T) {
			Run(t, Config{Combined: 3, Dynamic: true}, func(t *testing.T, c *Cluster) {
				older, newer, lost := c.Node(1), c.Node(2), c.Node(3)
				c.CreateTopicOn("t", []int32{1, 2})
				c.Produce("t", 0, "a")
				older.Stop()
				c.CreateTopicOn("new", []int32{2})
				c.Produce("new", 0, "kept")
				c.Produce("t", 0, "b")
				c.PowerOff(KeepUnsynced, newer, lost)
				older.rebuildQuorum(storage.RebuildOptions{})
				older.Start()
				for range 2 {
					_ = wantStartRefused(t, newer, "recover-quorum --join")
				}
				if remedy == "join" {
					c.must(storage.JoinQuorum(newer.Disk, storage.NodeOf(newer.config), false))
				} else {
					older.Stop()
					older.rebuildQuorum(storage.RebuildOptions{IgnoreOwn: true}, newer)
					older.AcceptLosses()
					older.Start()
				}
				newer.Start()
				c.Produce("t", 0, "c")
				wantValues(t, c.Consume("t", 0), "a", "b", "c")
				if wantFolderWith(t, newer, "new-0", "kept"); remedy != "join" {
					wantValues(t, c.Consume("new", 0), "kept")
				}
				wantOutcome(t, older.addVoter(newer), kerr.None)
			})
		})
	}
}

func TestRebuild_SurvivesACrashAtEveryFileOperation(t *testing.T) {
	t.Parallel()
	config := Config{
		Combined: 2, Dynamic: true, Properties: []string{"metadata.log.max.record.bytes.between.snapshots=1000"},
	}
	Run(t, config, func(t *testing.T, c *Cluster) {
		n := c.Node(1)
		c.CreateTopicOn("t", []int32{1})
		c.Produce("t", 0, "a")
		c.PowerOff(KeepUnsynced, c.Nodes...)
		node, original := storage.NodeOf(n.config), n.Disk
		oldLog := storage.ReadOwnLog(original, node)
		for step, finished := 0, false; !finished; step++ {
			for seed := range uint64(4) {
				disk := original.AfterPowerLoss(KeepUnsynced)
				faulty := vfstest.NewFaults(unlockedFS{disk})
				faulty.HaltAfter(step)
				_, err := storage.RebuildQuorum(faulty, node, &storage.RebuildOptions{})
				finished, n.Disk = err == nil, disk.AfterPowerLoss(seed)
				_, refusal := storage.Check(n.Disk.AfterPowerLoss(KeepUnsynced), node, "")
				log := storage.ReadOwnLog(n.Disk, node)
				switch {
				case refusal != nil && (finished || !strings.Contains(refusal.Error(), "recover-quorum")):
					t.Fatalf("step %d, seed %d: %v", step, seed, refusal)
				case refusal == nil && !finished && log.End == oldLog.End, refusal != nil:
					n.rebuildQuorum(storage.RebuildOptions{})
				}
				wantStrayLog(t, n, oldLog.End)
				n.Start()
				wantValues(t, c.Consume("t", 0), "a")
				n.Kill()
			}
		}
	})
}

func wantStrayLog(t *testing.T, n *Node, end int64) {
	t.Helper()
	entries, _ := n.Disk.ReadDir("/data")
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), "-stray") {
			o := &storage.RebuildOptions{From: []string{"/data/" + e.Name()}, IgnoreOwn: true, DryRun: true}
			if r, err := storage.RebuildQuorum(n.Disk, storage.NodeOf(n.config), o); err == nil && r.Source.End == end {
				return
			}
		}
	}
	t.Fatalf("the previous log was not kept: %v", entries)
}
