//go:build long

package migrate

import (
	"context"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/tool/kafkazk"
)

// Without its state all replicas would count as in sync, and one that lacks records could lead.
func TestDeletedStateIsRefusedUntilItIsRestored(t *testing.T) {
	withStoppedCluster(t, 3, func(f fixture) {
		f.start(zooKeeperFile)
		f.CreateTopicOn("u", []int32{1, 2})
		f.Produce("u", 0, "a")
		f.Node(1).Stop()
		f.Produce("u", 0, "b")
		f.Node(2).Stop()
		f.Node(3).Stop()
		f.withZooKeeper(func(ctx context.Context, zk *kafkazk.Client) error {
			return zk.DeleteAll(ctx, []string{znode.PartitionStatePath("u", 0)})
		})
		f.expectNoChange(f.Node(1), options{controllersOption: quorum}, "state was deleted")
		f.start(zooKeeperFile)
		f.AwaitISR("u", 0, 1, 2)
		f.stop()
		f.convert(options{controllersOption: quorum}, f.Nodes...)
		f.start(kraftFile)
		f.expectValues("u", "ab")
	})
}

// A controller restores the state with an empty ISR while a replica is down. Only a controller in ZooKeeper
// mode elects a leader for it when that replica returns.
func TestRestoredStateIsRefusedUntilItHasALeader(t *testing.T) {
	withStoppedCluster(t, 3, func(f fixture) {
		f.start(zooKeeperFile)
		f.CreateTopicOn("u", []int32{1, 2})
		f.Produce("u", 0, "a")
		f.Node(1).Stop()
		f.Produce("u", 0, "b")
		f.stop()
		f.withZooKeeper(func(ctx context.Context, zk *kafkazk.Client) error {
			return zk.DeleteAll(ctx, []string{znode.PartitionStatePath("u", 0)})
		})
		f.start(zooKeeperFile, f.Node(3))
		time.Sleep(time.Minute)
		f.stop()
		f.expectNoChange(f.Node(1), options{controllersOption: quorum}, "state was deleted")
		f.start(zooKeeperFile)
		f.AwaitISR("u", 0, 1, 2)
		f.stop()
		f.convert(options{controllersOption: quorum}, f.Nodes...)
		f.start(kraftFile)
		f.AwaitISR("u", 0, 1, 2)
		f.expectValues("u", "ab")
	})
}
