package embed

import (
	"context"
	"fmt"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/node"
	"github.com/kalda/kalda/internal/node/localcluster"
)

// StartKafka starts a Kafka cluster whose nodes are both brokers and controllers, and returns when all serve.
// ctx bounds only the start. The caller must close the cluster.
func StartKafka(ctx context.Context, opts ...Option) (*Cluster, error) {
	ports := func(p *localcluster.Ports) []*int { return []*int{&p.Broker, &p.Controller} }
	isKnown := func(o *options, key string) bool {
		return config.IsKnown(key, o.setting("zookeeper.connect") != "")
	}
	return start(ctx, kind{
		name: "kafka", ports: ports, prepare: prepareKafka, isKnown: isKnown, suggest: config.Suggest,
		hasTopics: true,
	}, opts)
}

func prepareKafka(c *Cluster, id int) (starter, error) {
	defaults := []string{
		"offsets.topic.num.partitions=3",
		"transaction.state.log.num.partitions=3",
		"share.coordinator.state.topic.num.partitions=3",
		// Node 1 opens the first election soon. The longer timeouts of the others suit an overloaded machine.
		fmt.Sprintf("controller.quorum.election.timeout.ms=%d", 50+(id-1)*500),
	}
	cfg, warnings, err := c.folder.PrepareKafka(id, append(defaults, c.settings...))
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) (server, error) {
		n, err := node.Start(ctx, node.Options{Config: cfg, Logs: c.newLogs(id, cfg.LogLevel(), warnings)})
		return kafkaServer{n, c}, err
	}, nil
}

type kafkaServer struct {
	*node.Node
	cluster *Cluster
}

func (s kafkaServer) IsLeader() bool { return s.IsActiveController() }

// Ready also requires that the node knows of the other brokers, so that a client's first answer is complete.
func (s kafkaServer) Ready() error {
	for i, other := range s.cluster.servers {
		if other != nil && !s.SeesBroker(int32(i+1)) {
			return fmt.Errorf("it does not list broker %d yet", i+1)
		}
	}
	return s.Node.Ready()
}
