package logdirs

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/platform"
)

func hasCurrentSnapshot(p *partition.Partition) bool { return p.Log().HasProducerSnapshot(p.LEO()) }

func TestACrowdedCheckpointWritesSnapshotsOnlyToSaveLongReplays(t *testing.T) {
	const count = 33
	f := newFixture(t, inMemory)
	for i := range count {
		f.createTopic(fmt.Sprint(i), 1<<20)
		f.appendOne(fmt.Sprint(i))
	}
	for range partition.MaxReplay {
		f.appendOne("0")
	}
	f.Checkpoint()
	for i := range count {
		if got := hasCurrentSnapshot(f.Partition(fmt.Sprint(i), 0)); got != (i == 0) {
			t.Fatalf("topic %d has a snapshot: %v", i, got)
		}
	}
}

func TestFailedSnapshotIsRetriedWithoutAnotherAppend(t *testing.T) {
	f, faults := startTwoDirs(t)
	faults.Fail(vfstest.OpAny, "t-0/00000000000000000001.snapshot", 1, vfstest.Fault{Err: platform.ErrNoSpace})
	for _, want := range []bool{false, true} {
		if f.Checkpoint(); hasCurrentSnapshot(f.Partition("t", 0)) != want {
			t.Fatalf("has a snapshot: %v, want %v", !want, want)
		}
	}
}

func TestSnapshotsFollowAMovedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := startTwoDirs(t)
		f.Start()
		f.Move(ident.TopicPartition{Topic: "t"}, "/one")
		time.Sleep(10 * time.Second)
		f.appendOne("t")
		time.Sleep(6 * time.Second)
		if p := f.Partition("t", 0); DirOf(p).path != "/one" || !hasCurrentSnapshot(p) {
			t.Errorf("the log is in %s; has a snapshot: %v", DirOf(p).path, hasCurrentSnapshot(p))
		}
	})
}
