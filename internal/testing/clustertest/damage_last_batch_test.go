//go:build long

package clustertest

import (
	"slices"
	"testing"
	"time"
)

// One bit raises the base offset of a stopped replica's last batch.
func TestDamage_ToTheLastBaseOffset(t *testing.T) {
	t.Parallel()
	for name, id := range map[string]int32{"leader": 2, "follower": 3} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
				c.CreateTopicOn("t", []int32{2, 3})
				values := []string{"first", "second", "third", "fourth"}
				for _, v := range values[:3] {
					c.Produce("t", 0, v)
				}
				time.Sleep(2 * time.Minute)
				c.Node(3).Stop()
				c.Node(2).Stop()
				editSegment(t, c.Node(id), firstSegment, func(log []byte) []byte {
					batchAt(log, 2)[6] ^= 1
					return log
				})
				c.Start(c.Node(2), c.Node(3))
				c.AwaitISR("t", 0, 2, 3)
				c.Produce("t", 0, values[3])
				time.Sleep(5 * time.Minute)
				if !(compactedTopic{c}).onDisk(3, "third") {
					t.Error("an in-sync replica lacks an acknowledged record")
				}
				c.Node(2).Stop()
				if got := c.Consume("t", 0); !slices.Equal(got, values) {
					t.Errorf("read %q, want %q", got, values)
				}
			})
		})
	}
}
