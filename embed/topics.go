package embed

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
)

// ErrTopicExists is matched by the error of [Cluster.CreateTopic] for a name that is taken.
var ErrTopicExists = errors.New("the topic exists")

var errNoTopics = errors.New("only a Kafka cluster has topics")

type topic struct {
	name       string
	partitions int
	configs    []string // "key=value"
}

// CreateTopic creates a Kafka topic with the default number of replicas. Each of configs is a setting such as
// "cleanup.policy=compact"; an unknown one is an error. It returns when all running nodes, except those that
// are cut off, know the topic and a leader for each partition.
//
// It asks with the nodes' own login, which is anonymous on a cluster without logins. ACLs apply to it.
func (c *Cluster) CreateTopic(ctx context.Context, name string, partitions int, configs ...string) error {
	return c.exclusively(ctx, nil, func(ctx context.Context, _ []int) error {
		if err := c.createTopic(ctx, topic{name, partitions, configs}); err != nil {
			return fmt.Errorf("creating topic %q: %w", name, err)
		}
		return nil
	})
}

func (c *Cluster) createTopic(ctx context.Context, t topic) error {
	if !c.kind.hasTopics {
		return errNoTopics
	}
	req, err := t.request()
	if err != nil {
		return err
	}
	if !c.hasQuorum(len(c.reachable())) {
		return fmt.Errorf("%s, which is not a majority", c.describeReachable())
	}
	leaderless := func(p *meta.Partition) bool { return p.Leader == meta.NoNode }
	return c.changeMetadata(ctx, req, func(img *meta.Image) bool {
		created := img.Topic(t.name)
		return created != nil && !slices.ContainsFunc(created.Partitions, leaderless)
	})
}

func (t topic) request() (*kmsg.CreateTopicsRequest, error) {
	if t.partitions < 1 || t.partitions > math.MaxInt32 {
		return nil, fmt.Errorf("%d is not a valid number of partitions", t.partitions)
	}
	wanted := kmsg.NewCreateTopicsRequestTopic()
	wanted.Topic, wanted.NumPartitions, wanted.ReplicationFactor = t.name, int32(t.partitions), -1
	for _, setting := range t.configs {
		key, value, ok := strings.Cut(setting, "=")
		if !ok {
			return nil, fmt.Errorf("%q does not have the form key=value", setting)
		}
		wanted.Configs = append(wanted.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, wanted)
	return req, nil
}
