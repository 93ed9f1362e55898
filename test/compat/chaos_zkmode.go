package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// chaosZooKeeperMode makes a broker's session as short as that of a KRaft broker under chaosTimeouts.
const chaosZooKeeperMode = `zookeeper.session.timeout.ms=2000
controller.socket.timeout.ms=2000
`

// chaosBridge is where the clients and ZooKeeper run.
const chaosBridge = chaosSubnet + ".1"

func zooKeeperFaults() []chaosFault {
	return []chaosFault{
		{"zk-kill", func(c *chaos, n *node) error { return c.killZooKeepers(c.zooKeepers[n.id-1]) }},
		{"zk-kill-leader", onZooKeeperLeader(func(c *chaos, z *zkNode) error { return c.killZooKeepers(z) })},
		{"zk-pause-leader", onZooKeeperLeader((*chaos).pauseZooKeeper)},
		{"zk-kill-all", func(c *chaos, _ *node) error { return c.killZooKeepers(c.zooKeepers...) }},
		{"zk-outage", (*chaos).zooKeeperOutage},
		{"zk-down-kill", (*chaos).killDuringOutage},
		{"session-expiry", (*chaos).expireSession},
		{"controller-expiry", onController((*chaos).expireSession)},
		{"pause-controller", onController((*chaos).pauseUntilExpired)},
		{"force-election", onController(func(c *chaos, _ *node) error { return c.forceElection() })},
	}
}

func onController(inject func(*chaos, *node) error) func(*chaos, *node) error {
	return func(c *chaos, _ *node) error {
		elected, err := c.electedController()
		if err != nil {
			return err
		}
		return inject(c, elected)
	}
}

func onZooKeeperLeader(inject func(*chaos, *zkNode) error) func(*chaos, *node) error {
	return func(c *chaos, _ *node) error {
		var leader *zkNode
		if err := c.await(func() error {
			for _, leader = range c.zooKeepers {
				if text, _ := leader.word("srvr"); strings.Contains(text, "Mode: leader") {
					return nil
				}
			}
			return errors.New("the ensemble has no leader")
		}); err != nil {
			return err
		}
		return inject(c, leader)
	}
}

func killZooKeeper(z *zkNode) error { return z.stop(syscall.SIGKILL) }

func (c *chaos) killZooKeepers(servers ...*zkNode) error {
	return errors.Join(each(servers, killZooKeeper), c.wait(), each(servers, (*zkNode).up))
}

func (c *chaos) pauseZooKeeper(z *zkNode) error {
	return errors.Join(z.cmd.Process.Signal(syscall.SIGSTOP), c.wait(), z.cmd.Process.Signal(syscall.SIGCONT))
}

// zooKeeperOutage requires every client to make progress while no ZooKeeper server runs.
func (c *chaos) zooKeeperOutage(*node) error {
	return errors.Join(c.awaitProgress(), c.await(c.preferredLeaders),
		each(c.zooKeepers, killZooKeeper), c.wait(),
		c.awaitProgress(), each(c.zooKeepers, (*zkNode).up))
}

// preferredLeaders checks that the controller has no election left to do, which an outage could interrupt.
func (c *chaos) preferredLeaders() error {
	return each(c.nodes, func(n *node) error {
		view, err := n.metadata()
		if err != nil {
			return err
		}
		for _, t := range view.Topics {
			for _, p := range t.Partitions {
				if p.Leader != p.Replicas[0] {
					return fmt.Errorf("%s-%d is not led by its preferred replica", *t.Topic, p.Partition)
				}
			}
		}
		return nil
	})
}

// killDuringOutage restarts a broker while no controller can notice.
func (c *chaos) killDuringOutage(n *node) error {
	return errors.Join(each(c.zooKeepers, killZooKeeper), c.kill(n), each(c.zooKeepers, (*zkNode).up))
}

// expireSession cuts a broker off from ZooKeeper alone. It still takes itself for the leader, or controller.
func (c *chaos) expireSession(n *node) error {
	return errors.Join(n.drop(fmt.Sprintf("ip saddr %s tcp dport != %d", chaosBridge, chaosPort)),
		c.awaitUnregistered(n), c.wait(), c.heal())
}

// pauseUntilExpired wakes a controller after its successor has taken over.
func (c *chaos) pauseUntilExpired(n *node) error {
	return errors.Join(n.cmd.Process.Signal(syscall.SIGSTOP), c.awaitUnregistered(n), c.wait(),
		n.cmd.Process.Signal(syscall.SIGCONT))
}

// prepareZooKeeperStray gives a stray broker the directory of another cluster, or else an empty one.
func (c *chaos) prepareZooKeeperStray(n *node, cluster string) error {
	if err := c.configure(n); err != nil || cluster == clusterID {
		return err
	}
	return errors.Join(os.MkdirAll(n.data(), 0o755), os.WriteFile(filepath.Join(n.data(), "meta.properties"),
		fmt.Appendf(nil, "version=0\nbroker.id=%d\ncluster.id=%s\n", n.id, cluster), 0o644))
}
