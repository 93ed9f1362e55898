package logdirs

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/partition"
)

func inMemory(c *Config) {
	c.FS, c.Paths = vfs.NewMem(), []string{"/data"}
	c.RecoveryCheckpointInterval, c.HWCheckpointInterval = time.Second, time.Second
	c.RetentionCheckInterval, c.InitialTaskDelay, c.ProducerExpiryCheckInterval = time.Second, 3*time.Second, time.Hour
}

// OpenLogs holds the placement lock while it recovers logs.
func TestRetentionDoesNotWaitForThePlacementLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, inMemory)
		f.createTopic("t", 1000, "retention.ms=1")
		p := f.Partition("t", 0)
		v, _ := batch.Build(nil, batch.MetaWithoutProducer(0, 0, time.Now().UnixMilli()), []batch.Record{{}})
		p.AppendClient(v, partition.AppendOptions{NowMs: time.Now().UnixMilli()}, new(partition.Notifications))
		f.WithPlacementLock(func() {
			f.Start()
			if time.Sleep(10 * time.Second); p.LogStart() != 1 {
				t.Errorf("the log is from %d to %d", p.LogStart(), p.LEO())
			}
		})
	})
}

func TestDeletingATopicRemovesALogThatWasNotOpened(t *testing.T) {
	f := newFixture(t, inMemory)
	f.createTopic("t", 1000)
	if err := f.Partition("t", 0).Log().CreateOnDisk(); err != nil {
		t.Fatal(err)
	}
	f.crash()
	clear(f.topics)
	f.open()
	for _, id := range []string{"older", "t"} {
		topic := &meta.Topic{Name: "t", ID: topicID(id), Partitions: []*meta.Partition{{}}}
		p := partition.New(nil, topic, 0, nil)
		f.AnnounceDeletion(p)
		f.DeleteLog(p)
		if _, err := f.config.FS.Stat("/data/t-0"); (err != nil) != (id == "t") {
			t.Errorf("after the deletion of topic id %q: %v", id, err)
		}
	}
}

// A replica is removed, assigned again and removed again while a full disk refuses the first deletion.
func TestSecondDeletionOfALogKeepsTheDirectoryOnline(t *testing.T) {
	faults := vfstest.NewFaults(vfs.NewMem())
	f := newFixture(t, inMemory, func(c *Config) { c.FS = faults })
	f.createTopic("t", 1000)
	if err := f.Partition("t", 0).Log().CreateOnDisk(); err != nil {
		t.Fatal(err)
	}
	faults.Fail(vfstest.OpRename, "/data/t-0", 1, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
	f.DeleteLog(f.Partition("t", 0))
	f.host("t")
	faults.Clear()
	f.DeleteLog(f.Partition("t", 0))
	f.Checkpoint()
	if err := f.Health(); err != nil {
		t.Fatalf("Health() = %v; want nil\n%s", err, f.logs)
	}
	if f.host("t"); f.Partition("t", 0).Offline() {
		t.Errorf("the replica cannot be created again\n%s", f.logs)
	}
}
