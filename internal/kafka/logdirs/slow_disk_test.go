package logdirs

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// observedFS calls before ahead of each operation that waits for a busy disk.
type observedFS struct {
	vfs.FS
	before func(operation, name string)
}

func (o *observedFS) SyncDir(name string) error {
	o.before("SyncDir", name)
	return o.FS.SyncDir(name)
}

func (o *observedFS) Remove(name string) error {
	o.before("Remove", name)
	return o.FS.Remove(name)
}

func (o *observedFS) RemoveAll(name string) error {
	o.before("RemoveAll", name)
	return o.FS.RemoveAll(name)
}

func withExpiredSegments(t *testing.T, segments int) (*fixture, *observedFS) {
	fsys := &observedFS{FS: vfs.NewMem(), before: func(string, string) {}}
	f := newFixture(t, inMemory, func(c *Config) {
		c.FS, c.Paths, c.RecoveryCheckpointInterval = fsys, []string{"/one"}, 5*time.Second
	})
	f.createTopic("t", 1000, "retention.ms=1", "file.delete.delay.ms=0")
	p := f.Partition("t", 0)
	for range segments {
		f.appendOne("t")
		if err := p.WithWritesBlocked(func() error { return p.Log().Roll(time.Now().UnixMilli()) }); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(time.Second)
	return f, fsys
}

func TestRetentionNeitherSyncsNorUnlinksWhileItBlocksWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, fsys := withExpiredSegments(t, 3)
		p := f.Partition("t", 0)
		fsys.before = func(operation, name string) {
			if p.Busy() {
				t.Errorf("%s %s under the partition's mutex", operation, name)
			}
		}
		f.ApplyRetention()
		if p.LogStart() != 3 {
			t.Errorf("log start = %d, want 3", p.LogStart())
		}
	})
}

// startSlowRemovals leaves 150 deleted files, each of which takes a second to remove.
func startSlowRemovals(t *testing.T) (f *fixture, removed *atomic.Int32) {
	f, fsys := withExpiredSegments(t, 50)
	f.ApplyRetention()
	removed = new(atomic.Int32)
	fsys.before = func(operation, name string) {
		if operation == "RemoveAll" && strings.HasSuffix(name, ".deleted") {
			time.Sleep(time.Second)
			removed.Add(1)
		}
	}
	f.Start()
	return f, removed
}

func TestRemovalsSpeedUpWhileTheyFallBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, removed := startSlowRemovals(t)
		time.Sleep(90 * time.Second)
		if n := removed.Load(); n < 150 {
			t.Errorf("%d of 150 files were removed", n)
		}
	})
}

func TestShutdownDoesNotWaitForAllRemovals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := startSlowRemovals(t)
		time.Sleep(10 * time.Second)
		began := time.Now()
		if err := f.Close(1); err != nil {
			t.Error(err)
		}
		if took := time.Since(began); took > 15*time.Second {
			t.Errorf("the shutdown took %v", took)
		}
		f.config.FS, f.topics = vfs.NewMem(), nil
		f.open() // The fixture's cleanup needs an open Set.
	})
}
