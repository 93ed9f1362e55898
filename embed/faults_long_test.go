//go:build long

package embed_test

import (
	"testing"

	"github.com/kalda/kalda/embed"
)

func TestCutOff(t *testing.T) {
	kafka := embed.Kafka(t, embed.Nodes(3), embed.Faults(), embed.Topic("t", 1))
	produce(t, kafka, "a")
	for _, c := range []*embed.Cluster{kafka, embed.ZooKeeper(t, embed.Nodes(3), embed.Faults(), embed.Set("syncLimit", "10"))} {
		ctx := deadline(t)
		first, err := c.Leader(ctx)
		must(t, err)
		must(t, c.CutOff(first))
		if second, err := c.Leader(ctx); err != nil || second == first {
			t.Fatalf("the leader after cutting off %d: %d, %v", first, second, err)
		}
		must(t, c.Heal())
		must(t, c.Start(ctx))
		must(t, c.Stop(ctx, first%3+1)) // The majority now needs the healed node.
		_, err = c.Leader(ctx)
		must(t, err)
		must(t, c.Start(ctx))
	}
	produce(t, kafka, "b")
	expect(t, kafka, "ab")
}
