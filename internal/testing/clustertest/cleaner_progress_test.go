//go:build long

package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/kerr"
)

// Each round lasts longer than the time between two deletions by retention (KAFKA-7322).
func TestCompactionAndRetentionBothProgressOnOneLog(t *testing.T) {
	t.Parallel()
	config := Config{Combined: 1, Properties: []string{
		"log.cleaner.io.max.bytes.per.second=20000", "log.retention.check.interval.ms=10000",
	}}
	Run(t, config, func(t *testing.T, cluster *Cluster) {
		c, n := compactedTopic{cluster}, cluster.Node(1)
		c.CreateTopicOn("t", []int32{1}, "cleanup.policy=compact,delete", "segment.ms=30000",
			"retention.ms=300000")
		producer, value := c.Producer(), incompressible(100_000)
		var before int
		for i := range 180 {
			if i == 120 {
				before = len(n.Log())
			}
			c.put(producer, fmt.Sprint(i), value)
			time.Sleep(10 * time.Second)
		}
		for _, event := range []string{"log compacted", "retention deleted segments"} {
			if !strings.Contains(n.Log()[before:], event) {
				t.Errorf("no %q in the last 10 minutes", event)
			}
		}
	})
}

func TestCompactionThatDoesNotFitLeavesTheDiskWritable(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1}, func(t *testing.T, c *Cluster) {
		n := c.Node(1)
		c.CreateTopicOn("t", []int32{1})
		c.CreateTopicOn("big", []int32{1}, "cleanup.policy=compact", "segment.bytes=3000000",
			"min.compaction.lag.ms=60000")
		producer, value := c.Producer(), []byte(incompressible(100_000))
		for i := range 35 {
			r := &kgo.Record{Topic: "big", Key: fmt.Append(nil, i), Value: value}
			c.must(producer.ProduceSync(t.Context(), r).FirstErr())
		}
		n.Disk.SetLimit(vfs.Usage{Bytes: n.Disk.Usage().Bytes + 2<<20})
		for range 180 {
			time.Sleep(time.Second)
			if code, err := produceOnce(t, n, -1, "x"), n.Server().Ready(); code != kerr.None || err != nil {
				t.Fatalf("produce: %v; readiness: %v", code, err)
			}
		}
		if warnings := strings.Count(n.Log(), "compaction of a log waits for disk space"); warnings != 1 {
			t.Errorf("%d warnings", warnings)
		}
	})
}

// The copy of the first segment fits one and a half times. The other 40 segments hold one key.
func TestCleanerRetriesWithLessHeadroom(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1}, func(t *testing.T, c *Cluster) {
		n := c.Node(1)
		c.CreateTopicOn("t", []int32{1}, "cleanup.policy=compact", "segment.bytes=2097152", "min.compaction.lag.ms=60000")
		producer, value := c.Producer(), []byte(incompressible(100_000))
		for i := range 820 {
			record := &kgo.Record{Topic: "t", Key: fmt.Append(nil, min(i, 20)), Value: value}
			c.must(producer.ProduceSync(t.Context(), record).FirstErr())
		}
		before := n.Disk.Usage().Bytes
		n.Disk.SetLimit(vfs.Usage{Bytes: before + 3<<20})
		time.Sleep(10 * time.Minute)
		if after := n.Disk.Usage().Bytes; after > before/2 {
			t.Errorf("%d of %d bytes are left", after, before)
		}
	})
}
