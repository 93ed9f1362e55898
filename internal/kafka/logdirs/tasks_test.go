package logdirs

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// startTwoDirs hosts the topic "other" in /one and the topic "t" in /two.
func startTwoDirs(t *testing.T, configs ...string) (*fixture, *vfstest.Faults) {
	faults := vfstest.NewFaults(vfs.NewMem())
	f := newFixture(t, inMemory, func(c *Config) { c.FS, c.Paths = faults, []string{"/one", "/two"} })
	f.createTopic("other", 1000)
	f.createTopic("t", 1000, configs...)
	f.appendOne("other")
	f.appendOne("t")
	return f, faults
}

func (f *fixture) appendOne(topic string) {
	now := time.Now().UnixMilli()
	v, _ := batch.Build(nil, batch.MetaWithoutProducer(0, 0, now), []batch.Record{{}})
	a := f.Partition(topic, 0).AppendClient(v, partition.AppendOptions{NowMs: now}, new(partition.Notifications))
	if a.Code != kerr.None {
		f.t.Fatal(a.Code)
	}
}

func TestHungDirectoryDoesNotStopTheTasksOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, faults := startTwoDirs(t, "retention.ms=60000")
		p, release := f.Partition("t", 0), make(chan struct{})
		defer close(release)
		f.Start()
		time.Sleep(1500 * time.Millisecond)
		faults.Fail(vfstest.OpSync, "/one/", 1, vfstest.Fault{Until: release, Forever: true})
		f.appendOne("other")
		time.Sleep(40 * time.Second)
		if err := f.Health(); err == nil || err.Error() != "log directory /one is stalled" {
			t.Fatalf("health: %v", err)
		}
		f.appendOne("t")
		if time.Sleep(5 * time.Second); p.Log().RecoveryPoint() != 2 {
			t.Errorf("recovery point = %d, want 2", p.Log().RecoveryPoint())
		}
		if b, err := vfs.ReadFile(faults, "/two/replication-offset-checkpoint"); string(b) != "0\n1\nt 0 2\n" {
			t.Errorf("high watermarks: %q, %v", b, err)
		}
		if time.Sleep(time.Minute); p.LogStart() != 2 {
			t.Errorf("log start = %d, want 2", p.LogStart())
		}
		p.Remove()
		f.DeleteLog(p)
		time.Sleep(2 * time.Minute)
		entries, _ := faults.ReadDir("/two")
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), "t-0") {
				t.Errorf("%s was not removed", e.Name())
			}
		}
	})
}

func TestRetentionFollowsAMovedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := startTwoDirs(t, "retention.ms=60000")
		f.Start()
		f.Move(ident.TopicPartition{Topic: "t"}, "/one")
		time.Sleep(10 * time.Second)
		f.dirs[1].TakeOffline(vfstest.ErrHalted)
		time.Sleep(time.Minute)
		if p := f.Partition("t", 0); DirOf(p).path != "/one" || p.LogStart() != 1 {
			t.Errorf("the log is in %s and starts at %d", DirOf(p).path, p.LogStart())
		}
	})
}

func TestRetentionOfAPartitionDoesNotRunTwiceAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, faults := startTwoDirs(t, "retention.ms=1")
		p, release := f.Partition("t", 0), make(chan struct{})
		f.Checkpoint()
		if err := p.WithWritesBlocked(func() error { return p.Log().Roll(0) }); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		faults.Fail(vfstest.OpSync, ".snapshot", 1, vfstest.Fault{Until: release})
		go f.ApplyRetention()
		synctest.Wait()
		if f.ApplyRetention(); p.LogStart() != 0 {
			t.Errorf("the second run moved the log start to %d", p.LogStart())
		}
		close(release)
		if synctest.Wait(); p.LogStart() != 1 {
			t.Errorf("log start = %d, want 1", p.LogStart())
		}
	})
}

func TestTasksLeaveAnOfflineDirectoryAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, faults := startTwoDirs(t, "retention.ms=1")
		f.Start()
		f.dirs[1].TakeOffline(vfstest.ErrHalted)
		synctest.Wait()
		faults.Fail(vfstest.OpAny, "/two", 1, vfstest.Fault{Err: vfstest.ErrHalted, Forever: true})
		if time.Sleep(time.Minute); len(faults.Hits()) > 0 {
			t.Errorf("operations in the offline directory: %v", faults.Hits())
		}
	})
}

func TestRecoveryPointsAreWrittenAtAShortConfiguredInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := vfs.NewMem()
		f := newFixture(t, inMemory, func(c *Config) {
			c.FS, c.Paths, c.RecoveryCheckpointInterval = fsys, []string{"/one"}, 500*time.Millisecond
		})
		f.createTopic("t", 1000)
		f.Start()
		for range 3 {
			f.appendOne("t")
			time.Sleep(600 * time.Millisecond)
		}
		if b, err := vfs.ReadFile(fsys, "/one/recovery-point-offset-checkpoint"); string(b) != "0\n1\nt 0 3\n" {
			t.Errorf("recovery points: %q, %v", b, err)
		}
	})
}

func TestSpaceIsFreedWhileOtherWorkWaitsForTheDisk(t *testing.T) {
	for name, slow := range map[string]struct{ path, retention string }{
		"a checkpoint":                  {"/a-0/", "retention.ms=-1"},
		"another partition's retention": {"/a-0/00000000000000000001.snapshot", "retention.ms=1"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				faults, release := vfstest.NewFaults(vfs.NewMem()), make(chan struct{})
				defer close(release)
				f := newFixture(t, inMemory, func(c *Config) {
					c.FS, c.Paths, c.RecoveryCheckpointInterval = faults, []string{"/one"}, 5*time.Second
					c.InitialTaskDelay, c.RetentionCheckInterval = 6*time.Second, time.Hour
				})
				f.createTopic("a", 1000, slow.retention, "file.delete.delay.ms=0")
				f.createTopic("b", 1000, "retention.ms=1", "file.delete.delay.ms=0")
				f.appendOne("a")
				f.appendOne("b")
				faults.Fail(vfstest.OpSync, slow.path, 1, vfstest.Fault{Until: release})
				f.Start()
				time.Sleep(7 * time.Second)
				if start := f.Partition("b", 0).LogStart(); start != 1 {
					t.Fatalf("log start = %d, want 1", start)
				}
				if slow.retention == "retention.ms=1" {
					return // The next checkpoint would wait for a mutex, which stops the virtual clock.
				}
				time.Sleep(4 * time.Second)
				if _, err := faults.Stat("/one/b-0/00000000000000000000.log.deleted"); err == nil {
					t.Error("the deleted segment was not removed")
				}
			})
		})
	}
}

func TestRetentionOnAFullDiskRemovesItsFilesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, faults := startTwoDirs(t, "retention.ms=1")
		p := f.Partition("t", 0)
		DirOf(p).checksUntilNotFull.Store(1)
		time.Sleep(time.Second)
		f.ApplyRetention()
		_, err := faults.Stat("/two/t-0/00000000000000000000.log.deleted")
		if p.LogStart() != 1 || err == nil {
			t.Errorf("log start = %d; looking for the deleted file: %v", p.LogStart(), err)
		}
	})
}
