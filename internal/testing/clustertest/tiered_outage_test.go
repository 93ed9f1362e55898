//go:build long

package clustertest

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/objectstore/storetest"
)

func TestTiered_OutageEndsAlthoughAllDisksAreFull(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]Config{"one node": {Combined: 1}, "three nodes": {Combined: 3}} {
		t.Run(name, func(t *testing.T) {
			runWithStore(t, config, func(t *testing.T, c tieredCluster) {
				c.CreateTopic("t", 1, int16(len(c.Nodes)), "remote.storage.enable=true", "segment.ms=1000",
					"local.retention.ms=30000", "remote.copy.lag.ms=20000")
				c.Store.SetFault(storetest.Down)
				values := []string{incompressible(900_000), incompressible(900_000), "c"}
				for _, v := range values {
					time.Sleep(2 * time.Second) // Nothing flushes the segments before the disks fill.
					c.Produce("t", 0, v)
				}
				for _, n := range c.Nodes {
					n.Disk.SetLimit(vfs.Usage{Bytes: n.Disk.Usage().Bytes})
					defer n.Disk.SetLimit(vfs.Usage{})
				}
				time.Sleep(2 * time.Minute)
				c.Store.SetFault(storetest.Healthy)
				time.Sleep(3 * time.Minute)
				for _, n := range c.Nodes {
					if got := countLocalSegments(n, "/data"); got != 1 {
						t.Fatalf("%s has %d segments, want 1", n.Host, got)
					}
				}
				c.Produce("t", 0, "d")
				wantValues(t, c.Consume("t", 0), append(values, "d")...)
			})
		})
	}
}

func TestTiered_OutageReadsNoSegmentAgain(t *testing.T) {
	t.Parallel()
	for _, fault := range []storetest.Fault{storetest.Down, storetest.Hung, storetest.Late} {
		t.Run(string(fault), func(t *testing.T) {
			runTiered(t, []int32{2}, "", func(t *testing.T, c tieredCluster) {
				c.Store.SetFault(fault)
				c.Produce("t", 0, "a")
				time.Sleep(20 * time.Second)
				disk := c.Node(2).Faults()
				disk.Fail(vfstest.OpRead, "t-0/00000000000000000000.log", 1, vfstest.Fault{Err: syscall.ENOMEM, Forever: true})
				time.Sleep(20 * time.Second)
				if reads := len(disk.Hits()); reads > 0 {
					t.Errorf("the segment was read %d times", reads)
				}
				disk.ClearRules()
				c.Store.SetFault(storetest.Healthy)
				c.awaitRemote()
				wantValues(t, c.Consume("t", 0), "a")
			})
		})
	}
}

func TestTiered_OutageOfAMountStartsNoSecondStore(t *testing.T) {
	t.Parallel()
	properties := slices.Concat(tieringProperties, []string{"kalda.remote.storage.url=file:///remote"})
	Run(t, Config{Combined: 1, Properties: properties}, func(t *testing.T, cluster *Cluster) {
		c := tieredCluster{cluster}
		for _, topic := range []string{"t", "new"} {
			c.CreateTopicOn(topic, []int32{1}, "remote.storage.enable=true", "local.retention.ms=1000")
		}
		c.addSegments("a")
		c.Store.SetFault(storetest.Unmounted)
		c.Produce("new", 0, "b")
		for _, want := range []int{3, 6} {
			time.Sleep(20 * time.Second)
			if got := len(c.Store.Objects()); got != want {
				t.Fatalf("%d objects, want %d", got, want)
			}
			c.Store.SetFault(storetest.Healthy)
		}
	})
}
