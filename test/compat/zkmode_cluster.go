package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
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

// startZooKeeper starts an ensemble on free loopback ports, and puts the cluster in ZooKeeper mode under the
// chroot /kafka.
func (c *cluster) startZooKeeper(kind string, size int) error {
	ports, err := freePorts(2 * size)
	if err != nil {
		return err
	}
	var members strings.Builder
	members.WriteString("initLimit=30\nsyncLimit=10\n")
	if c.zkHost != "" { // The chaos suite also needs sessions of a few seconds.
		members.WriteString("tickTime=200\nclientPortAddress=" + c.zkHost + "\n")
	}
	for i := 0; size > 1 && i < size; i++ {
		fmt.Fprintf(&members, "server.%d=127.0.0.1:%d:%d\n", i+1, ports[2*i], ports[2*i+1])
	}
	var addresses []string
	for id := 1; id <= size; id++ {
		server, err := c.e.newZKNode(kind, filepath.Join(filepath.Base(c.dir), fmt.Sprint("zookeeper", id)))
		if err != nil {
			return err
		}
		if err := c.e.script(server.dir,
			"mkdir data; echo %d >data/myid; echo '%s' >>zoo.cfg", id, members.String()); err != nil {
			return err
		}
		if c.zkHost != "" {
			server.address = strings.Replace(server.address, "127.0.0.1", c.zkHost, 1)
		}
		c.zooKeepers, addresses = append(c.zooKeepers, server), append(addresses, server.address)
	}
	c.zkConnect = strings.Join(addresses, ",") + "/kafka"
	return each(c.zooKeepers, (*zkNode).up)
}

// writeZKModeProperties writes the properties of a broker in ZooKeeper mode. Those in extra win.
func (n *node) writeZKModeProperties(connect, extra string) error {
	text := fmt.Sprintf("broker.id=%d\nlog.dirs=%s\nlisteners=PLAINTEXT://%s\nkalda.http.listener=%s:%d\n"+
		"zookeeper.connect=%s\n", n.id, n.data(), n.address(), n.host, n.port+2, connect)
	return errors.Join(os.MkdirAll(n.dir, 0o755),
		os.WriteFile(n.properties(), []byte(text+zkModeProperties+extra), 0o644))
}

// withZooKeeper calls do with a new session under the cluster's chroot.
func (c *cluster) withZooKeeper(do func(context.Context, *zkclient.Session) error) error {
	servers, chroot := zkclient.ParseConnectString(c.zkConnect)
	session := zkclient.Open(zkclient.Config{Servers: servers, Chroot: chroot})
	defer session.Close()
	ctx, cancel := context.WithTimeout(c.e.ctx, 30*time.Second)
	defer cancel()
	if err := session.WaitConnected(ctx); err != nil {
		return err
	}
	return do(ctx, session)
}

// electedController waits until a broker holds /controller.
func (c *cluster) electedController() (elected *node, err error) {
	read := func(ctx context.Context, session *zkclient.Session) error {
		data, _, err := session.Get(ctx, znode.ControllerPath, false)
		if err != nil {
			return err
		}
		controller, err := znode.DecodeController(data)
		if err != nil || controller.BrokerID < 1 || controller.BrokerID > clusterSize {
			return fmt.Errorf("%s holds %s", znode.ControllerPath, data)
		}
		elected = c.nodes[controller.BrokerID-1]
		return nil
	}
	err = c.await(func() error { return c.withZooKeeper(read) })
	return elected, err
}

// forceElection deletes /controller, as operators do. If an election is under way, it waits for the winner.
func (c *cluster) forceElection() error {
	remove := func(ctx context.Context, session *zkclient.Session) error {
		return session.Delete(ctx, znode.ControllerPath, zkclient.AnyVersion)
	}
	return c.await(func() error { return c.withZooKeeper(remove) })
}

// electController makes a broker of the given kind the controller, by pausing the others for an election.
func (c *cluster) electController(kind string) error {
	others := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n.kind == kind })
	signal := func(s syscall.Signal) error {
		return each(others, func(n *node) error { return n.cmd.Process.Signal(s) })
	}
	elected, err := c.electedController()
	if err != nil || elected.kind == kind {
		return err
	}
	if err = errors.Join(signal(syscall.SIGSTOP), each(others, c.awaitPaused), c.forceElection()); err == nil {
		elected, err = c.electedController()
	}
	if err == nil && elected.kind != kind {
		err = fmt.Errorf("node %d was elected while it was paused", elected.id)
	}
	return errors.Join(err, signal(syscall.SIGCONT))
}

// awaitPaused waits until SIGSTOP has reached every thread. On a busy machine that outlasts an election.
func (c *cluster) awaitPaused(n *node) error {
	return c.await(func() error {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", n.cmd.Process.Pid))
		for _, thread := range threads {
			if stat, _ := os.ReadFile(thread); !bytes.Contains(stat, []byte(") T ")) {
				return fmt.Errorf("node %d has not paused", n.id)
			}
		}
		return err
	})
}

// awaitUnregistered waits until the session of a stopped broker has ended; Apache does not start before that.
// It does nothing in KRaft mode.
func (c *cluster) awaitUnregistered(n *node) error {
	if c.zkConnect == "" {
		return nil
	}
	gone := func(ctx context.Context, session *zkclient.Session) error {
		_, err := session.Exists(ctx, znode.BrokerPath(znode.NodeID(n.id)), false)
		if zkclient.CodeOf(err) == jute.NoNode {
			return nil
		}
		return errors.Join(fmt.Errorf("node %d is still registered", n.id), err)
	}
	return c.await(func() error { return c.withZooKeeper(gone) })
}
