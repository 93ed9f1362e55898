//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// findCoordinators asks a broker for a coordinator of each kind, which creates the internal topics.
func findCoordinators(ctx context.Context, n *Node) (all error) {
	for kind := range int8(3) {
		req := &kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKeys: []string{"g:" + ClusterID + ":0"}}
		resp, err := req.RequestWith(ctx, n)
		if err == nil {
			err = kerr.ErrorForCode(resp.Coordinators[0].ErrorCode)
		}
		all = errors.Join(all, err)
	}
	return all
}

func awaitInternalTopics(c *Cluster, minISR string, isr ...int32) {
	for _, topic := range []string{offsetsTopic, txnStateTopic, shareStateTopic} {
		c.AwaitISR(topic, 0, isr...)
	}
	admin := c.Admin()
	c.Eventually(func(ctx context.Context) error {
		topics, err := admin.DescribeTopicConfigs(ctx, txnStateTopic, shareStateTopic)
		for _, t := range topics {
			if !slices.ContainsFunc(t.Configs, func(c kadm.Config) bool {
				return c.Key == "min.insync.replicas" && c.MaybeValue() == minISR
			}) {
				return fmt.Errorf("min.insync.replicas of %s is not %s", t.Name, minISR)
			}
		}
		return err
	})
}

func TestInternalTopicsGrowWhenBrokersJoin(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 1, Properties: []string{"offsets.topic.num.partitions=1"}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 1, 1)
		c.Eventually(func(ctx context.Context) error { return findCoordinators(ctx, c.Node(2)) })
		awaitInternalTopics(c, "1", 2)
		commitOffset(c, "", -1, 7)
		c.Add(3, Broker).Start()
		awaitInternalTopics(c, "1", 2, 3)
		c.Add(4, Broker).Start()
		awaitInternalTopics(c, "2", 2, 3, 4)
		c.Node(2).Wipe()
		wantCommitted(t, c, 7)
	})
}

// The second broker registers while the first one's request is on its way to the controller.
func TestInternalTopicsGrowIfABrokerJoinsDuringTheirCreation(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 1, Properties: []string{"offsets.topic.num.partitions=2"}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		first := c.Node(2)
		c.Net.Delay(first.Host, c.Node(1).Host, time.Second)
		var request sync.WaitGroup
		request.Go(func() { _ = findCoordinators(t.Context(), first) }) // It only has to begin the creation.
		time.Sleep(100 * time.Millisecond)
		c.Add(3, Broker).Start()
		request.Wait()
		c.Net.Heal()
		for partition := range int32(2) {
			c.AwaitISR(offsetsTopic, partition, 2, 3)
		}
	})
}

func TestFirstBrokerOfAClusterCreatesNoInternalTopic(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 3, Brokers: 1}
	Run(t, config, func(t *testing.T, c *Cluster) {
		first := c.Node(4)
		for _, id := range []int32{5, 6} {
			if err := findCoordinators(t.Context(), first); !errors.Is(err, kerr.CoordinatorNotAvailable) {
				t.Fatalf("with %d brokers: %v", id-4, err)
			}
			c.Add(id, Broker).Start()
		}
		if !strings.Contains(first.Log(), "start more brokers") || strings.Contains(first.Log(), "created topic") {
			t.Error("the log must explain the refusal, and no topic may exist yet")
		}
		c.Node(6).Stop() // A broker that is down still gets its replicas.
		c.Eventually(func(ctx context.Context) error { return findCoordinators(ctx, first) })
		awaitInternalTopics(c, "2", 4, 5)
		c.AwaitPartition(offsetsTopic, 0, func(p Partition) bool { return len(p.Replicas) == 3 })
	})
}
