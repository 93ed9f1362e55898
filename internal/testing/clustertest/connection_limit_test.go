//go:build long

package clustertest

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestFollowerKeepsItsConnectionToALeaderAtItsLimit(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 2, Stopped: true}
	Run(t, config, func(t *testing.T, c *Cluster) {
		leader := c.Node(2)
		leader.Properties = []string{"max.connections=20"}
		c.Start()
		c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=2")
		compacted, p, admin := compactedTopic{c}, c.Producer(), c.Node(3)
		compacted.put(p, "k", "before")
		time.Sleep(5 * time.Second)
		for range 30 {
			leaked, err := c.Net.Host(ClientHost).Dial(t.Context(), leader.Addr())
			c.must(err)
			defer leaked.Close()
		}
		_, err := admin.Request(t.Context(), &kmsg.CreateTopicsRequest{
			TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{{
				Topic: "new", NumPartitions: -1, ReplicationFactor: -1,
				ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2, 3}}},
			}},
		})
		c.must(err)
		time.Sleep(5 * time.Second)
		began := time.Now()
		if compacted.put(p, "k", "after"); time.Since(began) > time.Second {
			t.Errorf("a write took %v", time.Since(began))
		}
	})
}

func TestCatchUpNeedsOnlyOneConnectionToItsSource(t *testing.T) {
	t.Parallel()
	const partitions = 16
	runInMode(t, modeNoELR, func(t *testing.T, c *Cluster) {
		wipeTheLastLeader(c, partitions)
		source := c.Node(3)
		source.Properties = []string{"max.connections.per.ip=1"}
		source.Launch()
		awaitCatchUps(c, partitions)
		source.Stop()
		for p := range int32(partitions) {
			wantValues(t, c.Consume("t", p), fmt.Sprint(p))
		}
	})
}
