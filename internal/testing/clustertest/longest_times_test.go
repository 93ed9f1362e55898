//go:build long

package clustertest

import (
	"fmt"
	"math"
	"testing"
	"time"
)

// Operators write the largest value of a setting to mean "never".
func TestLongestTimesKeepRecordsAndOffsets(t *testing.T) {
	t.Parallel()
	properties := []string{
		fmt.Sprint("offsets.retention.minutes=", math.MaxInt32), fmt.Sprint("log.retention.hours=", math.MaxInt32),
		fmt.Sprint("log.roll.hours=", math.MaxInt32), "offsets.retention.check.interval.ms=1000",
		"log.retention.check.interval.ms=1000",
	}
	for _, key := range []string{
		"connections.max.idle.ms", "connections.max.reauth.ms", "kalda.request.slow.ms",
		"leader.imbalance.check.interval.seconds", "log.cleaner.backoff.ms", "log.cleaner.delete.retention.ms",
		"log.cleaner.min.compaction.lag.ms", "log.flush.interval.ms", "log.roll.jitter.ms",
		"log.segment.delete.delay.ms", "metadata.log.max.snapshot.interval.ms", "metadata.log.segment.ms",
		"metadata.max.retention.ms", "replica.high.watermark.checkpoint.interval.ms", "replica.lag.time.max.ms",
		"unclean.leader.election.interval.ms",
	} {
		properties = append(properties, fmt.Sprint(key, "=", int64(math.MaxInt64)))
	}
	Run(t, Config{Controllers: 1, Brokers: 3, Properties: properties}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(offsetsTopic, []int32{2, 3, 4})
		c.CreateTopicOn("t", []int32{2, 3, 4})
		c.Produce("t", 0, "kept")
		commitOffset(c, "", -1, 1)
		time.Sleep(time.Minute)
		c.Node(2).Kill()
		c.AwaitISR("t", 0, 3, 4)
		c.Node(2).Start()
		c.AwaitISR("t", 0, 2, 3, 4)
		time.Sleep(time.Minute)
		wantCommitted(t, c, 1)
		if got := c.Consume("t", 0); len(got) != 1 {
			t.Errorf("the topic holds %q", got)
		}
	})
}
