package logdirs

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/platform"
)

func hasCurrentSnapshot(p *partition.Partition) bool { return p.Log().HasProducerSnapshot(p.LEO()) }

func TestPostponedSnapshotsAreWrittenWithoutAnotherAppend(t *testing.T) {
	const count = snapshotAllThreshold + minSnapshotsPerCheckpoint
	f := newFixture(t, inMemory)
	for i := range count {
		f.createTopic(fmt.Sprint(i), 1000)
		f.appendOne(fmt.Sprint(i))
	}
	for want := minSnapshotsPerCheckpoint; want <= count; want += minSnapshotsPerCheckpoint {
		f.Checkpoint()
		got := 0
		for i := range count {
			if hasCurrentSnapshot(f.Partition(fmt.Sprint(i), 0)) {
				got++
			}
		}
		if got != want {
			t.Fatalf("%d snapshots, want %d", got, want)
		}
	}
	if queued := f.dirs[0].snapshots.take(); len(queued) > 0 {
		t.Errorf("idle partitions are queued: %v", queued)
	}
}

func TestFailedSnapshotIsRetriedWithoutAnotherAppend(t *testing.T) {
	f, faults := startTwoDirs(t)
	faults.Fail(vfs.OpAny, "t-0/00000000000000000001.snapshot", 1, vfs.Fault{Err: platform.ErrNoSpace})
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
		f.Move(seglog.TopicPartition{Topic: "t"}, "/one")
		time.Sleep(10 * time.Second)
		f.appendOne("t")
		time.Sleep(6 * time.Second)
		if p := f.Partition("t", 0); DirOf(p).path != "/one" || !hasCurrentSnapshot(p) {
			t.Errorf("the log is in %s; has a snapshot: %v", DirOf(p).path, hasCurrentSnapshot(p))
		}
	})
}
