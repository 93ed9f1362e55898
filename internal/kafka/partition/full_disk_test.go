package partition

import (
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
)

// Retention on a full disk makes the producers durable first, whichever file operation a crash follows.
func TestRetentionOnAFullDiskKeepsProducersThroughACrash(t *testing.T) {
	for ops, done := 0, false; !done; ops++ {
		h := &randomHistory{rnd: rand.New(rand.NewPCG(1, 0)), disk: vfs.NewMem(), epochStarts: map[batch.Epoch]batch.Offset{}}
		faults := vfstest.NewFaults(h.disk)
		var err error
		h.process, err = startProcess(faults, io.Discard)
		must(t, err)
		h.reserve.Refill()
		for range 20 {
			must(t, h.append())
		}
		must(t, h.follower().AppendFetched(h.LEO(), Fetched{HighWatermark: h.LEO()}))
		h.model.committed, h.model.maxStart = h.LEO(), h.LEO()
		h.disk.SetLimit(h.disk.Usage())
		faults.HaltAfter(ops)
		if done = h.retainBytes(0) == nil; done && h.LogStart() != h.LEO() {
			t.Fatalf("retainBytes(0) left the offsets from %d to %d, want none", h.LogStart(), h.LEO())
		}
		for seed := range uint64(4) {
			model, disk := h.model, h.disk.AfterPowerLoss(seed)
			disk.SetLimit(vfs.Usage{})
			p, err := startProcess(disk, io.Discard)
			must(t, err)
			must(t, model.adoptRecoveredLog(p.Partition, true))
			must(t, model.check(p.Partition))
		}
	}
}

// Without a reserve a crash may forget producers. It must not show aborted records, nor reopen a transaction.
func TestRetentionWithoutAReserveRevivesNoTransaction(t *testing.T) {
	for seed := range uint64(3) {
		for ops, done := 0, false; !done; ops++ {
			h := &randomHistory{rnd: rand.New(rand.NewPCG(seed, 0)), disk: vfs.NewMem()}
			h.epochStarts = map[batch.Epoch]batch.Offset{}
			faults := vfstest.NewFaults(h.disk)
			var err error
			h.process, err = startProcess(faults, io.Discard)
			must(t, err)
			for range 10 {
				must(t, errors.Join(h.append(), h.append(), h.append(), h.snapshot()))
			}
			err = h.follower().AppendFetched(h.LEO(), Fetched{HighWatermark: h.LEO()})
			must(t, errors.Join(err, h.flush()))
			h.disk.SetLimit(h.disk.Usage())
			faults.HaltAfter(ops)
			done = h.retainBytes(int64(seed%3*500)) == nil
			for crash := range uint64(4) {
				disk := h.disk.AfterPowerLoss(crash)
				disk.SetLimit(vfs.Usage{})
				p, err := startProcess(disk, io.Discard)
				must(t, err)
				checkTransactions(t, &h.model, p.Partition)
			}
		}
	}
}

// checkTransactions compares the outcome of each remaining transactional batch with the model's.
func checkTransactions(t *testing.T, m *logModel, p *Partition) {
	t.Helper()
	producers, want := m.derive()
	active, _ := p.ActiveProducers()
	got, err := p.Log().Aborted(p.LogStart(), p.LEO())
	if err != nil || p.LEO() != m.end() {
		t.Fatalf("the log ends at %d, want %d: %v", p.LEO(), m.end(), err)
	}
	open := map[int64]bool{}
	for _, e := range active {
		if open[e.ID] = e.TxnFirstOffset >= 0; open[e.ID] && producers[e.ID].txnFirst < 0 {
			t.Fatalf("ActiveProducers() lists a transaction of producer %d, want it ended", e.ID)
		}
	}
	for _, v := range m.batches {
		id, at := v.ProducerID(), v.BaseOffset()
		if at < p.LogStart() || v.Control() || !v.Transactional() {
			continue
		}
		covers := func(a seglog.AbortedTxn) bool { return a.ProducerID == id && a.First <= at && at < a.Last }
		first := producers[id].txnFirst
		wrongOutcome := slices.ContainsFunc(got, covers) != slices.ContainsFunc(want, covers)
		wronglyClosed := first >= 0 && first <= at && !open[id]
		if wrongOutcome || wronglyClosed {
			t.Fatalf("batch at %d: aborted %v, want %v; open %v", at, got, want, open)
		}
	}
}

// A disk that was full before it had a reserve is emptied too, in a second round if it has no inode either.
func TestRetentionWithoutAReserve(t *testing.T) {
	for _, inodesToo := range []bool{false, true} {
		disk := vfs.NewMem()
		p, err := startProcess(disk, io.Discard)
		must(t, err)
		for offset := int32(0); offset < 40; offset += 2 {
			fetched := Fetched{Records: twoRecordBatch(offset, 0), HighWatermark: 40}
			must(t, p.follower().AppendFetched(p.LEO(), fetched))
		}
		limit, rounds := disk.Usage(), 2
		if !inodesToo {
			limit.Inodes, rounds = 0, 1
		}
		disk.SetLimit(limit)
		for range rounds {
			must(t, p.retainBytes(0))
		}
		p.dir.PurgeDeletedNow()
		if p.snapshotProducers(p.Log(), false); p.LogStart() != 40 || !p.Log().HasProducerSnapshot(40) {
			t.Errorf("inodes too: %v; LogStart() = %d, HasProducerSnapshot(40) = %t; want 40 and true",
				inodesToo, p.LogStart(), p.Log().HasProducerSnapshot(40))
		}
	}
}

// Many idle producers are not written again for each batch of an active one.
func TestSnapshotsGrowWithTheLogNotWithTheProducers(t *testing.T) {
	const producers = 200
	p, err := startProcess(vfs.NewMem(), io.Discard)
	must(t, err)
	config := *p.Config()
	config.Log.SegmentBytes = 1 << 30
	p.SetConfig(&config)
	p.ApplyConfig()
	snapshots := 0
	for i := range 20 * producers {
		v := dataBatch(p.LEO(), 0, batch.Meta{ProducerID: int64(min(i, producers))}, 1)
		must(t, p.follower().AppendFetched(p.LEO(), Fetched{Records: v}))
		if p.snapshotProducers(p.Log(), false); i >= producers && p.Log().HasProducerSnapshot(p.LEO()) {
			snapshots++
		}
	}
	if snapshots != 4 {
		t.Errorf("snapshotProducers() wrote %d snapshots, want 4", snapshots)
	}
}
