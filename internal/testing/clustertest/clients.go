package clustertest

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/peer"
)

// ClientHost is the host that all clients run on.
const ClientHost = "client"

// ClientOptions connect a franz-go client to the cluster. Records go to the partition that they name.
func (c *Cluster) ClientOptions(more ...kgo.Opt) []kgo.Opt {
	var seeds []string
	for _, n := range c.Nodes {
		if n.Roles != Controller {
			seeds = append(seeds, n.Addr())
		}
	}
	return append([]kgo.Opt{
		kgo.SeedBrokers(seeds...), kgo.Dialer(c.dial), kgo.DisableClientMetrics(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(0), kgo.MetadataMinAge(100 * time.Millisecond), kgo.UnknownTopicRetries(-1),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
	}, more...)
}

func (c *Cluster) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := c.Net.Host(ClientHost).Dial(ctx, addr)
	if err != nil {
		// franz-go retries some requests without a pause, so an instant refusal would stop the virtual clock.
		clock.Sleep(ctx.Done(), 5*time.Millisecond)
	}
	return conn, err
}

// Client returns a new client that is closed when the test ends.
func (c *Cluster) Client(options ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	client, err := kgo.NewClient(c.ClientOptions(options...)...)
	c.must(err)
	c.t.Cleanup(client.Close)
	return client
}

// Admin returns a new admin client.
func (c *Cluster) Admin() *kadm.Client { return kadm.NewClient(c.Client()) }

// Producer returns a client that has its producer id already. franz-go holds a mutex while it asks for one,
// which would stop the virtual clock if two of its goroutines needed it. For the same reason, replace a
// transactional producer after an error.
func (c *Cluster) Producer(options ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	client := c.Client(append(options, kgo.StopProducerOnDataLossDetected())...)
	c.Eventually(func(ctx context.Context) error {
		_, _, err := client.ProducerID(ctx)
		return err
	})
	return client
}

// Request sends one request to this node, at the highest common version and without retries. It goes to the
// broker's listener if there is one. Node thereby implements kmsg.Requestor.
func (n *Node) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	addr := n.Addr()
	if n.Roles == Controller {
		addr = n.ControllerAddr()
	}
	return n.cluster.Request(ctx, addr, req)
}

// Request sends one request to a listener.
func (c *Cluster) Request(ctx context.Context, addr string, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	client := peer.New(peer.Config{
		Addr: peer.FixedAddr(addr), Network: c.Net.Host(ClientHost),
		ClientID: "test",
	})
	defer client.Close()
	return client.Call(ctx, req)
}

// ActiveController waits until a running node leads the metadata quorum, and returns it. Of two that claim
// to, it returns the one with the higher epoch.
func (c *Cluster) ActiveController() (leader *Node) {
	c.t.Helper()
	req := &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}}
	c.Eventually(func(ctx context.Context) error {
		epoch := int32(-1)
		for _, n := range c.Nodes {
			if n.Roles == Broker || !n.Running() {
				continue
			}
			resp, err := c.Request(ctx, n.ControllerAddr(), req)
			if err != nil {
				return err
			}
			for _, t := range resp.(*kmsg.DescribeQuorumResponse).Topics {
				if p := t.Partitions[0]; p.ErrorCode == 0 && p.LeaderEpoch > epoch {
					leader, epoch = n, p.LeaderEpoch
				}
			}
		}
		if epoch < 0 {
			return errors.New("no node leads the quorum")
		}
		return nil
	})
	return leader
}
