//go:build processes

package migration

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// newZKModeCluster starts a ZooKeeper server and describes three brokers at the given inter-broker version,
// which also selects Apache's release.
func newZKModeCluster(e *suite.Env, kind, version, properties string) *cluster.Workload {
	m := cluster.NewWorkload(cluster.New(e, kind))
	suite.Must(e.T, m.StartZooKeeper("kalda", 1), launch.Each(m.Nodes, func(n *launch.Kafka) error {
		n.Release = "kafka-" + version
		return cluster.ConfigureZKMode(n, m.ZKConnect, "inter.broker.protocol.version="+version+"\n"+properties)
	}))
	return m
}

// TestMixedZKMode replaces Apache's brokers by Kalda and back, under load. The controllers are chosen so that
// each kind sees a broker of the other kind leave and join.
func TestMixedZKMode(t *testing.T) {
	for _, version := range []string{"2.8", "3.9"} {
		t.Run(version, func(t *testing.T) { suite.Must(t, replaceBrokers(suite.New(t), version)) })
	}
}

func replaceBrokers(e *suite.Env, version string) error {
	m := newZKModeCluster(e, "apache", version, "")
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
	if testing.Short() {
		steps = append(steps[:2], steps[3])
	}
	ok := e.Check("three Apache brokers serve the workload", func() error { return m.Start(false) })
	for _, step := range steps {
		ok = ok && e.Check(fmt.Sprintf("broker %d becomes %s and leads partitions", step.id, step.kind), func() error {
			return replaceBroker(m, m.Nodes[step.id-1], step.kind)
		})
		elect := func() error { return errors.Join(m.ElectController(step.controller), m.AwaitProgress()) }
		ok = ok && e.Check(step.controller+" is the controller", elect)
		if step.id == 2 && !testing.Short() { // its successor is of the other kind
			ok = ok && e.Check("the controller is killed and recovers", m.KillActiveController)
			ok = ok && e.Check(step.controller+" is the controller again", elect)
		}
	}
	if ok {
		m.Verify()
	}
	return nil
}

// replaceBroker is Restart with a race forced: a broker's last fetch can reach a leader after the broker has
// left the ISR. Kafka 2.8 then proposes it again, and must keep serving when Kalda's controller rejects that.
func replaceBroker(m *cluster.Workload, n *launch.Kafka, kind string) error {
	if err := m.StopNode(n, syscall.SIGTERM); err != nil {
		return err
	}
	controller, err := m.ElectedController()
	if err != nil {
		return err
	}
	for _, leader := range m.Others(n) {
		if controller.Kind != "kalda" || leader.Kind != "apache" {
			continue
		}
		if err := m.Await(func() error { return fetchAs(leader, n) }); err != nil {
			return err
		}
		if err := m.AwaitProgress(); err != nil {
			return fmt.Errorf("after a late fetch of node %d: %w", n.ID, err)
		}
	}
	return m.StartNode(n, kind)
}

// fetchAs sends the node one fetch of a follower that has caught up on every partition.
func fetchAs(n *launch.Kafka, follower *launch.Kafka) error {
	return n.WithClient(func(ctx context.Context, client *kgo.Client) error {
		admin, leader := kadm.NewClient(client), client.SeedBrokers()[0]
		topics := append([]string{"__consumer_offsets", "__transaction_state"}, cluster.Topics...)
		view, viewErr := admin.Metadata(ctx, topics...)
		ends, err := admin.ListEndOffsets(ctx, topics...)
		if err := errors.Join(viewErr, err, ends.Error()); err != nil {
			return err
		}
		req := kmsg.NewPtrFetchRequest()
		req.ReplicaID, req.ReplicaState.ID = int32(follower.ID), int32(follower.ID)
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
