//go:build long

package clustertest

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/kafka/storage"
)

// The backup lacks only a reassignment, which changes no topic list, config, registration or controller.
func TestRollback_OfAReassignmentIsRefused(t *testing.T) {
	t.Parallel()
	Run(t, Config{ZooKeepers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		z := c.ZooKeepers[0]
		store := metadataStore{&z.Disk, z.Stop, z.Start}
		c.CreateTopicOn("t", []int32{1})
		c.Produce("t", 0, "a")
		backup := store.backup()
		requestReassignment(c, "2")
		c.AwaitISR("t", 0, 2)
		c.Produce("t", 0, "b")
		time.Sleep(2 * time.Minute)
		c.PowerOff(KeepUnsynced, c.Nodes...)
		store.replace(backup)
		time.Sleep(time.Minute)
		var errs []error
		for _, n := range c.Nodes {
			n.Launch()
			errs = append(errs, n.AwaitStarted())
		}
		if err := errors.Join(errs...); !errors.Is(err, storage.ErrRollback) {
			t.Errorf("the starts gave %v, want %v", err, storage.ErrRollback)
			if err == nil {
				wantValues(t, c.Consume("t", 0), "a", "b")
			}
		}
	})
}

func TestRollback_OfACLsIsRefused(t *testing.T) {
	t.Parallel()
	for _, pattern := range []kadm.ACLPattern{kadm.ACLPatternLiteral, kadm.ACLPatternPrefixed} {
		t.Run(pattern.String(), func(t *testing.T) {
			Run(t, Config{ZooKeepers: 1, Brokers: 1, Stopped: true}, func(t *testing.T, c *Cluster) {
				authorize(c)
				c.Start()
				z := c.ZooKeepers[0]
				store := metadataStore{&z.Disk, z.Stop, z.Start}
				acl := kadm.NewACLs().Topics("t").ResourcePatternType(pattern).Operations(kadm.OpRead).
					Allow("User:bob").AllowHosts("*")
				_, err := c.Admin().CreateACLs(t.Context(), acl)
				c.must(err)
				backup := store.backup()
				deleted, err := c.Admin().DeleteACLs(t.Context(), acl)
				if err != nil || len(deleted[0].Deleted) != 1 {
					t.Fatalf("deleted %v: %v", deleted, err)
				}
				time.Sleep(time.Second)
				c.Nodes[0].Stop()
				store.replace(backup)
				time.Sleep(time.Minute)
				wantRollbackRefused(t, c.Nodes...)
			})
		})
	}
}
