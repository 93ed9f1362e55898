//go:build long

package clustertest

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/kafka/storage"
)

func TestRollback_RestoredMetadataWithAnOutdatedLeader(t *testing.T) {
	t.Parallel()
	runWithMetadataStore(t, func(t *testing.T, c *Cluster, store metadataStore, brokers []*Node) {
		a, b := brokers[0], brokers[1]
		c.CreateTopicOn("u", []int32{a.ID, b.ID}, "min.insync.replicas=1")
		c.Produce("u", 0, "a")
		time.Sleep(10 * time.Second)
		a.Kill()
		backup := store.backup()
		c.AwaitISR("u", 0, b.ID)
		c.Produce("u", 0, "newer")
		for range 3 { // In ZooKeeper mode, only the count of registrations shows this restore.
			b.Stop()
			b.Start()
		}
		b.Stop()
		store.replace(backup)
		a.Start()
		time.Sleep(3 * time.Minute)
		b.Launch()
		if err := b.AwaitStarted(); errors.Is(err, storage.ErrRollback) {
			if stored, _ := b.Segments("u", 0); !bytes.Contains(stored, []byte("newer")) {
				t.Fatal("the refused start has removed the record")
			}
			return
		}
		c.AwaitISR("u", 0, a.ID, b.ID)
		wantValues(t, c.Consume("u", 0), "a", "newer")
	})
}

func TestRollback_LostPartitionIsNotHarmless(t *testing.T) {
	t.Parallel()
	runWithMetadataStore(t, func(t *testing.T, c *Cluster, store metadataStore, brokers []*Node) {
		c.Produce("t", 0, "a")
		time.Sleep(10 * time.Second)
		backup := store.backup()
		time.Sleep(10 * time.Second)
		_, err := c.Admin().CreatePartitions(t.Context(), 1, "t")
		c.must(err)
		c.AwaitISR("t", 1, brokers[0].ID, brokers[1].ID)
		c.Produce("t", 1, "kept")
		for _, n := range slices.Concat(brokers, brokers) {
			n.Stop()
			n.Start()
			c.AwaitISR("t", 0, brokers[0].ID, brokers[1].ID)
		}
		for _, n := range brokers {
			n.Stop()
		}
		store.replace(backup)
		wantRollbackRefused(t, brokers...)
	})
}
