//go:build long

package clustertest

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/balancer"
	"github.com/kalda/kalda/internal/core/balance"
)

// Broker 3 runs all the time. One request to it fails, in the round that is to cordon it.
func TestDecommissionCordonsABrokerThatMissedOneRequest(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]bool{"control": false, "lost": true} {
		t.Run(name, func(t *testing.T) {
			Run(t, withBalancer(Config{Combined: 1, Brokers: 2}), func(t *testing.T, c *Cluster) {
				c.CreateTopic("t", 6, 1)
				c.fill("t", 6)
				client := c.Client()
				var lost atomic.Bool
				b := balancer.New(func(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
					if lose && broker == 3 && !lost.Swap(true) {
						return nil, errors.New("connection reset by peer")
					}
					if broker == balancer.AnyBroker {
						return client.Request(ctx, req)
					}
					return client.Broker(int(broker)).Request(ctx, req)
				}, balancer.Events{Progress: func(balance.Status) {}, Notice: func(s string) { t.Log(s) }})
				c.must(b.Decommission(t.Context(), slowDrainOf(3), false))
				time.Sleep(6 * loopInterval)
				if held := c.balancerView().Holders(3); len(held) > 0 {
					t.Errorf("the command succeeded, and broker 3 now has the only replicas of %v", held)
				}
			})
		})
	}
}

// Broker 3 is restarting when the command begins, and runs for the rest of it.
func TestDecommissionCordonsABrokerThatReturns(t *testing.T) {
	t.Parallel()
	Run(t, withBalancer(Config{Combined: 1, Brokers: 2}), func(t *testing.T, c *Cluster) {
		c.createLarge("t", 1, 3)
		c.CreateTopicOn("single", []int32{1}, "retention.ms=-1")
		c.CreateTopicOn("single2", []int32{2}, "retention.ms=-1")
		c.Node(3).Stop()
		run := c.startBalancing("decommission 3 --no-unregister --throttle 40000")
		c.awaitMoveTo(2)
		c.Node(3).Start()
		run.wantExit(0, "Broker 3 holds no replicas")
		time.Sleep(6 * loopInterval)
		if held := c.balancerView().Holders(3); len(held) > 0 {
			t.Errorf("the command exited with 0, and broker 3 now holds %v", held)
		}
	})
}

func TestAStrayLogDoesNotStopADecommissionInZooKeeperMode(t *testing.T) {
	t.Parallel()
	Run(t, Config{ZooKeepers: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("gone", []int32{1, 3})
		c.Produce("gone", 0, "a")
		c.Node(3).Stop()
		c.moveAsOperator("gone", 1, 2)
		c.AwaitPartition("gone", 0, func(p Partition) bool { return !slices.Contains(p.Replicas, 3) })
		_, err := c.Admin().DeleteTopic(t.Context(), "gone")
		c.must(err)
		time.Sleep(10 * time.Second)
		c.Node(3).Start()
		c.startBalancing("decommission 2 --no-unregister").wantExit(0)
	})
}

func TestADryRunOfADecommissionNamesItsHazards(t *testing.T) {
	t.Parallel()
	risky := []string{"min.insync.replicas=2", "unclean.leader.election.enable=true"}
	Run(t, Config{Combined: 1, Brokers: 1, Properties: risky}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2})
		c.startBalancing("decommission 2 --dry-run").wantExit(0, "min.insync.replicas", "unclean.leader")
	})
}
