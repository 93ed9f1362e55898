package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/test/compat/history"
)

const (
	clusterSize = 3
	metadataLog = "__cluster_metadata-0"
	// awaitLimit is generous, for a machine that is busy with other work.
	awaitLimit = 4 * time.Minute
)

// clusterProperties keep the internal topics small, and make snapshots and new segments frequent.
const clusterProperties = `controller.listener.names=CONTROLLER
auto.create.topics.enable=false
min.insync.replicas=2
offsets.topic.num.partitions=3
transaction.state.log.num.partitions=3
transaction.abort.timed.out.transaction.cleanup.interval.ms=1000
group.initial.rebalance.delay.ms=0
group.consumer.min.session.timeout.ms=6000
group.consumer.session.timeout.ms=6000
group.consumer.min.heartbeat.interval.ms=500
group.consumer.heartbeat.interval.ms=500
leader.imbalance.check.interval.seconds=2
log.cleaner.dedupe.buffer.size=4000000
metadata.log.max.record.bytes.between.snapshots=4000
metadata.log.segment.ms=20000
metadata.max.retention.ms=60000
`

// cluster is three processes that are each a broker and a controller. The node with id N is nodes[N-1].
type cluster struct {
	e     *env
	dir   string
	nodes []*node

	zkConnect  string // zookeeper.connect; empty in KRaft mode
	zkHost     string // where the ensemble serves clients, if not on the loopback
	zooKeepers []*zkNode
}

// newCluster describes nodes at the addresses subnet.11 and up. Each takes three ports from the given one:
// for clients, for controllers and for HTTP.
func (e *env) newCluster(name, kind, subnet string, port int) *cluster {
	c := &cluster{e: e, dir: filepath.Join(e.work, name)}
	for id := 1; id <= clusterSize; id++ {
		c.nodes = append(c.nodes, &node{
			e: e, kind: kind, id: id, dir: filepath.Join(c.dir, fmt.Sprint("node", id)),
			host: fmt.Sprint(subnet, ".", 10+id), port: port,
		})
	}
	return c
}

func (n *node) controllerAddress() string { return net.JoinHostPort(n.host, strconv.Itoa(n.port+1)) }
func (n *node) voter() string             { return fmt.Sprint(n.id, "@", n.controllerAddress()) }

func (c *cluster) others(n *node) []*node {
	return []*node{c.nodes[n.id%clusterSize], c.nodes[(n.id+1)%clusterSize]}
}

// list joins a word about each node with commas.
func (c *cluster) list(word func(*node) string) string {
	var words []string
	for _, n := range c.nodes {
		words = append(words, word(n))
	}
	return strings.Join(words, ",")
}

func (c *cluster) staticQuorum() string {
	return "controller.quorum.voters=" + c.list((*node).voter) + "\n"
}

func (c *cluster) dynamicQuorum() string {
	return "controller.quorum.bootstrap.servers=" + c.list((*node).controllerAddress) + "\n"
}

// writeProperties writes a cluster node's properties. Those in extra win.
func (n *node) writeProperties(extra string) error {
	text := fmt.Sprintf("process.roles=broker,controller\nnode.id=%d\nlog.dirs=%s\n"+
		"listeners=PLAINTEXT://%s,CONTROLLER://%s\nkalda.http.listener=%s:%d\n",
		n.id, n.data(), n.address(), n.controllerAddress(), n.host, n.port+2)
	return errors.Join(os.MkdirAll(n.dir, 0o755),
		os.WriteFile(n.properties(), []byte(text+clusterProperties+extra), 0o644))
}

// each applies an action to the nodes at the same time.
func each[N any](nodes []N, action func(N) error) error {
	errs := make([]error, len(nodes))
	var running sync.WaitGroup
	for i, n := range nodes {
		running.Go(func() { errs[i] = action(n) })
	}
	running.Wait()
	return errors.Join(errs...)
}

func (n *node) kill() error { return n.stop(syscall.SIGKILL) }

func (c *cluster) close() {
	for _, n := range c.nodes {
		if n.done != nil && !n.ended() {
			_ = n.kill() // the suite has its verdict already
		}
	}
	for _, server := range c.zooKeepers {
		if server.running() {
			_ = server.stop(syscall.SIGKILL)
		}
	}
}

func (n *node) newClient(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(append(options, n.security...), kgo.SeedBrokers(n.address()))...)
}

// withClient calls do with a new client, so that no answer comes from a cache or waits on a dead connection.
func (n *node) withClient(do func(context.Context, *kgo.Client) error) error {
	client, err := n.newClient(kgo.RequestRetries(0), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(n.e.ctx, 5*time.Second)
	defer cancel()
	if err := do(ctx, client); err != nil {
		return fmt.Errorf("node %d: %w", n.id, err)
	}
	return nil
}

// metadata is this node's own view of the cluster.
func (n *node) metadata() (resp *kmsg.MetadataResponse, err error) {
	err = n.withClient(func(ctx context.Context, client *kgo.Client) error {
		resp, err = kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.SeedBrokers()[0])
		return err
	})
	return resp, err
}

// await repeats a check until it passes. It gives up at once if a node exits without being told to.
func (c *cluster) await(check func() error) error {
	for end := time.Now().Add(awaitLimit); ; time.Sleep(100 * time.Millisecond) {
		for _, n := range c.nodes {
			if n.ended() && !n.stopped {
				return fmt.Errorf("node %d exited: %w\n%s", n.id, n.err, n.lastLog())
			}
		}
		err := check()
		if err == nil || c.e.ctx.Err() != nil {
			return errors.Join(err, c.e.ctx.Err())
		}
		if time.Now().After(end) {
			return fmt.Errorf("%w\n%s", err, c.report())
		}
	}
}

// inSync checks that every node sees all brokers, and every partition with a leader and a full ISR.
func (c *cluster) inSync() error {
	return each(c.nodes, func(n *node) error {
		view, err := n.metadata()
		if err != nil {
			return err
		}
		if len(view.Brokers) != clusterSize {
			return fmt.Errorf("node %d sees %d brokers", n.id, len(view.Brokers))
		}
		for _, t := range view.Topics {
			for _, p := range t.Partitions {
				if p.Leader < 0 || len(p.ISR) != clusterSize {
					return fmt.Errorf("node %d sees %s-%d with leader %d and ISR %v", n.id, *t.Topic, p.Partition, p.Leader,
						p.ISR)
				}
			}
		}
		return nil
	})
}

// preferredLeaders checks that each partition is led by its first replica. Every node then leads a partition
// of each topic, and so coordinates groups and transactions too.
func (c *cluster) preferredLeaders() error {
	view, err := c.nodes[0].metadata()
	if err != nil {
		return err
	}
	for _, t := range view.Topics {
		for _, p := range t.Partitions {
			if p.Leader != p.Replicas[0] {
				return fmt.Errorf("%s-%d is led by %d of %v", *t.Topic, p.Partition, p.Leader, p.Replicas)
			}
		}
	}
	return nil
}

// activeController waits until a node can name the leader of the metadata quorum, or ZooKeeper a controller.
func (c *cluster) activeController(asked *node) (leader *node, err error) {
	if c.zkConnect != "" {
		return c.electedController()
	}
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}
	describe := func(ctx context.Context, client *kgo.Client) error {
		resp, err := req.RequestWith(ctx, client.SeedBrokers()[0])
		if err != nil {
			return err
		}
		if len(resp.Topics) == 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			return fmt.Errorf("the quorum has no leader: %+v", resp)
		}
		leader = c.nodes[resp.Topics[0].Partitions[0].LeaderID-1]
		return nil
	}
	err = c.await(func() error { return asked.withClient(describe) })
	return leader, err
}

// sameReplicas compares the nodes' log files batch by batch, including those of the internal topics.
func (c *cluster) sameReplicas() error {
	view, err := c.nodes[0].metadata()
	if err != nil {
		return err
	}
	var partitions []string
	if c.zkConnect == "" {
		partitions = append(partitions, metadataLog)
	}
	for _, t := range view.Topics {
		for _, p := range t.Partitions {
			partitions = append(partitions, fmt.Sprint(*t.Topic, "-", p.Partition))
		}
	}
	for _, partition := range partitions {
		var replicas []history.Replica
		for _, n := range c.nodes {
			replica, err := n.readReplica(partition)
			if err != nil {
				return err
			}
			for i, other := range replicas {
				if at, differ := history.FirstDifference(other, replica, partition == metadataLog); differ {
					return fmt.Errorf("%s differs between nodes %d and %d at offset %d", partition, i+1, n.id, at)
				}
			}
			replicas = append(replicas, replica)
		}
	}
	return nil
}

// partitionFiles lists a partition's files with a suffix, oldest first. It is an error if there are none.
func (n *node) partitionFiles(partition, suffix string) ([]string, error) {
	pattern := filepath.Join(n.data(), partition, "0*"+suffix)
	files, err := filepath.Glob(pattern)
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("no file matches %s", pattern)
	}
	return files, err
}

func (n *node) readReplica(partition string) (history.Replica, error) {
	segments, err := filepath.Glob(filepath.Join(n.data(), partition, "*.log"))
	replica := history.Replica{}
	for _, segment := range segments {
		data, err := os.ReadFile(segment)
		for err == nil && len(bytes.TrimLeft(data, "\x00")) > 0 { // a segment may be preallocated
			var b batch.View
			if b, data, err = batch.Next(data); err == nil {
				replica[int64(b.BaseOffset())] = crc32.ChecksumIEEE(b)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", segment, err)
		}
	}
	if len(replica) == 0 && !strings.HasPrefix(partition, "__") {
		return nil, fmt.Errorf("node %d has no records of %s", n.id, partition)
	}
	return replica, err
}
