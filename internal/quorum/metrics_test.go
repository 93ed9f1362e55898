package quorum

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

func TestMetrics_CommitTimeIncludesTheSync(t *testing.T) {
	const syncTime = 20 * time.Millisecond
	var m Metrics
	faults := vfstest.NewFaults(vfs.NewMem())
	n := newSingleVoter(t, faults)
	n.cfg.Metrics = &m
	n.start()
	defer n.stop()
	commits, micros := m.Commits.Load(), m.CommitMicros.Load()
	faults.Watch(func(_ int, op vfstest.Op, _ string) {
		if op == vfstest.OpSync {
			time.Sleep(syncTime)
		}
	})
	write(t, n.q, "a")
	if got := m.Commits.Load() - commits; got != 1 {
		t.Errorf("%d commits", got)
	}
	if got := m.CommitMicros.Load() - micros; got < syncTime.Microseconds() {
		t.Errorf("the commit took %d microseconds", got)
	}
	if m.AppendedRecords.Load() != n.q.Status().LogEnd || m.FetchedRecords.Load() != 0 {
		t.Errorf("appended %d and fetched %d of %d records",
			m.AppendedRecords.Load(), m.FetchedRecords.Load(), n.q.Status().LogEnd)
	}
}

func TestMetrics_BatchesOfALostEpochAreNotCounted(t *testing.T) {
	var m Metrics
	q := &Quorum{cfg: Config{Metrics: &m}, uncommitted: []appendedBatch{{epoch: 1, last: 4}, {epoch: 1, last: 5}}}
	q.countCommits(&kraft.State{Epoch: 1, HighWatermark: 5})
	q.countCommits(&kraft.State{Epoch: 2, HighWatermark: 9})
	if m.Commits.Load() != 1 || len(q.uncommitted) != 0 {
		t.Errorf("%d commits, %d waiting", m.Commits.Load(), len(q.uncommitted))
	}
}
