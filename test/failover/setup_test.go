//go:build processes

package failover

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

const (
	topic      = "numbers"
	partitions = cluster.Size // so that each broker leads one
	committed  = 5            // every group's first offset in each partition
)

// startCluster starts the nodes and creates the topics. It makes the active controller the victim, because
// the cluster takes longest to replace that node.
func (s *scenario) startCluster() {
	t := s.Env.T
	suite.Must(t, launch.Each(s.Nodes, func(n *launch.Kafka) error {
		return errors.Join(cluster.ConfigureKRaft(n, s.StaticQuorum()), n.Format())
	}))
	suite.Must(t, launch.Each(s.Nodes, (*launch.Kafka).Launch))
	suite.Must(t, s.Await(s.InSync))
	suite.Must(t, s.administer(func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.CreateTopic(ctx, partitions, cluster.Size, nil, topic)
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		return admin.FindGroupCoordinators(ctx, "any").Error() // This creates __consumer_offsets.
	}))
	suite.Must(t, s.awaitHealthy())
	victim, err := s.ActiveController(s.Nodes[0])
	suite.Must(t, err)
	s.victim = victim
	t.Log("the victim is node", victim.ID)
}

func (s *scenario) awaitHealthy() error {
	return s.Await(func() error { return errors.Join(s.InSync(), s.PreferredLeaders()) })
}

// administer repeats an action until it succeeds.
func (s *scenario) administer(do func(context.Context, *kadm.Client) error) error {
	return s.Await(func() error {
		return s.Nodes[0].WithClient(func(ctx context.Context, client *kgo.Client) error {
			return do(ctx, kadm.NewClient(client))
		})
	})
}

// startProducer writes a backlog, and then one value a second to each partition until the test ends.
func (s *scenario) startProducer() {
	t := s.Env.T
	client, err := s.Others(s.victim)[0].NewClient(
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), // kafkajs reads snappy only with a plug-in.
	)
	suite.Must(t, err)
	t.Cleanup(client.Close)
	ctx := t.Context()
	produce := func() {
		value := fmt.Append(nil, s.produced.Add(1)-1)
		for partition := range int32(partitions) {
			record := &kgo.Record{Topic: topic, Partition: partition, Value: value}
			client.Produce(ctx, record, func(_ *kgo.Record, err error) {
				if err != nil && ctx.Err() == nil {
					t.Errorf("producing %s to partition %d: %v", value, partition, err)
				}
			})
		}
	}
	for range 2 * committed {
		produce()
	}
	limited, cancel := context.WithTimeout(s.Env.Ctx, launch.WaitLimit)
	defer cancel()
	suite.Must(t, client.Flush(limited))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for ctx.Err() == nil {
			produce()
			time.Sleep(time.Second)
		}
	})
}

// prepareWave returns a consumer for each library, mode and role, and commits their groups' offsets.
func (s *scenario) prepareWave(name string) (wave []*consumer) {
	for _, p := range s.programs {
		for _, mode := range p.modes {
			for _, role := range []string{follower, coordinator} {
				wave = append(wave, &consumer{program: p, mode: mode, role: role})
			}
		}
	}
	suite.Must(s.Env.T, s.administer(func(ctx context.Context, admin *kadm.Client) error {
		return launch.Each(wave, func(c *consumer) error { return s.createGroup(ctx, admin, c, name) })
	}))
	return wave
}

// createGroup finds a group id for which the victim has the consumer's role, and commits its offsets.
func (s *scenario) createGroup(ctx context.Context, admin *kadm.Client, c *consumer, wave string) error {
	var offsets kadm.Offsets
	for partition := range int32(partitions) {
		offsets.AddOffset(topic, partition, committed, -1)
	}
	for number := range 10 {
		c.group = fmt.Sprintf("%s-%s-%s-%s-%d", c.program.name, c.mode, c.role, wave, number)
		found := admin.FindGroupCoordinators(ctx, c.group)[c.group]
		if found.Err != nil {
			return found.Err
		}
		victimCoordinates := int(found.NodeID) == s.victim.ID
		if victimCoordinates == (c.role == coordinator) {
			return admin.CommitAllOffsets(ctx, c.group, offsets)
		}
	}
	return fmt.Errorf("node %d is the %s of no group", s.victim.ID, c.role)
}
