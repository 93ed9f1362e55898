package main

import (
	"errors"
	"fmt"
	"io"
	"syscall"
)

// newZKModeCluster starts a ZooKeeper server and describes three brokers at the given inter-broker version,
// which also selects Apache's release.
func (e *env) newZKModeCluster(name, kind, version, properties string) (*mixedCluster, error) {
	ports, err := freePorts(1)
	_, fetchErr := e.jars("kafka-" + version)
	if err := errors.Join(err, fetchErr, e.buildClients()); err != nil {
		return nil, err
	}
	m := &mixedCluster{workload{cluster: e.newCluster(name, kind, "127.0.0", ports[0])}}
	err = errors.Join(m.startZooKeeper("kalda", 1), each(m.nodes, func(n *node) error {
		n.jars = "kafka-" + version
		return n.writeZKModeProperties(m.zkConnect, "inter.broker.protocol.version="+version+"\n"+properties)
	}))
	if err != nil {
		m.close()
		return nil, err
	}
	return m, nil
}

func (e *env) zkMode28(out io.Writer) error { return e.zkModeRolling(out, "zkmode-28", "2.8") }
func (e *env) zkMode39(out io.Writer) error { return e.zkModeRolling(out, "zkmode-39", "3.9") }

// zkModeRolling replaces Apache's brokers by Kalda and back, under load. The controllers are chosen so that
// each kind sees a broker of the other kind leave and join.
func (e *env) zkModeRolling(out io.Writer, name, version string) error {
	m, err := e.newZKModeCluster(name, "apache", version, "")
	if err != nil {
		return err
	}
	defer m.close()
	steps := []struct {
		id               int
		kind, controller string
	}{
		{1, "kalda", "kalda"},
		{2, "kalda", "apache"},
		{3, "kalda", "kalda"},
		{1, "apache", "apache"},
		{2, "apache", "kalda"},
		{3, "apache", "apache"},
	}
	if e.short {
		steps = append(steps[:2], steps[3])
	}
	c := &checks{out: out}
	ok := c.check("three Apache brokers serve the workload", func() error { return m.start(false) })
	for _, step := range steps {
		ok = ok && c.check(fmt.Sprintf("broker %d becomes %s and leads partitions", step.id, step.kind), func() error {
			return m.restart(m.nodes[step.id-1], step.kind, syscall.SIGTERM)
		})
		elect := func() error { return errors.Join(m.electController(step.controller), m.awaitProgress()) }
		ok = ok && c.check(step.controller+" is the controller", elect)
		if step.id == 2 && !e.short { // its successor is of the other kind
			ok = ok && c.check("the controller is killed and recovers", m.killActiveController)
			ok = ok && c.check(step.controller+" is the controller again", elect)
		}
	}
	if ok {
		m.verify(c)
	}
	return c.finish()
}
