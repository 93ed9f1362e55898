package logdirs

import (
	"testing"

	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/ident"
)

func TestOfflineReplicaThatIsAssignedAgainGetsALogBesideAHungDirectory(t *testing.T) {
	faults := vfstest.NewFaults(vfs.NewMem())
	f := newFixture(t, func(c *Config) {
		c.FS, c.Paths = faults, []string{"/one", "/two"}
		c.Offline = startup.OfflineReplicas{ident.TopicPartition{Topic: "t"}: {TopicID: topicID("t")}}
	})
	f.createTopic("t", 1000)
	removed := f.Partition("t", 0)
	if !f.KeepsOffline(removed) {
		t.Fatal("the replica is not kept offline")
	}
	hung := make(chan struct{})
	defer close(hung)
	faults.Fail(vfstest.OpAny, "/one", 1, vfstest.Fault{Until: hung, Forever: true})
	f.dirs[0].unresponsive.Store(true)

	f.WithPlacementLock(func() { f.AnnounceDeletion(removed) })
	f.DeleteLog(removed)
	f.WithPlacementLock(func() { f.host("t") })
	if d := DirOf(f.Partition("t", 0)); d != f.dirs[1] {
		t.Errorf("the new replica is in %v, want /two", d)
	}
}
