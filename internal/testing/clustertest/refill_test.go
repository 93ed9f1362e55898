//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// refill is a distant broker that copies four topics from one leader, and already follows topic t there.
type refill struct {
	*Cluster
	leader, follower *Node
	before           int // the follower's connections to the leader
}

var refilledTopics = []string{"a", "b", "c", "d"}

func runRefill(t *testing.T, properties []string, test func(*testing.T, *refill)) {
	t.Helper()
	runDistant(t, properties, func(t *testing.T, c *Cluster, ids []int32) {
		r := &refill{Cluster: c, leader: c.Node(ids[0]), follower: c.Node(ids[1])}
		c.CreateTopicOn("t", ids[:2], "min.insync.replicas=2")
		producer := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for _, topic := range refilledTopics {
			c.CreateTopicOn(topic, ids[:1])
			for range 30 {
				record := &kgo.Record{Topic: topic, Value: []byte(strings.Repeat("x", 100_000))}
				c.must(producer.ProduceSync(t.Context(), record).FirstErr())
			}
		}
		time.Sleep(5 * time.Second)
		r.before = c.Net.Connections(r.follower.Host, r.leader.Host)
		test(t, r)
	})
}

func (r *refill) begin(t *testing.T) {
	moves := kadm.AlterPartitionAssignmentsReq{}
	for _, topic := range refilledTopics {
		moves.Assign(topic, 0, []int32{r.leader.ID, r.follower.ID})
	}
	_, err := r.Admin().AlterPartitionAssignments(t.Context(), moves)
	r.must(err)
	time.Sleep(8 * farRoundTrip)
}

func (r *refill) wantExtraConnections(t *testing.T, want int) {
	t.Helper()
	if got := r.Net.Connections(r.follower.Host, r.leader.Host) - r.before; got != want {
		t.Errorf("the follower has %d more connections than before, want %d", got, want)
	}
}

// finish checks that the copies end, and that the regular fetcher then replicates all of them.
func (r *refill) finish(t *testing.T) {
	t.Helper()
	for _, topic := range refilledTopics {
		r.AwaitISR(topic, 0, r.leader.ID, r.follower.ID)
	}
	time.Sleep(3 * time.Second)
	r.wantExtraConnections(t, 0)
	for _, topic := range refilledTopics {
		r.Produce(topic, 0, "after")
		r.AwaitISR(topic, 0, r.leader.ID, r.follower.ID)
		r.AwaitConverged(topic, 0)
	}
}

func TestRefill_UsesASecondConnectionUnlessTheirNumberIsSet(t *testing.T) {
	t.Parallel()
	for extra, properties := range [][]string{0: {"num.replica.fetchers=1"}, 1: nil} {
		runRefill(t, properties, func(t *testing.T, r *refill) {
			r.begin(t)
			r.wantExtraConnections(t, extra)
			r.finish(t)
		})
	}
}

func TestRefill_ContinuesOnOneConnectionAfterAFailure(t *testing.T) {
	t.Parallel()
	runRefill(t, nil, func(t *testing.T, r *refill) {
		r.begin(t)
		r.Net.Reset(r.follower.Host, r.leader.Host)
		r.finish(t)
	})
}

func TestRefill_EndsIfTheLeaderAcceptsNoSecondConnection(t *testing.T) {
	t.Parallel()
	runRefill(t, nil, func(t *testing.T, r *refill) {
		probe, err := r.Net.Host(r.follower.Host).Dial(t.Context(), r.leader.Addr())
		r.must(err)
		ip := netip.MustParseAddrPort(probe.LocalAddr().String()).Addr()
		r.must(probe.Close())
		limit := kadm.AlterConfig{
			Name:  "max.connections.per.ip.overrides",
			Value: new(fmt.Sprint(ip, ":", r.before)),
		}
		results, err := r.Admin().AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{limit}, r.leader.ID)
		r.must(err)
		r.must(results[0].Err)
		time.Sleep(time.Second)
		r.begin(t)
		r.Eventually(func(context.Context) error {
			if !strings.Contains(r.follower.Log(), "the second connection to the leader failed") {
				return errors.New("the second connection was not refused")
			}
			return nil
		})
		r.finish(t)
	})
}

func TestRefill_ReturnsToOneConnectionUnderSteadyWrites(t *testing.T) {
	t.Parallel()
	runRefill(t, nil, func(t *testing.T, r *refill) {
		producer := r.Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
		r.begin(t)
		for i := range 1000 {
			record := &kgo.Record{Topic: refilledTopics[i%len(refilledTopics)], Value: []byte("v")}
			r.must(producer.ProduceSync(t.Context(), record).FirstErr())
			time.Sleep(7 * time.Millisecond)
		}
		r.wantExtraConnections(t, 0)
		r.finish(t)
	})
}
