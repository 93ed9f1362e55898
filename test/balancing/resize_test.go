//go:build processes

package balancing

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

const (
	topic      = "resized"
	partitions = 30
	factor     = 3
	// leastMoves is the share of two among five brokers, which must move in each direction.
	leastMoves = partitions * factor * 2 / 5
)

// site has three combined nodes, followed by the two brokers that join and leave.
type site struct {
	*suite.Env
	nodes []*launch.Kafka
}

func TestResize(t *testing.T) {
	for _, kind := range []string{launch.Kalda, launch.Apache} {
		t.Run(kind, func(t *testing.T) { resize(suite.New(t), kind) })
	}
}

func resize(e *suite.Env, kind string) {
	c := &site{Env: e}
	suite.Must(e.T, c.start(kind))
	load := cluster.NewLedger(e.T, c.nodes[0], topic, 1000)
	suite.Must(e.T, load.Fill(1000)) // 1 MB in each partition
	load.Start(200 * time.Millisecond)
	added := c.nodes[3:]
	_ = e.Check("three brokers grow to five, while a source is killed", func() error {
		err := errors.Join(launch.Each(added, (*launch.Kafka).Start), c.awaitBrokers(5))
		return errors.Join(err, c.move(c.nodes[1], 5, "balance", "--execute"))
	}) && e.Check("they shrink to three, while a destination is killed", func() error {
		return c.move(c.nodes[2], 3, "decommission", "--no-unregister", "4", "5")
	}) && e.Check("the empty brokers are stopped and unregistered", func() error {
		err := launch.Each(added, func(n *launch.Kafka) error { return n.Stop(syscall.SIGTERM) })
		return errors.Join(err, c.runTool("decommission", "4", "5"), c.awaitBrokers(3))
	}) && e.Check("every record is read once, in order", load.Verify)
}

func (c *site) start(kind string) error {
	for id := 1; id <= 5; id++ {
		c.nodes = append(c.nodes, c.NewKafka(fmt.Sprint("node", id), kind, id))
	}
	voters := c.nodes[:3]
	err := launch.Each(c.nodes, func(n *launch.Kafka) error {
		settings := launch.StaticQuorum(voters...) + "min.insync.replicas=2\nbroker.heartbeat.interval.ms=500\n"
		if !slices.Contains(voters, n) {
			listener := "PLAINTEXT://" + n.Address()
			settings += "process.roles=broker\nlisteners=" + listener + "\nadvertised.listeners=" + listener + "\n"
		}
		return errors.Join(n.ConfigureKRaft(settings), n.Format())
	})
	if err != nil {
		return err
	}
	if err := errors.Join(launch.Each(voters, (*launch.Kafka).Start), c.awaitBrokers(3)); err != nil {
		return err
	}
	return c.nodes[0].WithClient(func(ctx context.Context, client *kgo.Client) error {
		_, err := kadm.NewClient(client).CreateTopic(ctx, partitions, factor, nil, topic)
		return err
	})
}

func (c *site) awaitBrokers(want int) error {
	return c.nodes[0].Await(func() error {
		m, err := c.nodes[0].Metadata()
		if err == nil && len(m.Brokers) != want {
			err = fmt.Errorf("%d brokers are listed instead of %d", len(m.Brokers), want)
		}
		return err
	})
}

func (c *site) runTool(name string, args ...string) error {
	return c.Run("", nil, append([]string{
		c.Kalda, name, "--bootstrap-server", c.nodes[0].Address(), "--throttle", "2000000", "--max-disk-percent", "100",
	}, args...)...)
}

// move runs a tool, and kills and restarts the victim once a move has begun. It checks how many replicas were
// copied, including those of cancelled moves, and that they end evenly on that many brokers.
func (c *site) move(victim *launch.Kafka, brokers int, tool string, args ...string) error {
	seen, err := c.placement()
	if err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() { done <- c.runTool(tool, args...) }()
	for killed := false; len(done) == 0; time.Sleep(100 * time.Millisecond) {
		current, _ := c.placement() // A failed poll is repeated.
		if maps.Copy(seen, current); !killed && len(seen) > partitions*factor {
			killed, err = true, errors.Join(victim.Kill(), victim.Launch())
		}
	}
	if err = errors.Join(err, <-done); err != nil {
		return err
	}
	moved := len(seen) - partitions*factor
	if moved < leastMoves || moved*10 > leastMoves*12 {
		return fmt.Errorf("%d replicas were copied, and %d had to be", moved, leastMoves)
	}
	fmt.Fprintf(c.Out, "%d replicas were copied, and %d had to be\n", moved, leastMoves)
	return c.nodes[0].Await(func() error { return c.checkEven(brokers) })
}

type replica struct{ partition, broker int32 }

// placement returns all replicas, and whether each one leads.
func (c *site) placement() (map[replica]bool, error) {
	m, err := c.nodes[0].Metadata()
	if err != nil {
		return nil, err
	}
	leads := map[replica]bool{}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				leads[replica{p.Partition, id}] = id == p.Leader
			}
		}
	}
	return leads, nil
}

func (c *site) checkEven(brokers int) error {
	all, err := c.placement()
	replicas, leaders := map[int32]int{}, map[int32]int{}
	for r, leads := range all {
		if replicas[r.broker]++; leads {
			leaders[r.broker]++
		}
	}
	for id := int32(1); err == nil && int(id) <= brokers; id++ {
		if replicas[id] != partitions*factor/brokers || leaders[id] != partitions/brokers {
			err = fmt.Errorf("the brokers have the replicas %v and the leaders %v", replicas, leaders)
		}
	}
	return err
}
