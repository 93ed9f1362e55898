//go:build long

package clustertest

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// awaitValue polls until a record with the value arrives.
func awaitValue(t *testing.T, consumer *kgo.Client, value string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for ctx.Err() == nil {
		for _, r := range consumer.PollFetches(ctx).Records() {
			if string(r.Value) == value {
				return
			}
		}
	}
	t.Errorf("the consumer did not get %q", value)
}

// runWithRacks runs three brokers that allow follower reads, each in a rack named after its host.
func runWithRacks(t *testing.T, test func(*testing.T, *Cluster)) {
	config := threeBrokers
	config.Stopped = true
	config.Properties = []string{"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"}
	Run(t, config, func(t *testing.T, c *Cluster) {
		for _, n := range c.Nodes {
			n.Properties = append(n.Properties, "broker.rack="+n.Host)
		}
		c.Start()
		test(t, c)
	})
}

// runWithConsumerOnAFollower gives the test a consumer in node 4's rack. Node 4 follows t and leads "other".
func runWithConsumerOnAFollower(t *testing.T, test func(*testing.T, *Cluster, *kgo.Client)) {
	runWithRacks(t, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(txnStateTopic, []int32{3})
		c.CreateTopicOn("t", []int32{2, 3, 4})
		c.CreateTopicOn("other", []int32{4})
		c.Produce("t", 0, "a")
		consumer := c.Client(kgo.Rack("node4"), kgo.ConsumeTopics("t", "other"),
			kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500*time.Millisecond))
		awaitValue(t, consumer, "a")
		test(t, c, consumer)
	})
}

func TestFollowerOutsideTheISRRedirectsAtAnOpenTransaction(t *testing.T) {
	t.Parallel()
	runWithConsumerOnAFollower(t, func(t *testing.T, c *Cluster, consumer *kgo.Client) {
		p := c.Producer(kgo.TransactionalID("x"), kgo.TransactionTimeout(5*time.Minute))
		c.must(p.BeginTransaction())
		c.must(p.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("b")}).FirstErr())
		time.Sleep(2 * time.Second)
		c.Net.Partition("node4", "node2")
		c.must(p.EndTransaction(t.Context(), kgo.TryCommit))
		awaitValue(t, consumer, "b")
	})
}

func TestFollowerOutsideTheISRRedirectsBesideABusyPartition(t *testing.T) {
	t.Parallel()
	runWithConsumerOnAFollower(t, func(t *testing.T, c *Cluster, consumer *kgo.Client) {
		ctx, stop := context.WithCancel(t.Context())
		defer time.Sleep(time.Second)
		defer stop()
		busy := c.Producer()
		go func() {
			for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
				busy.ProduceSync(ctx, &kgo.Record{Topic: "other"})
			}
		}()
		c.Net.Partition("node4", "node2")
		c.Produce("t", 0, "b")
		awaitValue(t, consumer, "b")
	})
}
