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

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// Broker 4 has a log start from a history that an unclean election has lost. It is killed while it discards
// that history. The records that were acknowledged after the election must survive.
func TestKillDuringResetForgetsTheLostLogStart(t *testing.T) {
	t.Parallel()
	for _, killAt := range []string{"never", "before the new segment", "after the new segment"} {
		for _, then := range []string{"leads", "follows a catch-up"} {
			t.Run(fmt.Sprint(killAt, ", ", then), func(t *testing.T) {
				runInAllModes(t, func(t *testing.T, c *Cluster) { killDuringReset(t, c, killAt, then == "leads") })
			})
		}
	}
}

func killDuringReset(t *testing.T, c *Cluster, killAt string, leads bool) {
	c.CreateTopicOn("t", []int32{2, 4, 3}, "unclean.leader.election.enable=true")
	c.Produce("t", 0, "a")
	c.Node(2).Stop()
	c.AwaitISR("t", 0, 3, 4)
	c.Produce("t", 0, "old1", "old2", "old3")
	c.Produce("t", 0, "old4")
	deleteBeforeOffset(c, 4)
	c.Node(4).Stop()
	c.Node(3).Stop()
	c.Node(2).Start()
	awaitLeader(c, 2)
	c.Node(3).Start()
	c.AwaitISR("t", 0, 2, 3)
	safe := []kadm.AlterConfig{
		{Name: "unclean.leader.election.enable", Value: new("false")}, {Name: "min.insync.replicas", Value: new("2")},
	}
	_, err := c.Admin().AlterTopicConfigs(t.Context(), safe, "t")
	c.must(err)
	want := []string{"a", "b", "c", "d", "e", "f"}
	for _, v := range want[1:] {
		c.Produce("t", 0, v)
	}
	n := c.Node(4)
	if killAt != "never" {
		marked := false
		var created atomic.Bool
		n.CrashAt = func(op vfstest.Op, name string) Crash {
			marked = marked || strings.Contains(name, "t-0/00000000000000000000.resetting")
			if marked && op == vfstest.OpOpen && strings.HasSuffix(name, "t-0/00000000000000000001.log") {
				created.Store(true)
				if killAt == "after the new segment" {
					return NoCrash
				}
			}
			if created.Load() {
				return ProcessKilled
			}
			return NoCrash
		}
		n.Launch()
		time.Sleep(20 * time.Second)
		if !created.Load() {
			t.Fatal("broker 4 did not reset its log")
		}
		n.Kill()
		n.CrashAt = nil
	}
	n.Start()
	c.AwaitISR("t", 0, 2, 3, 4)
	time.Sleep(10 * time.Second)
	wantValues(t, c.Consume("t", 0), want...)
	if leads {
		c.Node(2).Stop()
		awaitLeader(c, 4)
		c.Node(2).Start()
		c.AwaitISR("t", 0, 2, 3, 4)
		c.Node(4).Stop()
		c.AwaitISR("t", 0, 2, 3)
	} else {
		killAllWithBroker2Last(c)
		c.Start(c.Node(3), c.Node(4))
		c.Start()
		c.AwaitISR("t", 0, 2, 3, 4)
	}
	// DeleteRecords covered a, so it may be gone.
	wantValues(t, slices.DeleteFunc(c.Consume("t", 0), func(v string) bool { return v == "a" }), want[1:]...)
}

// A former leader whose own retention was ahead returns with an unreplicated record to an idle partition.
func TestDivergedFollowerWithLocalRetentionRejoins(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		shortenRetentionOfBroker4(c)
		c.CreateTopicOn("t", []int32{2, 4, 3})
		c.Produce("t", 0, "a", "b")
		time.Sleep(12 * time.Minute)
		c.Produce("t", 0, "c")
		c.Node(2).Stop()
		awaitLeader(c, 4)
		c.Node(2).Start()
		c.AwaitISR("t", 0, 2, 3, 4)
		producer := c.Client(kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
		c.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("d")}).FirstErr())
		time.Sleep(time.Second)
		c.Isolate(c.Node(4))
		c.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("lost")}).FirstErr())
		c.Node(4).Kill()
		c.AwaitISR("t", 0, 2, 3)
		c.Net.Heal()
		c.Node(4).Start()
		c.AwaitISR("t", 0, 2, 3, 4)
		awaitLogged(c, c.Node(4), "truncating records")
	})
}
