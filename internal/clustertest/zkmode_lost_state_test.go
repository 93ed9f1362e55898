package clustertest

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
)

// The state znode of an offline partition is deleted by hand, and the partition is reassigned.
func TestZKPartitionWithoutStateKeepsItsRecords(t *testing.T) {
	t.Run("grown", func(t *testing.T) { reassignWithoutState(t, "1,2", 1, 2) })
	t.Run("moved", func(t *testing.T) { reassignWithoutState(t, "2", 2) })
}

func reassignWithoutState(t *testing.T, target string, isr ...int32) {
	Run(t, Config{ZooKeepers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{1})
		c.Produce("t", 0, "a", "b")
		c.Node(1).Stop()
		c.AwaitNoZnode(znode.BrokersPath + "/1")
		s := c.ZooKeeperSession()
		c.must(s.Pipeline(t.Context(), []zkclient.Op{zkclient.MultiOp(
			zkclient.DeleteOp(znode.PartitionStatePath("t", 0), zkclient.AnyVersion),
			zkclient.DeleteOp(znode.ControllerPath, zkclient.AnyVersion),
		)})[0].Err)
		c.ZKController()
		_, err := s.Create(t.Context(), zkclient.Node{
			Path: znode.ReassignmentsPath, ACL: jute.OpenACL(),
			Data: []byte(`{"partitions":[{"topic":"t","partition":0,"replicas":[` + target + `]}]}`),
		})
		c.must(err)
		c.Eventually(func(ctx context.Context) error {
			if _, err := s.Exists(ctx, znode.PartitionStatePath("t", 0), false); err != nil {
				return errors.New("the controller has not acted on the request")
			}
			return nil
		})
		c.Node(1).Start()
		c.AwaitISR("t", 0, isr...)
		if got := fmt.Sprint(c.Consume("t", 0)); got != "[a b]" {
			t.Errorf("got the records %s, want [a b]", got)
		}
	})
}
