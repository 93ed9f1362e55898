package clustertest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
	"github.com/kalda/kalda/internal/zookeeper/ensemble"
)

// Chroot is where a cluster in ZooKeeper mode keeps its znodes.
const Chroot = "/kafka"

// zooKeeperModeProperties is baseProperties for ZooKeeper mode.
const zooKeeperModeProperties = `broker.id=%d
listeners=PLAINTEXT://%s
zookeeper.connect=%s
log.dirs=/data
offsets.topic.num.partitions=3
transaction.state.log.num.partitions=3
group.initial.rebalance.delay.ms=0
`

// ZooKeeper is one server of the ensemble. A test may replace its Disk while it is down.
type ZooKeeper struct {
	Host string // zk1, zk2, ...
	Disk *vfs.Mem
	// SyncDelay is how long each sync takes, from the next start on.
	SyncDelay time.Duration

	cluster    *Cluster
	configPath string
	stop       func() error // nil while the server is down
}

func (c *Cluster) startZooKeepers() {
	var members strings.Builder
	for id := 1; c.config.ZooKeepers > 1 && id <= c.config.ZooKeepers; id++ {
		fmt.Fprintf(&members, "server.%d=zk%[1]d:2888:3888\n", id)
	}
	for id := 1; id <= c.config.ZooKeepers; id++ {
		dir := c.t.TempDir()
		z := &ZooKeeper{
			Host: fmt.Sprint("zk", id), Disk: vfs.NewMem(), cluster: c, configPath: filepath.Join(dir, "zoo.cfg"),
		}
		text := "clientPort=2181\ntickTime=1000\ninitLimit=10\nsyncLimit=5\nadmin.enableServer=false\n" +
			"preAllocSize=64\ndataDir=" + filepath.ToSlash(dir) + "\n" + members.String() +
			strings.Join(c.config.ZooKeeperProperties, "\n")
		c.must(os.WriteFile(z.configPath, []byte(text), 0o600))
		c.must(os.WriteFile(filepath.Join(dir, "myid"), fmt.Append(nil, id), 0o600))
		c.ZooKeepers = append(c.ZooKeepers, z)
		z.Start()
	}
}

// Start starts a server that is down.
func (z *ZooKeeper) Start() {
	c := z.cluster
	c.t.Helper()
	c.Logf("%s: start", z.Host)
	cfg, _, err := zoocfg.Load(z.configPath, c.config.JVMFlags)
	c.must(err)
	disk := vfstest.NewFaults(z.Disk)
	if z.SyncDelay > 0 {
		disk.DelaySyncs("", z.SyncDelay)
	}
	server, err := ensemble.Start(c.t.Context(), ensemble.Options{
		Config: cfg, Log: slog.New(slog.DiscardHandler), FS: disk, Network: c.Net.Host(z.Host),
	})
	c.must(err)
	z.stop = server.Stop
}

// Stop stops the server, if it is running. Its sessions survive.
func (z *ZooKeeper) Stop() {
	if z.stop != nil {
		z.cluster.Logf("%s: stop", z.Host)
		z.cluster.Net.Host(z.Host).Kill()
		z.cluster.must(z.stop())
		z.stop = nil
	}
}

// ZooKeeperConnect returns the brokers' zookeeper.connect.
func (c *Cluster) ZooKeeperConnect() string {
	var servers []string
	for _, z := range c.ZooKeepers {
		servers = append(servers, z.Host+":2181")
	}
	return strings.Join(servers, ",") + Chroot
}

// ZooKeeperSession returns a new session inside the chroot. It is closed when the test ends.
func (c *Cluster) ZooKeeperSession() *zkclient.Session {
	c.t.Helper()
	servers, chroot := zkclient.ParseConnectString(c.ZooKeeperConnect())
	s := zkclient.Open(zkclient.Config{Servers: servers, Chroot: chroot, Network: c.Net.Host(ClientHost)})
	c.t.Cleanup(s.Abandon)
	c.Eventually(s.WaitConnected)
	return s
}

// ZKController waits until /controller names a running node, and returns it.
func (c *Cluster) ZKController() (n *Node) {
	c.t.Helper()
	s := c.ZooKeeperSession()
	defer s.Close()
	c.Eventually(func(ctx context.Context) error {
		data, _, err := s.Get(ctx, znode.ControllerPath, false)
		if err != nil {
			return err
		}
		holder, err := znode.DecodeController(data)
		c.must(err)
		n = c.Node(int32(holder.BrokerID))
		if !n.Running() {
			return fmt.Errorf("the controller, %s, is down", n.Host)
		}
		return nil
	})
	return n
}

// ExpireSession cuts the node off from ZooKeeper until Net.Heal, and waits until its registration is gone.
func (c *Cluster) ExpireSession(n *Node) {
	c.t.Helper()
	c.Logf("%s: cut off from ZooKeeper", n.Host)
	for _, z := range c.ZooKeepers {
		c.Net.Partition(n.Host, z.Host)
	}
	c.AwaitNoZnode(znode.BrokerPath(znode.NodeID(n.ID)))
}

// AwaitNoZnode waits until a znode does not exist.
func (c *Cluster) AwaitNoZnode(path string) {
	c.t.Helper()
	s := c.ZooKeeperSession()
	defer s.Close()
	c.Eventually(func(ctx context.Context) error {
		_, err := s.Exists(ctx, path, false)
		if zkclient.CodeOf(err) == jute.NoNode {
			return nil
		}
		return errors.Join(fmt.Errorf("%s still exists", path), err)
	})
}

// describeByMetadata is describe for ZooKeeper mode, which does not have DescribeTopicPartitions.
func (n *Node) describeByMetadata(
	ctx context.Context, topic string,
) (*kmsg.DescribeTopicPartitionsResponseTopic, error) {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	resp, err := req.RequestWith(ctx, n)
	if err != nil {
		return nil, err
	}
	t := &kmsg.DescribeTopicPartitionsResponseTopic{Topic: &topic, TopicID: resp.Topics[0].TopicID}
	for _, p := range resp.Topics[0].Partitions {
		t.Partitions = append(t.Partitions, Partition{
			Partition: p.Partition, LeaderID: p.Leader, LeaderEpoch: p.LeaderEpoch,
			Replicas: p.Replicas, ISR: p.ISR, OfflineReplicas: p.OfflineReplicas,
		})
	}
	return t, kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}
