//go:build long

package clustertest

import (
	"context"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// Each directory of a follower has a log with damage well after its first MiB. The two share the rate, so each
// pauses for two minutes after that MiB. One scrub for both would reach the first damage after one minute.
func TestScrub_DirectoriesAreVerifiedSideBySide(t *testing.T) {
	t.Parallel()
	config := Config{
		Controllers: 1, Brokers: 2, Stopped: true, Properties: []string{"kalda.log.scrub.bytes.per.second=20000"},
	}
	Run(t, config, func(t *testing.T, c *Cluster) {
		follower := c.Node(3)
		follower.Properties = append(follower.Properties, "log.dirs=/one,/two", "metadata.log.dir=/metadata")
		c.Start(c.Nodes...)
		incompressible := make([]byte, 600_000)
		_, _ = rand.NewChaCha8([32]byte{}).Read(incompressible)
		large := string(incompressible)
		for _, topic := range []string{"a", "b"} {
			c.CreateTopicOn(topic, []int32{2, 3})
			for _, value := range []string{large, large, large, "damaged", "last"} {
				c.Produce(topic, 0, value)
			}
		}
		for _, folder := range []string{"/one/a-0", "/two/b-0"} {
			editSegment(t, follower, folder+"/00000000000000000000.log", corruptText("damaged"))
		}
		for _, want := range []int{0, 2} {
			time.Sleep(100 * time.Second)
			if got := strings.Count(follower.Log(), "repaired damaged records"); got != want {
				t.Fatalf("the follower has repaired %d logs; want %d", got, want)
			}
		}
	})
}

// withTwoDisks gives broker 3 the leader of a-0 in /one, and a follower of b-0 in /two.
func withTwoDisks(t *testing.T, test func(*testing.T, *Cluster, *Node)) {
	Run(t, Config{Controllers: 1, Brokers: 2, Stopped: true}, func(t *testing.T, c *Cluster) {
		n := c.Node(3)
		n.Properties = append(n.Properties, "log.dirs=/one,/two", "metadata.log.dir=/metadata")
		c.Start(c.Nodes...)
		c.CreateTopicOn("a", []int32{3, 2})
		c.CreateTopicOn("b", []int32{2, 3})
		for _, value := range []string{"first", "damaged", "last"} {
			c.Produce("a", 0, value)
			c.Produce("b", 0, value)
		}
		time.Sleep(10 * time.Second)
		test(t, c, n)
	})
}

func wantRepairOfTwo(t *testing.T, n *Node) {
	t.Helper()
	editSegment(t, n, "/two/b-0/00000000000000000000.log", corruptText("damaged"))
	time.Sleep(5 * time.Minute)
	if !strings.Contains(n.Log(), "repaired damaged records") {
		t.Error("the log in the sound directory is not repaired after 5 minutes")
	}
}

func hangReadsOfOne(t *testing.T, n *Node) (resume func()) {
	hung, resume := context.WithCancel(t.Context())
	n.Faults().Fail(vfstest.OpRead, "/one/a-0/", 1, vfstest.Fault{Until: hung.Done(), Forever: true})
	return resume
}

func TestScrub_RepairGoesOnBesideAHungDisk(t *testing.T) {
	t.Parallel()
	for name, consumes := range map[string]bool{"without a consumer": false, "with a consumer": true} {
		t.Run(name, func(t *testing.T) {
			withTwoDisks(t, func(t *testing.T, c *Cluster, n *Node) {
				if consumes {
					c.Consume("a", 0)
				}
				defer hangReadsOfOne(t, n)()
				wantRepairOfTwo(t, n)
			})
		})
	}
}

func TestScrub_APastHangDelaysNoOtherScrub(t *testing.T) {
	t.Parallel()
	withTwoDisks(t, func(t *testing.T, c *Cluster, n *Node) {
		resume := hangReadsOfOne(t, n)
		time.Sleep(3 * time.Minute)
		resume()
		time.Sleep(5 * time.Second)
		wantRepairOfTwo(t, n)
	})
}

// The rounds in which the leader's disk hangs verify nothing, so they must not use up a follower's steps.
func TestDisk_StuckFollowerRevealsDamageAfterAHang(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 2, Properties: []string{"kalda.log.scrub.bytes.per.second=0"}}
	for _, hang := range []time.Duration{30 * time.Second, 3 * time.Minute} {
		t.Run(hang.String(), func(t *testing.T) {
			Run(t, config, func(t *testing.T, c *Cluster) {
				leader, follower := c.Node(2), c.Node(3)
				c.CreateTopicOn("t", []int32{2, 3})
				c.CreateTopicOn("u", []int32{2})
				c.Produce("u", 0, "other")
				c.Produce("t", 0, "first")
				c.AwaitConverged("t", 0)
				follower.Stop()
				c.Produce("t", 0, "damaged")
				c.Produce("t", 0, "last")
				editSegment(t, leader, firstSegment, corruptText("damaged"))
				hung, resume := context.WithCancel(t.Context())
				defer resume()
				c.Consume("u", 0) // The check of this consumer is the read that hangs.
				leader.Faults().Fail(vfstest.OpRead, "/u-0/", 1, vfstest.Fault{Until: hung.Done(), Forever: true})
				time.Sleep(15 * time.Second)
				follower.Start()
				time.Sleep(hang)
				resume()
				time.Sleep(5 * time.Minute)
				if !strings.Contains(leader.Log(), "damaged records") {
					copied, err := vfs.ReadFile(follower.Disk, firstSegment)
					t.Errorf("the leader has not found the damage; the follower has %q, %v", copied, err)
				}
			})
		})
	}
}
