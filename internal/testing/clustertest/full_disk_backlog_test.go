//go:build long

package clustertest

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/kerr"
)

var backlogModes = map[string]Config{
	"kraft":     {Controllers: 1, Brokers: 2},
	"zookeeper": {ZooKeepers: 1, Brokers: 2},
}

// fillBelowMinISR stops the follower, and writes with acks=1 until the leader's disk is full.
func fillBelowMinISR(t *testing.T, c *Cluster, records int) (leader, follower *Node) {
	t.Helper()
	leader, follower = c.Nodes[len(c.Nodes)-2], c.Nodes[len(c.Nodes)-1]
	c.CreateTopicOn("t", []int32{leader.ID, follower.ID}, "min.insync.replicas=2")
	c.Produce("t", 0, "committed")
	follower.Stop()
	c.AwaitISR("t", 0, leader.ID)
	producer := c.Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(),
		kgo.RecordDeliveryTimeout(10*time.Second))
	write := func() error {
		record := &kgo.Record{Topic: "t", Value: []byte(incompressible(600_000))}
		return producer.ProduceSync(t.Context(), record).FirstErr()
	}
	for range records {
		c.must(write())
	}
	leader.Disk.SetLimit(vfs.Usage{Bytes: leader.Disk.Usage().Bytes})
	if write() == nil {
		t.Fatal("a full disk took a record")
	}
	producer.Close()
	return leader, follower
}

func TestFullDisk_HandOverKeepsTheBacklog(t *testing.T) {
	t.Parallel()
	const records = 40
	for name, config := range backlogModes {
		t.Run(name, func(t *testing.T) {
			Run(t, config, func(t *testing.T, c *Cluster) {
				leader, follower := fillBelowMinISR(t, c, records)
				c.Net.SetLatency(200 * time.Millisecond) // The copy takes 16 s.
				follower.Start()
				time.Sleep(2 * time.Minute)
				c.Net.SetLatency(time.Millisecond)
				c.AwaitPartition("t", 0, func(p Partition) bool { return p.LeaderID == follower.ID })
				leader.Disk.SetLimit(vfs.Usage{})
				c.AwaitISR("t", 0, leader.ID, follower.ID)
				c.AwaitConverged("t", 0)
				if got := len(c.Consume("t", 0)); got != records+1 {
					t.Errorf("%d of %d acknowledged records remain", got, records+1)
				}
			})
		})
	}
}

func TestFullDisk_AllFullKeepsALeader(t *testing.T) {
	t.Parallel()
	for name, config := range backlogModes {
		for seed := range uint64(5) {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				Run(t, config, func(t *testing.T, c *Cluster) {
					r := rand.New(rand.NewPCG(seed, 1))
					leader, follower := fillBelowMinISR(t, c, 5)
					follower.Disk.SetLimit(vfs.Usage{Bytes: follower.Disk.Usage().Bytes + 700_000*(1+r.Int64N(4))})
					time.Sleep(time.Duration(r.IntN(1000)) * time.Millisecond)
					c.Net.SetLatency(time.Duration(1+r.IntN(1<<r.IntN(9))) * time.Millisecond)
					follower.Start()
					time.Sleep(time.Minute)
					c.Net.SetLatency(time.Millisecond)
					always := func(Partition) bool { return true }
					before := c.AwaitPartition("t", 0, always)
					time.Sleep(time.Minute)
					after := c.AwaitPartition("t", 0, always)
					if after.LeaderID < 0 || fmt.Sprint(before) != fmt.Sprint(after) {
						t.Fatalf("the partition went from %+v to %+v", before, after)
					}
					leader.Disk.SetLimit(vfs.Usage{})
					follower.Disk.SetLimit(vfs.Usage{})
					c.AwaitISR("t", 0, leader.ID, follower.ID)
					c.AwaitConverged("t", 0)
					if got := len(c.Consume("t", 0)); got != 6 {
						t.Errorf("%d of 6 acknowledged records remain", got)
					}
				})
			})
		}
	}
}

// The join of 3 cannot commit anything while 4 is down. In the ISR, 3 would be elected as the preferred leader.
func TestFullDisk_FollowerStaysOutIfItsJoinCommitsNothing(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{3, 2, 4}, "min.insync.replicas=3")
		c.Produce("t", 0, "committed")
		leader, full := c.Node(2), c.Node(3)
		full.Stop()
		full.Start()
		c.AwaitISR("t", 0, 2, 3, 4)
		awaitLeader(c, leader.ID)
		c.Node(4).Stop()
		c.AwaitISR("t", 0, 2, 3)
		write := func(value string) {
			if code := produceOnce(t, leader, 1, value); code != kerr.None {
				t.Fatal(code)
			}
			time.Sleep(time.Second)
		}
		write("copied")
		full.Disk.SetLimit(vfs.Usage{Bytes: full.Disk.Usage().Bytes})
		write(incompressible(600_000))
		time.Sleep(2 * time.Minute)
		write("long after the disk filled up")
		time.Sleep(11 * time.Minute) // Twice leader.imbalance.check.interval.seconds.
		full.Disk.SetLimit(vfs.Usage{})
		c.Node(4).Start()
		c.AwaitISR("t", 0, 2, 3, 4)
		c.AwaitConverged("t", 0)
		if got := len(c.Consume("t", 0)); got != 4 {
			t.Errorf("%d of 4 acknowledged records remain, although their leader never failed", got)
		}
	})
}

// The disks fill up in turn. Once 4 has left the ISR the high watermark stands still, so 3 is ahead of it.
func TestFullDisk_NoHandOverToAFullFollowerBelowMinISR(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3, 4}, "min.insync.replicas=3")
		c.Produce("t", 0, "committed")
		leader, acknowledged := c.Node(2), 1
		for _, id := range []int32{4, 3, 2} {
			disk := c.Node(id).Disk
			disk.SetLimit(vfs.Usage{Bytes: disk.Usage().Bytes})
			for range 3 {
				if produceOnce(t, leader, 1, incompressible(600_000)) == kerr.None {
					acknowledged++
				}
				time.Sleep(4 * time.Second)
			}
		}
		time.Sleep(time.Minute)
		for _, id := range []int32{2, 3, 4} {
			c.Node(id).Disk.SetLimit(vfs.Usage{})
		}
		c.AwaitISR("t", 0, 2, 3, 4)
		c.AwaitConverged("t", 0)
		if got := len(c.Consume("t", 0)); got != acknowledged {
			t.Errorf("%d of %d acknowledged records remain, although no broker failed", got, acknowledged)
		}
	})
}

func TestFullDisk_CatchUpSaysThatItWaitsForSpace(t *testing.T) {
	t.Parallel()
	remedies := map[string]struct {
		apply   func(*Cluster)
		records int
	}{
		"more space": {func(c *Cluster) { c.Node(3).Disk.SetLimit(vfs.Usage{}) }, 4},
		"unclean election": {func(c *Cluster) {
			allow := []kadm.AlterConfig{{Name: "unclean.leader.election.enable", Value: new("true")}}
			_, err := c.Admin().AlterTopicConfigs(c.t.Context(), allow, "t")
			c.must(err)
		}, 1},
	}
	for name, remedy := range remedies {
		t.Run(name, func(t *testing.T) {
			Run(t, backlogModes["kraft"], func(t *testing.T, c *Cluster) {
				c.CreateTopicOn("t", []int32{2, 3})
				c.Produce("t", 0, "committed")
				c.Net.Partition(c.Node(2).Host, c.Node(3).Host)
				for range 3 {
					produceOnce(t, c.Node(2), 1, incompressible(600_000))
				}
				c.Node(2).Kill()
				awaitLeader(c, 3)
				time.Sleep(10 * time.Second)
				c.PowerOff(1, c.Node(3))
				c.Net.Heal()
				c.Node(3).Disk.SetLimit(vfs.Usage{Bytes: c.Node(3).Disk.Usage().Bytes + 300_000})
				c.Start(c.Node(2), c.Node(3))
				time.Sleep(time.Minute)
				if !strings.Contains(c.Node(3).Log(), "partition waits for disk space") {
					t.Fatal("the leader does not say what it waits for")
				}
				remedy.apply(c)
				c.AwaitISR("t", 0, 2, 3)
				if got := len(c.Consume("t", 0)); got != remedy.records {
					t.Errorf("%d records, want %d", got, remedy.records)
				}
			})
		})
	}
}

// 4 reports a full disk, and may then lose its link to the leader. It must not join minutes later on that
// report: it would not say again that it has no space, and so stay electable for replica.lag.time.max.ms.
func TestFullDisk_FollowerDoesNotJoinOnAnOldReport(t *testing.T) {
	t.Parallel()
	for _, cut := range []bool{false, true} {
		t.Run(fmt.Sprint("cut=", cut), func(t *testing.T) {
			runInAllModes(t, func(t *testing.T, c *Cluster) {
				c.CreateTopicOn("t", []int32{4, 3, 2}, "min.insync.replicas=3")
				c.Produce("t", 0, "committed")
				leader, healthy, full := c.Node(2), c.Node(3), c.Node(4)
				full.Stop()
				healthy.Stop()
				awaitLeader(c, leader.ID)
				full.Start()
				c.AwaitISR("t", 0, 2, 4)
				write := func(value string) {
					if code := produceOnce(t, leader, 1, value); code != kerr.None {
						t.Fatal(code)
					}
					time.Sleep(5 * time.Second)
				}
				write("copied")
				full.Disk.SetLimit(vfs.Usage{Bytes: full.Disk.Usage().Bytes})
				write(incompressible(600_000))
				if cut {
					c.Net.Partition(leader.Host, full.Host)
				}
				time.Sleep(2 * time.Minute)
				write("long after the disk filled up")
				healthy.Start()
				time.Sleep(15 * time.Second)
				_, err := c.Admin().ElectLeaders(t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{"t": {0: {}}})
				c.must(err)
				time.Sleep(time.Minute)
				c.Net.Heal()
				full.Disk.SetLimit(vfs.Usage{})
				c.AwaitISR("t", 0, 2, 3, 4)
				c.AwaitConverged("t", 0)
				if got := len(c.Consume("t", 0)); got != 4 {
					t.Errorf("%d of 4 acknowledged records remain, although their leader never failed", got)
				}
			})
		})
	}
}
