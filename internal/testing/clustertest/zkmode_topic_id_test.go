//go:build long

package clustertest

import (
	"context"
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
)

// A tool older than Kafka 2.8 drops a topic's id from its znode, and the next controller makes up a new one.
func TestZKTopicWithANewIDKeepsItsOffsets(t *testing.T) {
	t.Parallel()
	config := Config{ZooKeepers: 1, Brokers: 2, Properties: []string{"offsets.topic.replication.factor=1"}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		coordinator := c.Node(1)
		c.CreateTopicOn(offsetsTopic, []int32{1})
		c.CreateTopicOn("t", []int32{2})
		commitOffset(c, "", -1, 7)
		oldID, s := idOfTopic(t, coordinator, "t"), c.ZooKeeperSession()
		c.Node(2).Stop()
		c.ZKController()
		withoutID := []byte(`{"version":1,"partitions":{"0":[2]}}`)
		c.must(s.Pipeline(t.Context(), []zkclient.Op{zkclient.MultiOp(
			zkclient.DeleteOp(znode.ControllerPath, zkclient.AnyVersion),
			zkclient.SetOp(znode.TopicPath("t"), withoutID, zkclient.AnyVersion),
		)})[0].Err)
		c.Eventually(func(context.Context) error {
			if idOfTopic(t, coordinator, "t") == oldID {
				return errors.New("the topic still has its id")
			}
			return nil
		})
		wantCommitted(t, c, 7)
	})
}
