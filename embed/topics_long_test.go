//go:build long

package embed_test

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/embed"
)

func TestTopics(t *testing.T) {
	for _, mode := range []string{"KRaft", "ZooKeeper"} {
		t.Run(mode, func(t *testing.T) {
			opts := []embed.Option{embed.Nodes(3), embed.Strict(), embed.Topic("a", 2, "cleanup.policy=compact")}
			if mode == "ZooKeeper" {
				opts = append(opts, embed.Set("zookeeper.connect", embed.ZooKeeper(t).Addr()))
			}
			c, ctx := embed.Kafka(t, opts...), deadline(t)
			must(t, c.CreateTopic(ctx, "b", 1))
			client := newClient(t, c)
			defer client.Close()
			topics, err := kadm.NewClient(client).ListTopics(ctx)
			must(t, err)
			if a := topics["a"].Partitions; len(a) != 2 || len(a[1].Replicas) != 3 || a[1].Leader < 1 || !topics.Has("b") {
				t.Errorf("topics: %+v", topics)
			}
			configs, err := kadm.NewClient(client).DescribeTopicConfigs(ctx, "a")
			must(t, err)
			for _, config := range configs[0].Configs {
				if config.Key == "cleanup.policy" && config.MaybeValue() != "compact" {
					t.Errorf("cleanup.policy is %s", config.MaybeValue())
				}
			}
			if err := c.CreateTopic(ctx, "a", 2); !errors.Is(err, embed.ErrTopicExists) {
				t.Errorf("a taken name: %v", err)
			}
		})
	}
}
