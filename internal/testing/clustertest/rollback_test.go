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

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/kafka/storage"
)

// metadataStore is the only controller of a cluster, or its only ZooKeeper server.
type metadataStore struct {
	disk        **vfs.Mem
	stop, start func()
}

// replace puts another disk in, and returns the former one.
func (s metadataStore) replace(disk *vfs.Mem) (former *vfs.Mem) {
	s.stop()
	former, *s.disk = *s.disk, disk
	s.start()
	return former
}

func (s metadataStore) backup() *vfs.Mem {
	s.stop()
	defer s.start()
	return (*s.disk).AfterPowerLoss(KeepUnsynced)
}

// runWithMetadataStore runs a test with two brokers, in each mode. The topic t is on both.
func runWithMetadataStore(t *testing.T, test func(*testing.T, *Cluster, metadataStore, []*Node)) {
	for name, config := range map[string]Config{
		"kraft": {Controllers: 1, Brokers: 2}, "zookeeper": {ZooKeepers: 1, Brokers: 2},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, config, func(t *testing.T, c *Cluster) {
				store := metadataStoreOf(c)
				brokers := c.Nodes[config.Controllers:]
				c.CreateTopicOn("t", []int32{brokers[0].ID, brokers[1].ID}, "min.insync.replicas=2")
				test(t, c, store, brokers)
			})
		})
	}
}

// changeAfterBackup uses leader epochs and producer ids, creates the topic "new", and stops the brokers.
func changeAfterBackup(c *Cluster, brokers []*Node) {
	for i := range 4 {
		brokers[i%2].Stop()
		brokers[i%2].Start()
		c.AwaitISR("t", 0, brokers[0].ID, brokers[1].ID)
		c.Produce("t", 0, fmt.Sprint(i))
	}
	c.CreateTopicOn("new", []int32{brokers[0].ID})
	c.Produce("new", 0, "kept")
	for _, n := range brokers {
		n.Stop()
	}
}

func wantRollbackRefused(t *testing.T, nodes ...*Node) {
	t.Helper()
	for _, n := range nodes {
		n.Launch()
		if err := n.AwaitStarted(); !errors.Is(err, storage.ErrRollback) {
			t.Fatalf("the start of %s gave %v, want %v", n.Host, err, storage.ErrRollback)
		}
	}
}

// acceptLossOn does what `kalda doctor --accept-loss` does.
func acceptLossOn(c *Cluster, nodes ...*Node) {
	for _, n := range nodes {
		in, err := storage.Inspect(n.Disk, storage.NodeOf(n.config))
		c.must(err)
		c.must(in.AcceptLosses())
	}
}

func TestRollback_IsRefusedUntilTheNewerMetadataIsBack(t *testing.T) {
	t.Parallel()
	runWithMetadataStore(t, func(t *testing.T, c *Cluster, store metadataStore, brokers []*Node) {
		backup := store.backup()
		changeAfterBackup(c, brokers)
		newer := store.replace(backup)
		wantRollbackRefused(t, brokers...)
		time.Sleep(time.Minute) // The restored log grows past the lost one.
		wantRollbackRefused(t, brokers...)
		store.replace(newer)
		c.Start(brokers...)
		wantValues(t, c.Consume("t", 0), "0", "1", "2", "3")
		wantValues(t, c.Consume("new", 0), "kept")
	})
}

func TestRollback_AcceptedLossAdvancesEpochsAndProducerIDs(t *testing.T) {
	t.Parallel()
	runWithMetadataStore(t, func(t *testing.T, c *Cluster, store metadataStore, brokers []*Node) {
		backup := store.backup()
		changeAfterBackup(c, brokers)
		store.replace(backup)
		wantRollbackRefused(t, brokers...)
		acceptLossOn(c, brokers...)
		c.Start(brokers...)
		c.Produce("t", 0, "after")
		c.AwaitConverged("t", 0)
		records := c.Records("t", 0)
		wantValues(t, c.Consume("t", 0), "0", "1", "2", "3", "after")
		if a, b := records[3], records[4]; b.ProducerID <= a.ProducerID || b.LeaderEpoch <= a.LeaderEpoch {
			t.Errorf("producer %d in epoch %d follows producer %d in epoch %d",
				b.ProducerID, b.LeaderEpoch, a.ProducerID, a.LeaderEpoch)
		}
		time.Sleep(10 * time.Minute)
		wantFolderWith(t, brokers[0], "new-0", "kept")
		for _, n := range brokers { // No second acceptance is needed.
			n.Stop()
			n.Start()
		}
	})
}

func wantFolderWith(t *testing.T, n *Node, prefix, value string) {
	t.Helper()
	entries, _ := n.Disk.ReadDir("/data")
	for _, e := range entries {
		segment, _ := vfs.ReadFile(n.Disk, path.Join("/data", e.Name(), "00000000000000000000.log"))
		if strings.HasPrefix(e.Name(), prefix) && strings.Contains(string(segment), value) {
			return
		}
	}
	t.Errorf("%s has no folder %s* with the record %q", n.Host, prefix, value)
}

// Directories that Apache Kafka or an earlier release has written hold no record of the metadata.
func TestRollback_IsFoundByLeaderEpochsAlone(t *testing.T) {
	t.Parallel()
	runWithMetadataStore(t, func(t *testing.T, c *Cluster, store metadataStore, brokers []*Node) {
		backup := store.backup()
		changeAfterBackup(c, brokers)
		newer, n := store.replace(backup), brokers[1]
		c.must(n.Disk.Remove("/data/" + storage.HistoryFile))
		c.must(n.Disk.RemoveAll("/data/" + storage.MetadataFolder))
		wantRollbackRefused(t, n, n, n)
		store.replace(newer)
		c.Start(brokers...)
		wantValues(t, c.Consume("t", 0), "0", "1", "2", "3")
	})
}

// The only lost change is a block of producer ids, and the brokers cannot write anything at the end.
func TestRollback_OfProducerIDsIsFoundAfterPowerLoss(t *testing.T) {
	t.Parallel()
	runWithMetadataStore(t, func(t *testing.T, c *Cluster, store metadataStore, brokers []*Node) {
		backup := store.backup()
		c.Eventually(func(context.Context) error { return brokers[0].Server().Ready() })
		client := c.Client().Broker(int(brokers[0].ID))
		var used int64
		for range meta.ProducerIDBlockSize + 1 { // more than the block that the broker has already
			resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(t.Context(), client)
			c.must(err)
			used = max(used, resp.ProducerID)
		}
		c.PowerOff(LoseUnsynced, brokers...)
		store.replace(backup)
		brokers[0].Launch()
		if err := brokers[0].AwaitStarted(); errors.Is(err, storage.ErrRollback) {
			acceptLossOn(c, brokers[0]) // The power loss has taken the end of its copy of the metadata.
			brokers[0].Start()
		}
		resp, err := brokers[0].Request(t.Context(), kmsg.NewPtrInitProducerIDRequest())
		c.must(err)
		if id := resp.(*kmsg.InitProducerIDResponse).ProducerID; id <= used {
			t.Errorf("got the producer id %d, although %d was used", id, used)
		}
	})
}

func TestRollback_StopsRunningBrokers(t *testing.T) {
	t.Parallel()
	runWithMetadataStore(t, func(t *testing.T, c *Cluster, store metadataStore, brokers []*Node) {
		backup := store.backup()
		store.backup() // The lost history has a later epoch than the restored quorum will have.
		c.CreateTopicOn("new", []int32{brokers[0].ID})
		c.Produce("new", 0, "kept")
		store.replace(backup)
		for _, n := range brokers {
			if err := n.AwaitExit(); !errors.Is(err, storage.ErrRollback) {
				t.Errorf("%s ended with %v", n.Host, err)
			}
		}
		wantFolderWith(t, brokers[0], "new-0", "kept")
	})
}

func TestRollback_IsNotSuspectedAfterCrashes(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		config := []Config{{Combined: 3}, {Controllers: 3, Brokers: 3}, {ZooKeepers: 3, Brokers: 3}}[seed%3]
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			Run(t, config, func(t *testing.T, c *Cluster) {
				for round := range 3 {
					topic := fmt.Sprint("t", round)
					c.CreateTopic(topic, 1, 3)
					c.Produce(topic, 0, "a")
					c.Leader(topic, 0).Kill()
					c.Produce(topic, 0, "b")
					c.PowerOff(seed+uint64(round), c.Nodes...)
					c.Start()
				}
			})
		})
	}
}

// For a while the broker reaches only a controller that takes itself for the leader of an earlier epoch.
func TestRollback_IsNotSuspectedOfADeposedLeader(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 3, Brokers: 1, Stopped: true}, func(t *testing.T, c *Cluster) {
		c.Nodes[0].Properties = []string{"controller.quorum.fetch.timeout.ms=60000"}
		c.Start()
		deposed, broker := c.Nodes[0], c.Nodes[3]
		c.Eventually(func(context.Context) error {
			leader := c.ActiveController()
			if leader != deposed {
				leader.Stop()
				leader.Start()
				return errors.New("another controller leads")
			}
			return nil
		})
		c.Isolate(deposed)
		time.Sleep(10 * time.Second)
		c.CreateTopic("t", 1, 1)
		c.Produce("t", 0, "a")
		broker.Kill()
		c.Net.Heal()
		for _, other := range c.Nodes[1:3] {
			c.Net.Partition(other.Host, deposed.Host)
			c.Net.Partition(other.Host, broker.Host)
		}
		broker.Launch()
		time.Sleep(30 * time.Second)
		c.Net.Heal()
		c.must(broker.AwaitStarted())
		wantValues(t, c.Consume("t", 0), "a")
	})
}

// The restored controller's first snapshot is of a later epoch than the broker's log, but ends before it.
func TestRollback_IsNotHiddenByAnEarlierSnapshot(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"stopped", "cut off"} {
		t.Run(state, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
				controller, broker := c.Node(1), c.Node(2)
				c.CreateTopicOn("t", []int32{2})
				c.Produce("t", 0, "a")
				time.Sleep(time.Second)
				backup := controller.Disk.AfterPowerLoss(KeepUnsynced)
				time.Sleep(5 * time.Minute)
				c.CreateTopicOn("new", []int32{2})
				c.Produce("new", 0, "kept")
				if c.Isolate(broker); state == "stopped" {
					broker.Kill()
				}
				controller.Kill()
				controller.Disk = backup
				controller.Properties = append(controller.Properties, "metadata.log.max.snapshot.interval.ms=15000")
				controller.Start()
				time.Sleep(time.Minute)
				if c.Net.Heal(); state == "stopped" {
					broker.Launch()
				}
				err := broker.AwaitExit()
				if err == nil || !strings.Contains(err.Error(), "recover-quorum") {
					t.Errorf("the broker ended with %v", err)
				}
				if _, err := broker.Disk.Stat("/data/new-0"); err != nil {
					t.Fatal(err)
				}
				wantRollbackRefused(t, broker)
				controller.Kill()
				controller.rebuildQuorum(storage.RebuildOptions{IgnoreOwn: true}, broker)
				c.Start()
				wantValues(t, c.Consume("new", 0), "kept")
			})
		})
	}
}

// The restored controller lacks only NoOp records, so it passes the history check. Its snapshot ends before
// the broker's own, and a log cannot continue from there.
func TestRollback_BehindABrokersSnapshotIsHarmless(t *testing.T) {
	t.Parallel()
	properties := []string{"metadata.log.max.snapshot.interval.ms=60000"}
	Run(t, Config{Controllers: 1, Brokers: 1, Properties: properties}, func(t *testing.T, c *Cluster) {
		controller, broker := c.Node(1), c.Node(2)
		c.CreateTopicOn("t", []int32{2})
		c.Produce("t", 0, "a")
		time.Sleep(time.Second)
		backup := controller.Disk.AfterPowerLoss(KeepUnsynced)
		time.Sleep(10 * time.Minute)
		broker.Kill()
		controller.Kill()
		controller.Disk = backup
		controller.Start()
		time.Sleep(90 * time.Second)
		broker.Start()
		wantValues(t, c.Consume("t", 0), "a")
	})
}

// Each copy has later epochs and more records than the one before, and the oldest copies start first.
func TestRollback_NodesThatWereBackedUpInTurnServe(t *testing.T) {
	t.Parallel()
	runWithMetadataStore(t, func(t *testing.T, c *Cluster, store metadataStore, brokers []*Node) {
		backup := store.backup()
		for range 3 { // A disk in memory does not show that it is a copy, so each broker must see a lost change.
			time.Sleep(5 * time.Second)
			brokers[1].Stop()
			brokers[1].Start()
			c.AwaitISR("t", 0, brokers[0].ID, brokers[1].ID)
		}
		var copies []*vfs.Mem
		for i, n := range brokers {
			c.Produce("t", 0, fmt.Sprint(i))
			n.Stop()
			copies = append(copies, n.Disk.AfterKill())
			n.Start()
			c.AwaitISR("t", 0, brokers[0].ID, brokers[1].ID)
		}
		c.PowerOff(KeepUnsynced, brokers...)
		store.replace(backup)
		for i, n := range brokers {
			n.Disk = copies[i]
			if i > 0 && len(c.ZooKeepers) > 0 { // Nothing shows there that the leader waits for this broker.
				wantRollbackRefused(t, n)
				acceptLossOn(c, n)
			}
			n.Start()
			time.Sleep(time.Minute)
		}
		c.Produce("t", 0, "after")
		c.AwaitConverged("t", 0)
		wantValues(t, c.Consume("t", 0), "0", "1", "after")
	})
}

func TestRollback_VoterWithTheNewestBackupJoinsTheOthers(t *testing.T) {
	t.Parallel()
	for _, config := range []Config{{Combined: 3}, {Controllers: 3, Brokers: 3}} {
		Run(t, config, func(t *testing.T, c *Cluster) {
			c.CreateTopic("t", 1, 3)
			c.Produce("t", 0, "a")
			var copies []*vfs.Mem
			for _, n := range c.Nodes {
				n.Stop()
				copies = append(copies, n.Disk.AfterKill())
				n.Start()
				time.Sleep(10 * time.Second)
			}
			c.PowerOff(KeepUnsynced, c.Nodes...)
			for i, n := range c.Nodes {
				n.Disk = copies[i]
			}
			c.Start(c.Nodes[:2]...)
			time.Sleep(time.Minute)
			if config.Controllers > 0 { // Without the broker role, it takes a second start.
				c.Node(3).Launch()
				_ = c.Node(3).AwaitExit()
			}
			c.Start(c.Nodes[2:]...)
			c.Produce("t", 0, "b")
			c.AwaitConverged("t", 0)
			wantValues(t, c.Consume("t", 0), "a", "b")
			c.Eventually(func(context.Context) error { return c.Node(3).Server().Ready() })
		})
	}
}

func TestRollback_OfALongerRetentionIsRefused(t *testing.T) {
	t.Parallel()
	runWithMetadataStore(t, func(t *testing.T, c *Cluster, store metadataStore, brokers []*Node) {
		backup := store.backup()
		c.Produce("t", 0, "a")
		_, err := c.Admin().AlterTopicConfigs(t.Context(),
			[]kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}, "t")
		c.must(err)
		time.Sleep(time.Second)
		c.PowerOff(KeepUnsynced, brokers...)
		store.replace(backup)
		wantRollbackRefused(t, brokers...)
	})
}

// metadataStoreOf returns the first ZooKeeper server, or else the first node.
func metadataStoreOf(c *Cluster) metadataStore {
	if len(c.ZooKeepers) > 0 {
		z := c.ZooKeepers[0]
		return metadataStore{&z.Disk, z.Stop, z.Start}
	}
	n := c.Nodes[0]
	return metadataStore{&n.Disk, n.Stop, n.Start}
}
