//go:build long

package clustertest

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/kafka/storage"
)

var twoLogDirs = []string{"log.dirs=/one,/two", "metadata.log.dir=/metadata"}

// The only lost change is a config, which nothing but the history file shows. The copy in /one is outdated at
// the first refusal, and is of the lost history after the acceptance.
func TestRollback_IsFoundAfterADirectoryRefusedWrites(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]Config{
		"kraft":     {Controllers: 1, Brokers: 1, Properties: twoLogDirs},
		"zookeeper": {ZooKeepers: 1, Brokers: 1, Properties: twoLogDirs[:1]},
	} {
		for _, fault := range []error{syscall.EIO, syscall.ENOSPC} {
			t.Run(name+"/"+fault.Error(), func(t *testing.T) {
				Run(t, config, func(t *testing.T, c *Cluster) {
					store := metadataStoreOf(c)
					n := c.Nodes[config.Controllers]
					c.CreateTopicOn("t", []int32{n.ID})
					c.Produce("t", 0, "a")
					time.Sleep(time.Minute)
					n.Faults().Fail(vfstest.OpWrite, "/one/"+storage.HistoryFile, 1, vfstest.Fault{Err: fault, Forever: true})
					n.Faults().Fail(vfstest.OpRemove, "/one/"+storage.HistoryFile, 1, vfstest.Fault{Err: fault, Forever: true})
					backup := store.backup()
					time.Sleep(time.Minute)
					_, err := c.Admin().AlterTopicConfigs(t.Context(),
						[]kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}, "t")
					c.must(err)
					time.Sleep(time.Minute)
					n.Kill()
					store.replace(backup)
					wantRollbackRefused(t, n)
					if _, err := n.Disk.Stat("/one/" + storage.HistoryFile); err == nil {
						t.Error("the outdated copy is still there")
					}
					acceptLossOn(c, n)
					n.Start()
					wantValues(t, c.Consume("t", 0), "a")
				})
			})
		}
	}
}

// The record that the starts without /one begin in /two knows nothing of the earlier producer ids and configs.
func TestRollback_RecordOfAReturningDirectoryCounts(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1, Properties: twoLogDirs}, func(t *testing.T, c *Cluster) {
		store, n := metadataStoreOf(c), c.Node(2)
		backup := store.backup()
		time.Sleep(5 * time.Minute)
		c.CreateTopicOn("lost", []int32{n.ID})
		time.Sleep(time.Second)
		n.Stop()
		repair := breakDir(c, n, "/one")
		n.Start()
		n.Stop()
		store.replace(backup)
		wantRollbackRefused(t, n)
		acceptLossOn(c, n)
		n.Start()
		n.Stop()
		repair()
		wantRollbackRefused(t, n)
		acceptLossOn(c, n)
		for range 2 {
			n.Start()
			n.Stop()
		}
	})
}

func TestOfflineDirectory_ReplicaAssignedWhileDownIsCreated(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2, Properties: twoLogDirs}, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		n.Stop()
		time.Sleep(30 * time.Second)
		c.CreateTopicOn("t", []int32{3, 2})
		c.Produce("t", 0, "a")
		repair := breakDir(c, n, "/one")
		n.Start()
		time.Sleep(30 * time.Second)
		c.AwaitISR("t", 0, 2, 3)
		c.AwaitConverged("t", 0)
		if p := c.Node(1).Server().Image().Topic("t").Partition(0); slices.Contains(p.Dirs, meta.DirUnassigned) {
			t.Errorf("the controller has the directories %v", p.Dirs)
		}
		n.Stop()
		repair()
		n.Start()
		c.AwaitISR("t", 0, 2, 3)
	})
}

// The broker takes a record in /one, and the controller never learns of that directory. No other replica
// is running, so that log may be the last copy.
func TestOfflineDirectory_UnreportedReplicaIsNotCreatedAgain(t *testing.T) {
	t.Parallel()
	for how, stop := range map[string]func(*Cluster, *Node){
		"kill":      func(_ *Cluster, n *Node) { n.Kill() },
		"power cut": func(c *Cluster, n *Node) { c.PowerOff(LoseUnsynced, n) },
	} {
		t.Run(how, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 2, Properties: twoLogDirs}, func(t *testing.T, c *Cluster) {
				n := c.Node(2)
				time.Sleep(time.Minute)
				c.Net.Delay(n.Host, c.Node(1).Host, time.Second)
				c.CreateTopicOn("t", []int32{3, 2})
				c.Produce("t", 0, "a")
				c.Net.Reset(n.Host, c.Node(1).Host)
				stop(c, n)
				c.Net.Delay(n.Host, c.Node(1).Host, 0)
				time.Sleep(30 * time.Second)
				if p := c.Node(1).Server().Image().Topic("t").Partition(0); p.Dirs[1] != meta.DirUnassigned {
					t.Fatalf("the controller has the directories %v", p.Dirs)
				}
				c.Node(3).Stop()
				breakDir(c, n, "/one")
				n.Start()
				time.Sleep(time.Minute)
				if _, err := n.Disk.Stat("/two/t-0"); err == nil {
					t.Error("a second log was created")
				}
			})
		})
	}
}

// Both replicas lose power, and only node 2 has synced the record, in /one. Its next start is interrupted.
func TestOfflineDirectory_InterruptedStartAfterAPowerCutCreatesNoSecondLog(t *testing.T) {
	t.Parallel()
	for how, interrupt := range map[string]func(*Node){
		"kill":      (*Node).Kill,
		"terminate": func(n *Node) { n.Terminate(); _ = n.AwaitExit() },
	} {
		t.Run(how, func(t *testing.T) {
			config := Config{Controllers: 1, Brokers: 2, Properties: twoLogDirs, Stopped: true}
			Run(t, config, func(t *testing.T, c *Cluster) {
				controller, n, other := c.Node(1), c.Node(2), c.Node(3)
				n.Properties = []string{"log.flush.interval.messages=1"}
				c.Start()
				time.Sleep(time.Minute)
				c.Net.Delay(n.Host, controller.Host, time.Second)
				c.CreateTopicOn("t", []int32{3, 2}, "min.insync.replicas=2")
				c.Produce("t", 0, "a")
				c.Net.Reset(n.Host, controller.Host)
				c.PowerOff(LoseUnsynced, n, other)
				c.Net.Delay(n.Host, controller.Host, 0)
				time.Sleep(30 * time.Second)
				repair := breakDir(c, n, "/one")
				c.Net.Partition(n.Host, controller.Host)
				n.Launch()
				time.Sleep(20 * time.Second)
				interrupt(n)
				c.Net.Heal()
				n.Start()
				other.Start()
				time.Sleep(20 * time.Second)
				if _, err := n.Disk.Stat("/two/t-0"); err == nil {
					t.Fatal("a second log was created")
				}
				n.Stop()
				repair()
				n.Start()
				c.Produce("t", 0, "b")
				if got := c.Consume("t", 0); !slices.Equal(got, []string{"a", "b"}) {
					t.Errorf("t holds %q", got)
				}
			})
		})
	}
}

// The record in /one is older than the backup. Only the one that was begun in /two shows the lost config.
func TestRollback_ReturningDirectoryHidesNothing(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]Config{
		"kraft":     {Controllers: 1, Brokers: 1, Properties: twoLogDirs},
		"zookeeper": {ZooKeepers: 1, Brokers: 1, Properties: twoLogDirs[:1]},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, config, func(t *testing.T, c *Cluster) {
				store := metadataStoreOf(c)
				n := c.Nodes[config.Controllers]
				time.Sleep(time.Minute)
				n.Stop()
				repair := breakDir(c, n, "/one")
				n.Start()
				c.CreateTopicOn("t", []int32{n.ID})
				time.Sleep(time.Minute)
				backup := store.backup()
				time.Sleep(time.Minute)
				_, err := c.Admin().AlterTopicConfigs(t.Context(),
					[]kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}, "t")
				c.must(err)
				time.Sleep(time.Minute)
				n.Kill()
				store.replace(backup)
				repair()
				wantRollbackRefused(t, n)
			})
		})
	}
}
