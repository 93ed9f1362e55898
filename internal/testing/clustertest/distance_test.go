//go:build long

package clustertest

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// All times in these tests are on the virtual clock.
const farRoundTrip = 100 * time.Millisecond

// runDistant runs a test on three brokers that are farRoundTrip from each other, and near the clients.
func runDistant(t *testing.T, properties []string, test func(*testing.T, *Cluster, []int32)) {
	t.Helper()
	Run(t, Config{Controllers: 1, Brokers: 3, Properties: properties}, func(t *testing.T, c *Cluster) {
		var ids []int32
		for _, from := range c.Nodes[1:] {
			ids = append(ids, from.ID)
			for _, to := range c.Except(from, c.Nodes[0]) {
				c.Net.Delay(from.Host, to.Host, farRoundTrip/2-time.Millisecond)
			}
		}
		test(t, c, ids)
	})
}

// writeSteadily writes a record to topic t every 7 ms, and returns the sorted waits for acknowledgements.
func writeSteadily(t *testing.T, c *Cluster, records int) []time.Duration {
	t.Helper()
	producer := c.Client(kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(200), kgo.ProducerLinger(0))
	defer producer.Close()
	waits := make([]time.Duration, records)
	var pending sync.WaitGroup
	for i := range waits {
		began := time.Now()
		pending.Add(1)
		producer.Produce(t.Context(), &kgo.Record{Topic: "t", Value: []byte("v")}, func(_ *kgo.Record, err error) {
			defer pending.Done()
			waits[i] = time.Since(began)
			if err != nil {
				t.Error(err)
			}
		})
		time.Sleep(7 * time.Millisecond)
	}
	pending.Wait()
	slices.Sort(waits)
	return waits
}

func TestDistance_AWriteUnderLoadTakesOneRoundTrip(t *testing.T) {
	t.Parallel()
	for _, durability := range []string{"flush.messages=1000000", "flush.messages=1"} {
		runDistant(t, []string{"replica.lag.time.max.ms=2000"}, func(t *testing.T, c *Cluster, ids []int32) {
			c.CreateTopicOn("t", ids, "min.insync.replicas=3", durability)
			c.Produce("t", 0, "first")
			waits := writeSteadily(t, c, 1000) // longer than the followers may lag
			if fastest, p90 := waits[0], waits[900]; fastest < farRoundTrip || p90 > farRoundTrip*12/10 {
				t.Errorf("%s: the fastest write took %v, and the 90th percentile is %v", durability, fastest, p90)
			}
			c.AwaitConverged("t", 0)
		})
	}
}

// The responses that arrive during one sync share the next.
func TestDistance_FetchesDoNotQueueBehindSlowSyncs(t *testing.T) {
	t.Parallel()
	const syncTime = 600 * time.Millisecond
	runDistant(t, nil, func(t *testing.T, c *Cluster, ids []int32) {
		c.CreateTopicOn("t", ids, "min.insync.replicas=3", "flush.messages=1")
		writeSteadily(t, c, 300)
		c.Node(ids[1]).Faults().DelaySyncs("journal", syncTime)
		waits := writeSteadily(t, c, 1000)
		c.Node(ids[1]).Faults().ClearRules()
		if median := waits[500]; median < syncTime || median > 2*syncTime+farRoundTrip {
			t.Errorf("the median write took %v", median)
		}
	})
}

// Each answer ends within a batch or at the end of a segment.
func TestDistance_ARefillDoesNotWaitForEachFetch(t *testing.T) {
	t.Parallel()
	const batches = 200
	runDistant(t, []string{"replica.fetch.max.bytes=12000"}, func(t *testing.T, c *Cluster, ids []int32) {
		c.CreateTopicOn("t", ids[:2], "min.insync.replicas=1", "segment.bytes=1048576")
		follower := c.Node(ids[1])
		follower.Stop()
		producer := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for range batches {
			record := &kgo.Record{Topic: "t", Value: []byte(strings.Repeat("x", 7000))}
			c.must(producer.ProduceSync(t.Context(), record).FirstErr())
		}
		follower.Start()
		began := time.Now()
		c.AwaitISR("t", 0, ids[:2]...)
		if roundTrips := time.Since(began) / farRoundTrip; roundTrips > batches/6 {
			t.Errorf("the copy took %d round trips", roundTrips)
		}
		c.AwaitConverged("t", 0)
	})
}
