package logdirs

import (
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// Operators move logs off a failing disk, whose errors must not take the healthy destination offline.
func TestUnreadableTransactionIndexCostsOnlyTheReplica(t *testing.T) {
	m, disk := newMoveFixture(t), vfs.NewMem()
	if err := m.start(disk); err != nil || !m.append(30) {
		t.Fatal(err)
	}
	txn := batch.Meta{ProducerID: 7, Transactional: true}
	mustAppend(t, m.partition(), keyedBatch(t, txn, "key", "aborted"))
	txn.BaseSequence, txn.Control = -1, true
	marker, err := batch.Build(nil, txn, []batch.Record{record.TxnMarker(false, 0)})
	if _, code := m.partition().Leadership().AppendMarker(marker, 1); err != nil || code != kerr.None {
		t.Fatal(err, code)
	}
	if err := vfs.WriteFile(disk, "/one/meta.properties", nil); err != nil { // Without it, /one looks unmounted.
		t.Fatal(err)
	}
	faults := vfstest.NewFaults(disk)
	if err := m.set.Close(7); err != nil || m.start(faults) != nil {
		t.Fatal(err)
	}
	if _, err := m.partition().Log().Epochs(); err != nil { // The log is loaded while it can still be read.
		t.Fatal(err)
	}
	m.set.startMove(m.partition(), m.set.dirs[1])
	faults.Fail(vfstest.OpRead, ".txnindex", 1, vfstest.Fault{Err: syscall.EIO, Forever: true})
	for done := false; !done; {
		_, done = m.set.moves.lookup(m.partition()).advance()
	}
	if source, destination := m.set.dirs[0].Failed(), m.set.dirs[1].Failed(); source || destination {
		t.Errorf("the source has failed: %t, the destination: %t", source, destination)
	}
	if _, found := m.set.UnreadableLogs()[m.partition()]; !found {
		t.Error("the log does not count as unreadable")
	}
}

// A full disk can refuse the rename that deletes the source. The move finishes, and the source is deleted
// later.
func TestSourceOnAFullDiskIsDeletedLater(t *testing.T) {
	m, disk := newMoveFixture(t), vfs.NewMem()
	faults := vfstest.NewFaults(disk)
	if err := m.start(faults); err != nil || !m.append(30) {
		t.Fatal(err)
	}
	m.set.startMove(m.partition(), m.set.dirs[1])
	faults.Fail(vfstest.OpRename, "/one/t-0", 1, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
	if !m.runMove() || DirOf(m.partition()) != m.set.dirs[1] || !m.append(5) {
		t.Fatal("the move did not finish")
	}
	m.set.Checkpoint()
	faults.Clear()
	m.set.Checkpoint()
	if err := m.verify(disk); err != nil {
		t.Error(err)
	}

	faults = vfstest.NewFaults(disk.AfterKill())
	faults.Fail(vfstest.OpAny, "/two", 1, vfstest.Fault{Err: syscall.EIO, Forever: true})
	if err := m.start(faults); err != nil {
		t.Fatal(err)
	}
	if p := m.partition(); !p.Offline() {
		t.Errorf("serves %d of %d records", p.LEO(), m.acked)
	}
}

// If the source cannot be renamed, a start without the destination must not serve that stale source.
func TestMoveDoesNotLeaveAStaleSource(t *testing.T) {
	for _, cause := range []error{syscall.ENOSPC, syscall.EIO, syscall.EACCES} {
		m, disk := newMoveFixture(t), vfs.NewMem()
		faults := vfstest.NewFaults(disk)
		if err := m.start(faults); err != nil || !m.append(30) {
			t.Fatal(err)
		}
		m.set.startMove(m.partition(), m.set.dirs[1])
		faults.Fail(vfstest.OpRename, "/one/t-0", 1, vfstest.Fault{Err: cause, Forever: true})
		m.runMove()
		m.append(5)

		faults = vfstest.NewFaults(disk.AfterKill())
		faults.Fail(vfstest.OpAny, "/two", 1, vfstest.Fault{Err: syscall.EIO, Forever: true})
		if err := m.start(faults); err != nil {
			t.Fatal(err)
		}
		if p := m.partition(); !p.Offline() && p.LEO() != m.acked {
			t.Errorf("%v: serves %d of %d records", cause, p.LEO(), m.acked)
		}
	}
}
