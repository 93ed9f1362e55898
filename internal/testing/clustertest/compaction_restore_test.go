//go:build long

package clustertest

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// copyFolder returns a function that puts back the files that a stopped node now has in a folder.
func copyFolder(c *Cluster, n *Node, folder string) (restore func()) {
	entries, err := n.Disk.ReadDir(folder)
	c.must(err)
	files := map[string][]byte{}
	for _, e := range entries {
		files[e.Name()], err = vfs.ReadFile(n.Disk, folder+"/"+e.Name())
		c.must(err)
	}
	return func() {
		c.must(n.Disk.RemoveAll(folder))
		c.must(n.Disk.MkdirAll(folder, 0o755))
		for name, data := range files {
			c.must(vfs.WriteInPlace(n.Disk, folder+"/"+name, data, true))
		}
	}
}

// The directory's cleaner checkpoint is newer than the restored folder.
func TestCompactionStartsOverInARestoredFolder(t *testing.T) {
	t.Parallel()
	for name, growsAfterTheBackup := range map[string]bool{"shorter": true, "as long": false} {
		t.Run(name, func(t *testing.T) {
			config := Config{Controllers: 1, Brokers: 2, Properties: []string{"log.cleaner.backoff.ms=60000"}}
			Run(t, config, func(t *testing.T, cluster *Cluster) {
				c, n := compactedTopic{cluster}, cluster.Node(3)
				c.CreateTopicOn("t", []int32{2, 3}, "cleanup.policy=compact", "segment.ms=500",
					"delete.retention.ms=600000", "min.cleanable.dirty.ratio=0")
				p := c.Client(kgo.DisableIdempotentWrite())
				c.put(p, "doomed", "old value")
				c.put(p, "doomed", "")
				c.churn()
				n.Stop()
				restore := copyFolder(cluster, n, "/data/t-0")
				if n.Start(); growsAfterTheBackup {
					c.churn()
				}
				time.Sleep(3 * time.Minute)
				n.Stop()
				restore()
				n.Start()
				for range 5 {
					c.churn()
					time.Sleep(7 * time.Minute)
				}
				c.wantOn(3, map[string]string{})
			})
		})
	}
}

// A follower's copy of a tombstone has the leader's horizon, so only the operator knows that it is unapplied.
func TestCompactionStartsOverWithoutItsCheckpoint(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 2, Properties: []string{"log.cleaner.backoff.ms=60000"}}
	Run(t, config, func(t *testing.T, cluster *Cluster) {
		c, n := compactedTopic{cluster}, cluster.Node(3)
		c.CreateTopicOn("t", []int32{2, 3}, "cleanup.policy=compact", "segment.ms=500",
			"delete.retention.ms=600000", "min.cleanable.dirty.ratio=0")
		p := c.Client(kgo.DisableIdempotentWrite())
		c.put(p, "doomed", "old value")
		n.Stop()
		c.put(p, "doomed", "")
		c.churn()
		time.Sleep(2 * time.Minute)
		n.Start()
		c.AwaitISR("t", 0, 2, 3)
		n.Stop()
		restore := copyFolder(cluster, n, "/data/t-0")
		n.Start()
		time.Sleep(3 * time.Minute)
		n.Stop()
		restore()
		c.must(n.Disk.Remove("/data/cleaner-offset-checkpoint"))
		n.Start()
		for range 3 {
			c.churn()
			time.Sleep(7 * time.Minute)
		}
		c.wantOn(3, map[string]string{})
	})
}

func TestCompactionRestsWithATombstoneBeforeTheLogStart(t *testing.T) {
	t.Parallel()
	// The rate limit lets virtual time advance if the cleaner never rests.
	properties := []string{"log.cleaner.backoff.ms=15000", "log.cleaner.io.max.bytes.per.second=2000"}
	Run(t, Config{Combined: 1, Properties: properties}, func(t *testing.T, cluster *Cluster) {
		c, n := compactedTopic{cluster}, cluster.Node(1)
		c.CreateTopicOn("t", []int32{1}, "cleanup.policy=compact,delete", "segment.ms=500",
			"min.cleanable.dirty.ratio=0.01")
		p := c.Client(kgo.DisableIdempotentWrite())
		c.put(p, "early", "")
		c.put(p, "live", "1")
		c.must(deleteRecordsBefore(t, n, 1))
		c.churn()
		time.Sleep(5 * time.Minute)
		if rounds := strings.Count(n.Log(), "log compacted"); rounds == 0 || rounds > 2 {
			t.Errorf("the log was compacted %d times", rounds)
		}
	})
}

// The backup's shorter segment replaces the full one, and the newer segment stays.
func TestBackupUnpackedOverACompactedLogIsCompleted(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, cluster *Cluster) {
		c, n := compactedTopic{cluster}, cluster.Node(2)
		c.CreateTopicOn("t", []int32{2, 3}, "cleanup.policy=compact", "segment.ms=600000")
		p := c.Client(kgo.DisableIdempotentWrite())
		c.put(p, "a", "1")
		n.Stop()
		backup := map[string][]byte{}
		const segment = "t-0/00000000000000000000"
		for _, name := range []string{"recovery-point-offset-checkpoint", segment + ".log", segment + ".timeindex"} {
			data, err := vfs.ReadFile(n.Disk, "/data/"+name)
			c.must(err)
			backup["/data/"+name] = data
		}
		n.Start()
		c.AwaitISR("t", 0, 2, 3)
		c.put(p, "b", "1")
		time.Sleep(11 * time.Minute)
		c.put(p, "c", "1")
		n.Stop()
		for name, data := range backup {
			c.must(vfs.WriteFile(n.Disk, name, data))
		}
		n.Start()
		c.AwaitISR("t", 0, 2, 3)
		wantServedBy(t, cluster, n, []string{"1", "1", "1"})
		_, err := n.Disk.Stat("/data/t-0/00000000000000000002.log.unused.damaged")
		c.must(err)
	})
}
