package main

import (
	"errors"
	"fmt"
	"io"
	"syscall"
)

// mixedCluster replaces Apache's nodes by Kalda and back, one at a time, on the same folders and under load.
type mixedCluster struct {
	workload
}

// kafka39 runs with a static quorum and without KIP-848 groups.
const kafka39 = "kafka-3.9"

// mixedSuite starts from the jars of an older Apache release, or from 4.4 if oldJars is empty.
func mixedSuite(name, what, oldJars string) suite {
	run := func(e *env, out io.Writer) error { return e.mixed(out, name, oldJars) }
	return suite{name: name, what: what, extra: true, own: run}
}

func (e *env) mixed(out io.Writer, name, oldJars string) error {
	ports, err := freePorts(1)
	if err := errors.Join(err, e.buildClients()); err != nil {
		return err
	}
	m := &mixedCluster{workload{cluster: e.newCluster(name, "apache", "127.0.0", ports[0])}}
	defer m.close()
	if err := m.format(oldJars); err != nil {
		return err
	}
	c := &checks{out: out}
	ok := c.check("three Apache nodes serve the workload", func() error { return m.start(oldJars != kafka39) })
	kinds := []string{"kalda", "kalda", "kalda", "apache", "apache", "apache"}
	if e.short {
		kinds = kinds[:clusterSize+1]
	}
	for step, kind := range kinds {
		n := m.nodes[step%clusterSize]
		ok = ok && c.check(fmt.Sprintf("node %d becomes %s and leads partitions", n.id, kind), func() error {
			return m.restart(n, kind, syscall.SIGTERM)
		})
		if m.nodes[0].kind == m.nodes[clusterSize-1].kind {
			continue
		}
		majority := m.nodes[1].kind
		ok = ok && c.check(majority+" leads the mixed quorum", func() error { return m.moveQuorumTo(majority) })
		ok = ok && (e.short || c.check("the active controller is killed and recovers", m.killActiveController))
	}
	if ok {
		m.verify(c)
	}
	return c.finish()
}

func (m *mixedCluster) format(oldJars string) error {
	quorum, flags := m.staticQuorum(), []string{}
	if oldJars != kafka39 {
		quorum = m.dynamicQuorum()
		flags = []string{"--initial-controllers", m.list(func(n *node) string {
			return fmt.Sprintf("%s:directory%012dA", n.voter(), n.id)
		})}
	}
	if oldJars != "" {
		if _, err := m.e.jars(oldJars); err != nil {
			return err
		}
	}
	return each(m.nodes, func(n *node) error {
		n.jars = oldJars
		return errors.Join(n.writeProperties(quorum+"broker.heartbeat.interval.ms=500\n"), n.format(clusterID, flags...))
	})
}

// restart stops a node and starts it as the given kind. The clients must make progress without it, and again
// once it leads its partitions.
func (m *mixedCluster) restart(n *node, kind string, signal syscall.Signal) error {
	if err := m.stopNode(n, signal); err != nil {
		return err
	}
	return m.startNode(n, kind)
}

func (m *mixedCluster) stopNode(n *node, signal syscall.Signal) error {
	if err := n.stop(signal); err != nil {
		return err
	}
	if err := errors.Join(m.awaitProgress(), m.awaitUnregistered(n)); err != nil {
		return fmt.Errorf("while node %d is down: %w", n.id, err)
	}
	return nil
}

func (m *mixedCluster) startNode(n *node, kind string) error {
	n.kind = kind
	if err := n.launch(); err != nil {
		return err
	}
	if err := m.await(func() error { return errors.Join(m.inSync(), m.preferredLeaders()) }); err != nil {
		return err
	}
	return m.awaitProgress()
}

// moveQuorumTo restarts the active controller until it is of the given kind.
func (m *mixedCluster) moveQuorumTo(kind string) error {
	for range 5 {
		leader, err := m.activeController(m.nodes[0])
		if err != nil || leader.kind == kind {
			return err
		}
		if err := m.restart(leader, leader.kind, syscall.SIGTERM); err != nil {
			return err
		}
	}
	return errors.New("the other kind keeps the leadership")
}

func (m *mixedCluster) killActiveController() error {
	leader, err := m.activeController(m.nodes[0])
	if err != nil {
		return err
	}
	return m.restart(leader, leader.kind, syscall.SIGKILL)
}
