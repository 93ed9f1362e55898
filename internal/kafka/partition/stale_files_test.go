package partition

import (
	"io"
	"os"
	"path"
	"slices"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
)

const (
	epochFile     = "/data/t-0/leader-epoch-checkpoint"
	firstSegment  = "/data/t-0/00000000000000000000.log"
	firstTxnIndex = "/data/t-0/00000000000000000000.txnindex"
)

func mustStart(t *testing.T, disk vfs.FS) process {
	t.Helper()
	p, err := startProcess(disk, io.Discard)
	must(t, err)
	return p
}

// fetch appends batches as a follower, and commits them.
func (p process) fetch(t *testing.T, batches ...batch.View) {
	t.Helper()
	for _, v := range batches {
		must(t, p.follower().AppendFetched(p.LEO(), Fetched{Records: v, HighWatermark: v.LastOffset() + 1}))
	}
}

func (p process) truncateTo(t *testing.T, o batch.Offset) {
	t.Helper()
	must(t, p.follower().locked(func() error { return p.truncate(o, false) }))
}

// requireServes compares all that the partition serves with what the model derives from the batches.
func (p process) requireServes(t *testing.T, batches ...batch.View) {
	t.Helper()
	must(t, (&logModel{batches: batches, committed: p.LEO()}).check(p.Partition))
}

func plainBatch(at batch.Offset, epoch batch.Epoch) batch.View {
	return dataBatch(at, epoch, batch.Meta{ProducerID: -1}, 1)
}

func txnBatch(at batch.Offset, epoch batch.Epoch, producer int64, sequence int32) batch.View {
	return dataBatch(at, epoch, batch.Meta{ProducerID: producer, BaseSequence: sequence, Transactional: true}, 1)
}

// saveFile returns a function that restores a file's current content. Earlier releases left such stale files.
func saveFile(t *testing.T, disk vfs.FS, name string) (restore func()) {
	t.Helper()
	b, err := vfs.ReadFile(disk, name)
	must(t, err)
	return func() { must(t, vfs.WriteFile(disk, name, b)) }
}

func TestTruncatedEpochDoesNotSurvive(t *testing.T) {
	disk := vfs.NewMem()
	p := mustStart(t, disk)
	p.fetch(t, plainBatch(0, 1), plainBatch(1, 2))
	must(t, p.dir.Checkpoint(1))
	restore := saveFile(t, disk, epochFile)
	p.truncateTo(t, 1)
	log := []batch.View{plainBatch(0, 1), plainBatch(1, 1), plainBatch(2, 1), plainBatch(3, 3)}
	p.fetch(t, log[1:]...)
	if b, _ := vfs.ReadFile(disk, epochFile); string(b) != "0\n1\n1 0\n" {
		t.Errorf("the epoch file holds %q, want only epoch 1 from offset 0", b)
	}
	mustStart(t, disk.AfterKill()).requireServes(t, log...)
	must(t, p.dir.Close(1))
	restore()
	mustStart(t, disk).requireServes(t, log...)
}

func TestDamagedEpochOfABatchDoesNotSpoilTheOthers(t *testing.T) {
	for _, damaged := range []batch.Epoch{0, 4, 1 << 19} {
		disk := vfs.NewMem()
		p := mustStart(t, disk)
		p.fetch(t, plainBatch(0, 1), plainBatch(1, 1), plainBatch(2, 3), plainBatch(3, 4))
		must(t, p.dir.Close(1))
		overwrite(t, disk, len(plainBatch(0, 1)), plainBatch(1, damaged))
		got, err := mustStart(t, disk).Log().Epochs()
		want := []seglog.EpochEntry{{Epoch: 1, Start: 0}, {Epoch: 3, Start: 2}, {Epoch: 4, Start: 3}}
		if !slices.Equal(got, want) {
			t.Errorf("with epoch %d: Epochs() = %v, %v; want %v", damaged, got, err, want)
		}
	}
}

func overwrite(t *testing.T, disk vfs.FS, pos int, b []byte) {
	t.Helper()
	f, err := disk.OpenFile(firstSegment, os.O_RDWR, 0)
	must(t, err)
	must(t, vfs.WriteSync(f, b, int64(pos)))
}

func TestStaleTransactionIndexIsRebuilt(t *testing.T) {
	for name, tail := range map[string][]batch.View{
		"after the end":   {markerBatch(1, 2, 7, false)},
		"at a record":     {markerBatch(1, 2, 7, false), txnBatch(2, 2, 7, 1), txnBatch(3, 2, 7, 2)},
		"at a commit":     {markerBatch(1, 2, 7, false), txnBatch(2, 2, 7, 1), markerBatch(3, 2, 7, true)},
		"of another's id": {markerBatch(1, 2, 7, true), txnBatch(2, 2, 8, 0), markerBatch(3, 2, 8, false)},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMem()
			p := mustStart(t, disk)
			p.fetch(t, txnBatch(0, 1, 7, 0), plainBatch(1, 1), plainBatch(2, 1), markerBatch(3, 1, 7, false))
			restore := saveFile(t, disk, firstTxnIndex)
			p.truncateTo(t, 1)
			p.fetch(t, tail...)
			must(t, p.dir.Close(1))
			restore()
			mustStart(t, disk).requireServes(t, append([]batch.View{txnBatch(0, 1, 7, 0)}, tail...)...)
		})
	}
}

// killedAfterCommit returns a restarted process whose newest snapshot has a transaction open that has ended.
func killedAfterCommit(t *testing.T, disk vfs.FS) process {
	p := mustStart(t, disk)
	p.fetch(t, txnBatch(0, 1, 7, 0))
	p.snapshotProducers(p.Log(), false)
	p.fetch(t, markerBatch(1, 1, 7, true))
	must(t, p.saveHighWatermark())
	must(t, p.dir.Checkpoint(1))
	return mustStart(t, disk)
}

func requireLastStable(t *testing.T, p process, want batch.Offset) {
	t.Helper()
	p.fetch(t, plainBatch(p.LEO(), 1))
	if p.LSO() != want {
		t.Errorf("the last stable offset is %d, want %d", p.LSO(), want)
	}
}

func TestRetentionKeepsTheProducersOfWhatItDeletes(t *testing.T) {
	disk := vfs.NewMem()
	must(t, killedAfterCommit(t, disk).retainBytes(0))
	p := mustStart(t, disk.AfterPowerLoss(0))
	p.requireServes(t, txnBatch(0, 1, 7, 0), markerBatch(1, 1, 7, true))
	requireLastStable(t, p, 3)
}

func TestRetentionFreesAFullDisk(t *testing.T) {
	faults := vfstest.NewFaults(vfs.NewMem())
	p := killedAfterCommit(t, faults)
	must(t, p.Log().Roll(1))
	faults.Fail(vfstest.OpWrite, "", 1, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
	must(t, p.retainBytes(0))
	faults.Clear()
	if p = mustStart(t, faults); p.Log().FirstSegmentBase() != 2 {
		t.Errorf("FirstSegmentBase() = %d after retention, want 2", p.Log().FirstSegmentBase())
	}
	requireLastStable(t, p, 3)
}

// An earlier release deleted the marker but kept the older snapshot, and copied its open transaction into
// later snapshots.
func TestRevivedTransactionOfAnEarlierReleaseEnds(t *testing.T) {
	disk := vfs.NewMem()
	p := killedAfterCommit(t, disk)
	_, stale, err := p.Log().LatestProducerSnapshot(2)
	must(t, err)
	must(t, p.Log().Roll(1))
	_, err = p.Log().DeleteBefore(2)
	must(t, err)
	must(t, p.Log().Append(1, plainBatch(2, 1)))
	must(t, p.Log().WriteProducerSnapshot(3, stale))
	must(t, p.dir.Close(1))
	requireLastStable(t, mustStart(t, disk), 4)
}

func TestOpenTransactionOutlastsRetentionAndAPowerLoss(t *testing.T) {
	disk := vfs.NewMem()
	p := mustStart(t, disk)
	p.fetch(t, txnBatch(0, 1, 7, 0))
	must(t, p.retainBytes(0))
	requireLastStable(t, mustStart(t, disk.AfterPowerLoss(0)), 1)
}

func TestHighWatermarkOfADeletedTopicIsNotInherited(t *testing.T) {
	disk := vfs.NewMem()
	p := mustStart(t, disk)
	p.fetch(t, plainBatch(0, 1))
	must(t, p.saveHighWatermark())
	must(t, p.Log().Delete())
	log, err := p.dir.Open(p.LogSpec())
	must(t, err)
	must(t, log.Append(1, plainBatch(0, 1)))
	if p = mustStart(t, disk); p.HW() != 0 || p.LEO() != 1 {
		t.Errorf("HW() = %d, LEO() = %d; want 0 and 1", p.HW(), p.LEO())
	}
}

// A replay over a damaged commit marker joins its transaction to the next one, which is aborted.
func TestRepairCorrectsTheTransactionIndexOverAnyCrash(t *testing.T) {
	log := []batch.View{
		txnBatch(0, 1, 7, 0), markerBatch(1, 1, 7, true), txnBatch(2, 1, 7, 1), markerBatch(3, 1, 7, false),
	}
	for n, done := 0, false; !done; n++ {
		disk := vfs.NewMem()
		must(t, mustStart(t, disk).Log().Append(1, log[0]))
		garbage := make([]byte, len(log[1]))
		overwrite(t, disk, len(log[0]), slices.Concat(garbage, log[2], log[3]))
		faults := vfstest.NewFaults(disk)
		p := mustStart(t, faults)
		must(t, p.LoadProducers())
		p.snapshotProducers(p.Log(), false)
		must(t, p.dir.Checkpoint(1))
		faults.HaltAfter(n)
		done = p.Repair(followedEpoch, p.Log().Holes()[0], log[1]) == nil
		for seed := range uint64(4) {
			p := mustStart(t, disk.AfterPowerLoss(seed))
			if holes := p.Log().Holes(); len(holes) > 0 {
				must(t, p.Repair(followedEpoch, holes[0], log[1]))
			}
			p.requireServes(t, log...)
		}
	}
}

// The leader's log was compacted before its topic got cleanup.policy=delete.
func TestGapsAndSparseBatchesWithoutCompaction(t *testing.T) {
	disk := vfs.NewMem()
	p := mustStart(t, disk)
	var log []batch.View
	for at := batch.Offset(0); at < 200; at += 10 {
		v, _ := batch.Build(nil, batch.Meta{ProducerID: -1}, []batch.Record{{}, {OffsetDelta: 4}})
		batch.Stamp(v, at, 1)
		log = append(log, v)
	}
	p.fetch(t, log...)
	p = mustStart(t, disk.AfterPowerLoss(1))
	p.requireServes(t, log...)
	must(t, p.dir.Close(1))
	p = mustStart(t, disk)
	p.truncateTo(t, 35)
	p.requireServes(t, log[:4]...)
}

func TestPowerLossLeavesNoGapInACompactedLog(t *testing.T) {
	disk := vfs.NewMem()
	p := mustStart(t, disk)
	p.fetch(t, plainBatch(0, 1))
	must(t, p.dir.Checkpoint(1))
	for p.Log().SegmentCount() < 2 {
		p.fetch(t, plainBatch(p.LEO(), 1))
	}
	disk = disk.AfterPowerLoss(1)
	f, err := disk.OpenFile(firstSegment, os.O_RDWR, 0)
	must(t, err)
	must(t, f.Truncate(2*int64(len(plainBatch(0, 1)))))
	dir, err := seglog.OpenDir(disk, "/data", seglog.DirOptions{Logger: p.env.Log})
	must(t, err)
	spec := p.LogSpec()
	spec.Config.Compact = true
	log, err := dir.Open(spec)
	if must(t, err); log.EndOffset() != 2 {
		t.Errorf("EndOffset() = %d, want 2, where the gap begins", log.EndOffset())
	}
}

// A deleted marker and the batch after it end a segment, and are damaged. The other replica has compacted
// that batch away, so a repair by Kalda 0.3.0 has left a gap at the segment's end. The cleaner then asks for
// a snapshot there.
func TestASnapshotAtTheEndOfADeletedGapReopensNoTransaction(t *testing.T) {
	disk := vfs.NewMem()
	compacted := func(p process) process {
		p.Config().Log.Compact = true
		p.Log().SetConfig(p.Config().Log)
		return p
	}
	p := compacted(mustStart(t, disk))
	p.fetch(t, txnBatch(0, 1, 7, 0), markerBatch(1, 1, 7, true), plainBatch(2, 1))
	must(t, p.Log().Roll(1))
	p.fetch(t, plainBatch(3, 1))
	must(t, p.Log().SetStart(2))
	must(t, p.saveHighWatermark())
	must(t, p.dir.Checkpoint(1))
	must(t, p.dir.Close(1))
	must(t, vfs.WriteFile(disk, firstSegment, txnBatch(0, 1, 7, 0)))
	snapshots, err := disk.ReadDir(path.Dir(firstSegment))
	must(t, err)
	for _, f := range snapshots {
		if path.Ext(f.Name()) == ".snapshot" {
			must(t, disk.Remove(path.Join(path.Dir(firstSegment), f.Name())))
		}
	}
	p = compacted(mustStart(t, disk))
	must(t, p.SyncProducerSnapshot(3))
	disk = disk.AfterKill()
	p = compacted(mustStart(t, disk))
	must(t, p.LoadProducers())
	requireLastStable(t, p, 5)
}
