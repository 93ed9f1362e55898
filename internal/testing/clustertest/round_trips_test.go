//go:build long

package clustertest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// roundTripsOf returns the virtual time that an action takes on a slow network, in round trips.
func roundTripsOf(c *Cluster, action func()) int {
	const oneWay = 100 * time.Millisecond
	c.Net.SetLatency(oneWay)
	defer c.Net.SetLatency(time.Millisecond)
	began := time.Now()
	action()
	return int(time.Since(began) / (2 * oneWay))
}

func TestRoundTrips_NewACLsInZooKeeperShareThem(t *testing.T) {
	t.Parallel()
	const resources = 100
	config := Config{Brokers: 1, ZooKeepers: 1, Properties: []string{
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
	}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		var topics []string
		for i := range resources {
			topics = append(topics, fmt.Sprint("t", i))
		}
		acls := kadm.NewACLs().Topics(topics...).Allow("User:a").Operations(kadm.OpRead).
			ResourcePatternType(kadm.ACLPatternLiteral)
		got := roundTripsOf(c, func() {
			results, err := c.Admin().CreateACLs(t.Context(), acls)
			c.must(err)
			c.must(results[0].Err)
		})
		if got > resources/3 {
			t.Errorf("%d ACLs took %d round trips", resources, got)
		}
	})
}

// wipeTheLastLeader leaves the only copy of topic t on node 3, which is down. Each partition holds its number.
func wipeTheLastLeader(c *Cluster, partitions int32) {
	topic := kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: -1, ReplicationFactor: -1}
	for p := range partitions {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{2, 3}})
	}
	c.create(topic, nil)
	for p := range partitions {
		c.Produce("t", p, fmt.Sprint(p))
	}
	c.Node(3).Kill()
	c.AwaitISR("t", partitions-1, 2)
	c.Node(2).Kill()
	c.Node(2).Wipe()
	c.Start(c.Node(2))
}

func awaitCatchUps(c *Cluster, partitions int) {
	c.Eventually(func(context.Context) error {
		if n := strings.Count(c.Node(2).Log(), "caught up with the other replicas"); n < partitions {
			return fmt.Errorf("%d partitions have caught up", n)
		}
		return nil
	})
}

func TestRoundTrips_PartitionsCatchUpTogether(t *testing.T) {
	t.Parallel()
	const partitions = 64
	runInMode(t, modeNoELR, func(t *testing.T, c *Cluster) {
		wipeTheLastLeader(c, partitions)
		got := roundTripsOf(c, func() {
			c.Node(3).Launch()
			awaitCatchUps(c, partitions)
		})
		if got >= partitions {
			t.Errorf("%d partitions took %d round trips", partitions, got)
		}
		for p := range int32(partitions) {
			wantValues(t, c.Consume("t", p), fmt.Sprint(p))
		}
	})
}
