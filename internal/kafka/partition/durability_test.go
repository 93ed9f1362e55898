package partition

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/kerr"
)

// A flush raises the log's synced end some time before it calls onSync. Here it hangs between the two, while
// it creates the journal's marker.
func TestDeleteRecordsBetweenASyncAndItsCallback(t *testing.T) {
	state := &meta.Partition{Leader: 1, LeaderEpoch: 1, Replicas: []meta.NodeID{1}, ISR: []meta.NodeID{1}}
	faults := vfstest.NewFaults(vfs.NewMem())
	p := openWithoutRole(t, state, faults, 1)
	log := p.Log()
	must(t, log.AppendWithoutFlush(0, twoRecordBatch(0, 0))) // as after a kill: above the recovery point
	reached, resume := make(chan struct{}), make(chan struct{})
	defer close(resume)
	var once atomic.Bool
	faults.Watch(func(_ int, _ vfstest.Op, name string) {
		if strings.Contains(name, ".journal-") && once.CompareAndSwap(false, true) {
			close(reached)
			<-resume
		}
	})
	p.SetRole(state, true)
	<-reached
	// A request within the log would wait for the marker.
	if _, code := p.DeleteRecords(3); code != kerr.OffsetOutOfRange || p.HW() != 2 {
		t.Errorf("DeleteRecords(3) = %v, HW() = %d; want %v and 2 (synced end %d, log end %d)",
			code, p.HW(), kerr.OffsetOutOfRange, log.SyncedEnd(), p.LEO())
	}
}

// The copied records may be committed although the replica's own high watermark is below them.
func TestDoubtIsSettledOnlyWhenTheCopiedRecordsAreSynced(t *testing.T) {
	state := &meta.Partition{Leader: 1, LeaderEpoch: 1, Replicas: []meta.NodeID{1}, ISR: []meta.NodeID{1}}
	p := openWithoutRole(t, state, vfs.NewMem(), 1)
	p.SetDoubt(replica.DoubtLost)
	must(t, p.Log().AppendWithoutFlush(0, twoRecordBatch(0, 0)))
	if p.SetDoubt(replica.NoDoubt); p.DoubtSettled() {
		t.Error("DoubtSettled() = true before the sync, want false")
	}
	must(t, p.awaitSync())
	must(t, p.Log().AppendWithoutFlush(0, twoRecordBatch(2, 0)))
	if !p.DoubtSettled() {
		t.Error("DoubtSettled() = false while only later records are unsynced, want true")
	}
}
