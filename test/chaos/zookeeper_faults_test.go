//go:build processes

package chaos

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/kalda/kalda/test/launch"
)

// chaosZooKeeperMode makes a broker's session as short as that of a KRaft broker under chaosTimeouts.
const chaosZooKeeperMode = `zookeeper.session.timeout.ms=2000
controller.socket.timeout.ms=2000
`

// chaosBridge is where the clients and ZooKeeper run.
const chaosBridge = chaosSubnet + ".1"

func zooKeeperFaults() []chaosFault {
	return []chaosFault{
		{"zk-kill", func(c *chaos, n *launch.Kafka) error { return c.killZooKeepers(c.ZooKeepers[n.ID-1]) }},
		{"zk-kill-leader", onZooKeeperLeader(func(c *chaos, z *launch.ZooKeeper) error { return c.killZooKeepers(z) })},
		{"zk-pause-leader", onZooKeeperLeader((*chaos).pauseZooKeeper)},
		{"zk-kill-all", func(c *chaos, _ *launch.Kafka) error { return c.killZooKeepers(c.ZooKeepers...) }},
		{"zk-outage", (*chaos).zooKeeperOutage},
		{"zk-down-kill", (*chaos).killDuringOutage},
		{"session-expiry", (*chaos).expireSession},
		{"controller-expiry", onController((*chaos).expireSession)},
		{"pause-controller", onController((*chaos).pauseUntilExpired)},
		{"force-election", onController(func(c *chaos, _ *launch.Kafka) error { return c.ForceElection() })},
	}
}

func onController(inject func(*chaos, *launch.Kafka) error) func(*chaos, *launch.Kafka) error {
	return func(c *chaos, _ *launch.Kafka) error {
		elected, err := c.ElectedController()
		if err != nil {
			return err
		}
		return inject(c, elected)
	}
}

func onZooKeeperLeader(inject func(*chaos, *launch.ZooKeeper) error) func(*chaos, *launch.Kafka) error {
	return func(c *chaos, _ *launch.Kafka) error {
		var leader *launch.ZooKeeper
		if err := c.Await(func() error {
			for _, leader = range c.ZooKeepers {
				if text, _ := leader.Word("srvr"); strings.Contains(text, "Mode: leader") {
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

func (c *chaos) killZooKeepers(servers ...*launch.ZooKeeper) error {
	return errors.Join(launch.Each(servers, (*launch.ZooKeeper).Kill), c.wait(), launch.Each(servers, (*launch.ZooKeeper).Start))
}

func (c *chaos) pauseZooKeeper(z *launch.ZooKeeper) error {
	return errors.Join(z.Signal(syscall.SIGSTOP), c.wait(), z.Signal(syscall.SIGCONT))
}

// zooKeeperOutage requires every client to make progress while no ZooKeeper server runs.
func (c *chaos) zooKeeperOutage(*launch.Kafka) error {
	return errors.Join(c.AwaitProgress(), c.Await(c.allSeePreferredLeaders),
		launch.Each(c.ZooKeepers, (*launch.ZooKeeper).Kill), c.wait(),
		c.AwaitProgress(), launch.Each(c.ZooKeepers, (*launch.ZooKeeper).Start))
}

// allSeePreferredLeaders checks that the controller has no election left to do, which an outage could interrupt.
func (c *chaos) allSeePreferredLeaders() error {
	return launch.Each(c.Nodes, func(n *launch.Kafka) error {
		view, err := n.Metadata()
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
func (c *chaos) killDuringOutage(n *launch.Kafka) error {
	return errors.Join(launch.Each(c.ZooKeepers, (*launch.ZooKeeper).Kill), c.kill(n), launch.Each(c.ZooKeepers, (*launch.ZooKeeper).Start))
}

// expireSession cuts a broker off from ZooKeeper alone. It still takes itself for the leader, or controller.
func (c *chaos) expireSession(n *launch.Kafka) error {
	return errors.Join(dropPackets(n, fmt.Sprintf("ip saddr %s tcp dport != %d", chaosBridge, chaosPort)),
		c.AwaitUnregistered(n), c.wait(), c.heal())
}

// pauseUntilExpired wakes a controller after its successor has taken over.
func (c *chaos) pauseUntilExpired(n *launch.Kafka) error {
	return errors.Join(n.Signal(syscall.SIGSTOP), c.AwaitUnregistered(n), c.wait(),
		n.Signal(syscall.SIGCONT))
}

// prepareZooKeeperStray gives a stray broker the directory of another cluster, or else an empty one.
func prepareZooKeeperStray(n *launch.Kafka) error {
	if n.ClusterID == launch.ClusterID {
		return nil
	}
	return errors.Join(os.MkdirAll(n.Data, 0o755), os.WriteFile(filepath.Join(n.Data, "meta.properties"),
		fmt.Appendf(nil, "version=0\nbroker.id=%d\ncluster.id=%s\n", n.ID, n.ClusterID), 0o644))
}
