//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/kerr"
)

// These tests run on the real clock: the virtual one stands still while a goroutine waits for a mutex.

// hang blocks the matching operations of n until release is called or the test ends.
func hang(t *testing.T, n *Node, op vfstest.Op, namePart string) (release func()) {
	hung, release := context.WithCancel(t.Context())
	n.Faults().Fail(op, namePart, 1, vfstest.Fault{Until: hung.Done(), Forever: true})
	return release
}

func awaitFault(c *Cluster, n *Node) {
	c.Eventually(func(context.Context) error {
		if len(n.Faults().Hits()) == 0 {
			return errors.New("no operation has met the fault")
		}
		return nil
	})
}

func TestStalledDirectory_DoesNotBlockANewTopic(t *testing.T) {
	t.Parallel()
	c := New(t, Config{Controllers: 1, Brokers: 1, Properties: twoLogDirs})
	n := c.Node(2)
	hang(t, n, vfstest.OpRename, "/one/recovery-point-offset-checkpoint")
	c.CreateTopicOn("first", []int32{2})
	awaitFault(c, n)
	hang(t, n, vfstest.OpMkdir, "/one/")
	c.CreateTopicOn("t", []int32{2})
	c.CreateTopic("in-both-directories", 200, 1)
	c.Produce("t", 0, "a")
}

// blockMetadata has the first broker lead t in a healthy directory, and wait for the other directory in order
// to delete a topic. The second broker is the preferred leader of t.
func blockMetadata(t *testing.T, c *Cluster, op vfstest.Op) (release func()) {
	n := c.Node(2)
	c.CreateTopicOn("deleted", []int32{2})
	c.CreateTopicOn("t", []int32{2, 3})
	c.Produce("deleted", 0, "a")
	c.Produce("t", 0, "a")
	_, err := c.Admin().AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {3, 2}}})
	c.must(err)
	release = hang(t, n, op, "/one/deleted-0")
	go c.Admin().DeleteTopic(t.Context(), "deleted")
	awaitFault(c, n)
	return release
}

func TestStalledDirectory_FencesABrokerWhoseMetadataWaits(t *testing.T) {
	t.Parallel()
	stallUntilFenced(t, New(t, Config{Controllers: 1, Brokers: 2, Properties: twoLogDirs}))
}

func TestStalledDirectory_EndsTheZooKeeperSessionOfABrokerWhoseMetadataWaits(t *testing.T) {
	t.Parallel()
	stallUntilFenced(t, New(t, Config{ZooKeepers: 1, Brokers: 3, Properties: []string{"log.dirs=/one,/two"}}))
}

func stallUntilFenced(t *testing.T, c *Cluster) {
	release := blockMetadata(t, c, vfstest.OpStat)
	awaitLogged(c, c.Node(2), "refusing connections")
	c.Produce("t", 0, "b")
	release()
	c.AwaitISR("t", 0, 2, 3)
	wantValues(t, c.Consume("t", 0), "a", "b")
}

// The session is so long that the broker is not fenced.
func TestStalledDirectory_ADeposedLeaderAcknowledgesNothing(t *testing.T) {
	t.Parallel()
	properties := append([]string{"broker.session.timeout.ms=600000"}, twoLogDirs...)
	c := New(t, Config{Controllers: 1, Brokers: 2, Properties: properties})
	blockMetadata(t, c, vfstest.OpRename)
	_, err := c.Node(3).Request(t.Context(), kmsg.NewPtrElectLeadersRequest())
	c.must(err)
	c.Eventually(func(context.Context) error {
		if code := produceOnce(t, c.Node(2), 1, "stale"); code != kerr.NotLeaderOrFollower {
			return fmt.Errorf("a write to the former leader got %w", code)
		}
		return nil
	})
}
