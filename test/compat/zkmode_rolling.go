package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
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
			return m.replaceBroker(m.nodes[step.id-1], step.kind)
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

// replaceBroker is restart with a race forced: a broker's last fetch can reach a leader after the broker has
// left the ISR. Kafka 2.8 then proposes it again, and must keep serving when Kalda's controller rejects that.
func (m *mixedCluster) replaceBroker(n *node, kind string) error {
	if err := m.stopNode(n, syscall.SIGTERM); err != nil {
		return err
	}
	controller, err := m.electedController()
	if err != nil {
		return err
	}
	for _, leader := range m.others(n) {
		if controller.kind != "kalda" || leader.kind != "apache" {
			continue
		}
		if err := m.await(func() error { return leader.fetchAs(n) }); err != nil {
			return err
		}
		if err := m.awaitProgress(); err != nil {
			return fmt.Errorf("after a late fetch of node %d: %w", n.id, err)
		}
	}
	return m.startNode(n, kind)
}

// fetchAs sends the node one fetch of a follower that has caught up on every partition.
func (n *node) fetchAs(follower *node) error {
	return n.withClient(func(ctx context.Context, client *kgo.Client) error {
		admin, leader := kadm.NewClient(client), client.SeedBrokers()[0]
		topics := append([]string{"__consumer_offsets", "__transaction_state"}, workloadTopics...)
		view, viewErr := admin.Metadata(ctx, topics...)
		ends, err := admin.ListEndOffsets(ctx, topics...)
		if err := errors.Join(viewErr, err, ends.Error()); err != nil {
			return err
		}
		req := kmsg.NewPtrFetchRequest()
		req.ReplicaID, req.ReplicaState.ID = int32(follower.id), int32(follower.id)
		for name, partitions := range ends {
			topic := kmsg.FetchRequestTopic{Topic: name, TopicID: view.Topics[name].ID}
			for _, end := range partitions {
				p := kmsg.NewFetchRequestTopicPartition()
				p.Partition, p.FetchOffset = end.Partition, end.Offset
				topic.Partitions = append(topic.Partitions, p)
			}
			req.Topics = append(req.Topics, topic)
		}
		_, err = req.RequestWith(ctx, leader)
		return err
	})
}
