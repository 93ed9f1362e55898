//go:build processes

package backup

import (
	"context"
	"errors"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// settings make the nodes delete and compact segments all the time.
const settings = `log.index.size.max.bytes=65536
log.initial.task.delay.ms=0
log.retention.check.interval.ms=300
log.segment.delete.delay.ms=1000
log.cleaner.backoff.ms=1000
log.cleaner.min.cleanable.ratio=0.01
`

// site is a cluster, and the way in which it is backed up.
type site struct {
	*cluster.Cluster
	method method
	load   *load
}

func TestRestore(t *testing.T) {
	for _, m := range methods {
		t.Run(m.name, func(t *testing.T) {
			s := &site{Cluster: cluster.New(suite.New(t), *suite.Node), method: m}
			s.start(t)
			s.load = startLoad(t, s.Nodes)
			suite.Must(t, s.awaitTurnover(s.Nodes[0]))
			beforeBackup := s.load.completed()
			for _, n := range s.Nodes {
				suite.Must(t, m.backUp(s, n))
			}
			suite.Must(t, s.awaitTurnover(s.Nodes[0]))
			s.load.stop()

			t.Log("restoring one node, which must lose none of", s.load.completed(), "transactions")
			s.restore(t, s.Nodes[:1])
			suite.Must(t, s.verify(s.load.completed()))

			t.Log("restoring all nodes, which must have the first", beforeBackup)
			s.restore(t, s.Nodes)
			suite.Must(t, s.verify(beforeBackup))
			suite.Must(t, s.Await(func() error { return s.Nodes[0].WithClient(writeToEachTopic) }))
		})
	}
}

func (s *site) start(t *testing.T) {
	suite.Must(t, launch.Each(s.Nodes, func(n *launch.Kafka) error {
		n.Data = filepath.Join(n.Dir, "volume", "data")
		return errors.Join(s.createVolume(n), cluster.ConfigureKRaft(n, s.StaticQuorum()+settings), n.Format())
	}))
	suite.Must(t, launch.Each(s.Nodes, (*launch.Kafka).Launch), s.Await(s.InSync))
	suite.Must(t, s.Await(func() error { return s.Nodes[0].WithClient(createTopics) }))
}

// restore returns when each node leads a partition of each topic, so that reads reach the restored files.
func (s *site) restore(t *testing.T, nodes []*launch.Kafka) {
	suite.Must(t, s.Await(s.InSync), launch.Each(nodes, (*launch.Kafka).Kill))
	suite.Must(t, launch.Each(nodes, s.restoreFiles))
	suite.Must(t, launch.Each(nodes, (*launch.Kafka).Launch))
	suite.Must(t, s.Await(func() error { return errors.Join(s.InSync(), s.PreferredLeaders()) }))
}

func createTopics(ctx context.Context, client *kgo.Client) error {
	for topic, configs := range topics {
		_, err := kadm.NewClient(client).CreateTopic(ctx, cluster.Size, cluster.Size, configs, topic)
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
	}
	return nil
}

func writeToEachTopic(ctx context.Context, client *kgo.Client) (err error) {
	for topic := range topics {
		err = errors.Join(err, client.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte("new")}).FirstErr())
	}
	return err
}
