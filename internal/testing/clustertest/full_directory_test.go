//go:build long

package clustertest

import (
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/kerr"
)

// runOnTwoDisks runs test in both modes. Brokers 2 and 3 have the log directories /one and /two.
func runOnTwoDisks(t *testing.T, test func(*testing.T, *Cluster)) {
	properties := []string{"log.dirs=/one,/two", "metadata.log.dir=/metadata"}
	for mode, config := range map[string]Config{
		"KRaft":       {Controllers: 1, Brokers: 2, Properties: properties},
		modeZooKeeper: {ZooKeepers: 1, Brokers: 3, Properties: properties[:1]},
	} {
		t.Run(mode, func(t *testing.T) { Run(t, config, test) })
	}
}

// fillDir makes every write to one log directory fail, until the node's faults are cleared.
func fillDir(n *Node, dir string) {
	n.Faults().Fail(vfstest.OpWrite, dir+"/", 1, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
}

func TestFullDirectory_GetsNoNewPartition(t *testing.T) {
	t.Parallel()
	runOnTwoDisks(t, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		c.CreateTopicOn("large", []int32{2, 3})
		c.CreateTopicOn("small", []int32{2, 3})
		c.Produce("large", 0, "a")
		fillDir(n, "/one")
		c.Produce("large", 0, "b")
		time.Sleep(time.Minute)
		c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=2")
		time.Sleep(time.Minute)
		produceOnce(t, c.Leader("t", 0), -1, "a")
		time.Sleep(5 * time.Minute)
		if code := produceOnce(t, c.Leader("t", 0), -1, "b"); code != kerr.None {
			t.Errorf("a new topic cannot be written, although each broker has a directory with space: %v", code)
		}
	})
}

func TestFullDirectory_ReplicaThatIsMovedOutFollowsAgain(t *testing.T) {
	t.Parallel()
	runOnTwoDisks(t, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		c.CreateTopicOn("t", []int32{3, 2})
		c.Produce("t", 0, "a")
		awaitLogIn(c, n, "/one")
		time.Sleep(20 * time.Second)
		fillDir(n, "/one")
		c.Produce("t", 0, "b")
		time.Sleep(time.Minute)
		moveTo(c, n, "/two")
		awaitLogIn(c, n, "/two")
		time.Sleep(5 * time.Minute)
		c.AwaitISR("t", 0, 3, 2)
	})
}
