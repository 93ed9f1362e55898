package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// zkModeProperties are valid for Apache 2.8.2, Apache 3.9.2 and Kalda.
const zkModeProperties = `auto.create.topics.enable=false
min.insync.replicas=2
offsets.topic.num.partitions=3
transaction.state.log.num.partitions=3
transaction.abort.timed.out.transaction.cleanup.interval.ms=1000
group.initial.rebalance.delay.ms=0
leader.imbalance.check.interval.seconds=2
leader.imbalance.per.broker.percentage=0
log.cleaner.dedupe.buffer.size=4000000
zookeeper.session.timeout.ms=10000
zookeeper.connection.timeout.ms=60000
`

// StartZooKeeper starts an ensemble on free loopback ports, and puts the cluster in ZooKeeper mode under the
// chroot /kafka.
func (c *Cluster) StartZooKeeper(kind string, size int) error {
	settings := []string{suite.ZooKeeperSettings, "initLimit=30", "syncLimit=10"}
	if c.ZKHost != "" { // The chaos suite also needs sessions of a few seconds.
		settings = append(settings, "tickTime=200")
	}
	for id := 1; id <= size; id++ {
		z := c.Env.NewZooKeeper(fmt.Sprint("zookeeper", id), kind, id)
		z.Host, c.ZooKeepers = cmp.Or(c.ZKHost, z.Host), append(c.ZooKeepers, z)
		if size > 1 { // As in most tutorials, the member lines have no client address.
			settings = append(settings, fmt.Sprintf("server.%d=127.0.0.1:%d:%d", id, z.QuorumPort, z.ElectionPort))
		}
	}
	for _, z := range c.ZooKeepers {
		own := []string{"dataLogDir=" + z.Dir + "/log", "clientPortAddress=" + z.Host, fmt.Sprint("clientPort=", z.ClientPort)}
		if err := z.Configure(append(own, settings...)...); err != nil {
			return err
		}
	}
	c.ZKConnect = launch.List(c.ZooKeepers, (*launch.ZooKeeper).Address) + "/kafka"
	return launch.Each(c.ZooKeepers, (*launch.ZooKeeper).Start)
}

// ConfigureZKMode configures a broker in ZooKeeper mode with an HTTP listener. The settings may override anything.
func ConfigureZKMode(n *launch.Kafka, connect, settings string) error {
	return n.ConfigureZKMode(connect, "kalda.http.listener="+n.HTTPAddress()+"\n"+zkModeProperties+settings)
}

// WithZooKeeper calls do with a new session under the cluster's chroot.
func (c *Cluster) WithZooKeeper(do func(context.Context, *zkclient.Session) error) error {
	servers, chroot := zkclient.ParseConnectString(c.ZKConnect)
	session := zkclient.Open(zkclient.Config{Servers: servers, Chroot: chroot})
	defer session.Close()
	ctx, cancel := context.WithTimeout(c.Env.Ctx, 30*time.Second)
	defer cancel()
	if err := session.WaitConnected(ctx); err != nil {
		return err
	}
	return do(ctx, session)
}

// ElectedController waits until a broker holds /controller.
func (c *Cluster) ElectedController() (elected *launch.Kafka, err error) {
	read := func(ctx context.Context, session *zkclient.Session) error {
		data, _, err := session.Get(ctx, znode.ControllerPath, false)
		if err != nil {
			return err
		}
		controller, err := znode.DecodeController(data)
		if err != nil || controller.BrokerID < 1 || controller.BrokerID > Size {
			return fmt.Errorf("%s holds %s", znode.ControllerPath, data)
		}
		elected = c.Nodes[controller.BrokerID-1]
		return nil
	}
	err = c.Await(func() error { return c.WithZooKeeper(read) })
	return elected, err
}

// ForceElection deletes /controller, as operators do. If an election is under way, it waits for the winner.
func (c *Cluster) ForceElection() error {
	remove := func(ctx context.Context, session *zkclient.Session) error {
		return session.Delete(ctx, znode.ControllerPath, zkclient.AnyVersion)
	}
	return c.Await(func() error { return c.WithZooKeeper(remove) })
}

// ElectController makes a broker of the given kind the controller, by pausing the others for an election.
func (c *Cluster) ElectController(kind string) error {
	others := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *launch.Kafka) bool { return n.Kind == kind })
	signal := func(s syscall.Signal) error {
		return launch.Each(others, func(n *launch.Kafka) error { return n.Signal(s) })
	}
	elected, err := c.ElectedController()
	if err != nil || elected.Kind == kind {
		return err
	}
	if err = errors.Join(signal(syscall.SIGSTOP), launch.Each(others, c.awaitPaused), c.ForceElection()); err == nil {
		elected, err = c.ElectedController()
	}
	if err == nil && elected.Kind != kind {
		err = fmt.Errorf("node %d was elected while it was paused", elected.ID)
	}
	return errors.Join(err, signal(syscall.SIGCONT))
}

// awaitPaused waits until SIGSTOP has reached every thread. On a busy machine that outlasts an election.
func (c *Cluster) awaitPaused(n *launch.Kafka) error {
	return c.Await(func() error {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", n.Pid()))
		for _, thread := range threads {
			if stat, _ := os.ReadFile(thread); !bytes.Contains(stat, []byte(") T ")) {
				return fmt.Errorf("node %d has not paused", n.ID)
			}
		}
		return err
	})
}

// AwaitUnregistered waits until the session of a stopped broker has ended; Apache does not start before that.
// It does nothing in KRaft mode.
func (c *Cluster) AwaitUnregistered(n *launch.Kafka) error {
	if c.ZKConnect == "" {
		return nil
	}
	gone := func(ctx context.Context, session *zkclient.Session) error {
		_, err := session.Exists(ctx, znode.BrokerPath(znode.NodeID(n.ID)), false)
		if zkclient.CodeOf(err) == jute.NoNode {
			return nil
		}
		return errors.Join(fmt.Errorf("node %d is still registered", n.ID), err)
	}
	return c.Await(func() error { return c.WithZooKeeper(gone) })
}
