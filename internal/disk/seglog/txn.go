package seglog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"sort"
	"sync"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// AbortedTxn is an entry of a transaction index: an aborted transaction that ended in the segment.
type AbortedTxn struct {
	ProducerID int64
	First      batch.Offset // of the transaction's records
	Last       batch.Offset // its marker
	LastStable batch.Offset // the last stable offset when it ended
}

const txnWidth = 34

func appendTxn(b []byte, t AbortedTxn) []byte {
	be := binary.BigEndian
	b = be.AppendUint16(b, 0)
	b = be.AppendUint64(b, uint64(t.ProducerID))
	b = be.AppendUint64(b, uint64(t.First))
	b = be.AppendUint64(b, uint64(t.Last))
	return be.AppendUint64(b, uint64(t.LastStable))
}

// decodeTxns reads a transaction index. A half-written entry at the end is left out.
func decodeTxns(b []byte) ([]AbortedTxn, error) {
	be := binary.BigEndian
	out := make([]AbortedTxn, 0, len(b)/txnWidth)
	// A marker follows a record, so none is at offset 0. The zeros that a power cut leaves must not pass for
	// an abort of producer 0.
	var previous batch.Offset
	for ; len(b) >= txnWidth; b = b[txnWidth:] {
		t := AbortedTxn{
			ProducerID: int64(be.Uint64(b[2:])), First: batch.Offset(be.Uint64(b[10:])),
			Last: batch.Offset(be.Uint64(b[18:])), LastStable: batch.Offset(be.Uint64(b[26:])),
		}
		if be.Uint16(b) != 0 || t.First < 0 || t.Last < t.First || t.Last <= previous {
			return out, fmt.Errorf("%w: transaction index entry %d", ErrCorrupt, len(out))
		}
		out, previous = append(out, t), t.Last
	}
	return out, nil
}

// txnIndex is a segment's aborted transactions. Most segments have none, and no file.
type txnIndex struct {
	mu      sync.Mutex
	exists  bool // the file does
	loaded  bool
	dirty   bool
	all     []AbortedTxn
	late    bool         // see syncLateAborts; guarded by the log's mu
	pending []AbortedTxn // not in the file yet

	earliest []batch.Offset // the lowest First of each txnBlock entries of all; filled by readers
}

// replace sets the entries that are in memory.
func (x *txnIndex) replace(all []AbortedTxn, loaded bool) {
	x.all, x.loaded, x.earliest = all, loaded, nil
}

func (x *txnIndex) load(s *segment) ([]AbortedTxn, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.loadWithPending(s)
}

func (x *txnIndex) loadWithPending(s *segment) ([]AbortedTxn, error) {
	all, err := x.loadLocked(s)
	for _, t := range x.pending {
		if len(all) == 0 || all[len(all)-1].Last < t.Last {
			all = append(slices.Clip(all), t)
		}
	}
	return all, err
}

func (x *txnIndex) loadLocked(s *segment) ([]AbortedTxn, error) {
	if x.loaded || !x.exists {
		return x.all, nil
	}
	s.log.naming.RLock()
	b, err := vfs.ReadFile(s.fs(), s.name(suffixTxn))
	s.log.naming.RUnlock()
	if err != nil && !os.IsNotExist(err) {
		return nil, err
	}
	all, err := decodeTxns(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.name(suffixTxn), err)
	}
	x.replace(all, true)
	return all, nil
}

// add appends a transaction unless it is known, as on a replay. Its marker is already in the log, so the
// entry is kept in memory if it cannot be written: without it, readers would take the records for committed.
func (x *txnIndex) add(s *segment, t AbortedTxn) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.pending, x.dirty = append(x.pending, t), true
	return x.writePending(s)
}

// writePending moves the pending entries to the file. Under mu.
func (x *txnIndex) writePending(s *segment) error {
	for ; len(x.pending) > 0; x.pending = x.pending[1:] {
		if _, err := x.loadLocked(s); err != nil {
			return err
		}
		t := x.pending[0]
		if n := len(x.all); n > 0 && x.all[n-1].Last >= t.Last {
			if err := x.correct(s, t); err != nil {
				return err
			}
			continue
		}
		f, err := s.fs().OpenFile(s.name(suffixTxn), os.O_RDWR|os.O_CREATE, 0o644)
		if err != nil {
			return err
		}
		x.exists, x.loaded = true, true
		_, err = f.WriteAt(appendTxn(nil, t), int64(len(x.all)*txnWidth))
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
		x.all = append(x.all, t)
	}
	return nil
}

// correct inserts or replaces an entry in the middle of the index, as a replay after a repair may. Under mu.
func (x *txnIndex) correct(s *segment, t AbortedTxn) error {
	i := sort.Search(len(x.all), func(i int) bool { return x.all[i].Last >= t.Last })
	if old := x.all[i]; old.Last == t.Last {
		hole := s.log.hole(min(old.First, t.First))
		overDamage := hole != nil && hole.First <= t.Last // The replay may have missed a batch or a marker.
		if overDamage || old.First == t.First && old.ProducerID == t.ProducerID && old.LastStable <= t.LastStable {
			return nil
		}
	}
	rest := x.all[i:]
	if rest[0].Last == t.Last {
		rest = rest[1:]
	}
	return x.rewrite(s, slices.Concat(x.all[:i], []AbortedTxn{t}, rest))
}

// narrow raises the first offset of the entry for a marker, if there is one.
func (x *txnIndex) narrow(s *segment, marker, first batch.Offset) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if err := x.writePending(s); err != nil {
		return err
	}
	all, err := x.loadLocked(s)
	i := sort.Search(len(all), func(i int) bool { return all[i].Last >= marker })
	if err != nil || i == len(all) || all[i].Last != marker || all[i].First >= first {
		return err
	}
	all = slices.Clone(all)
	all[i].First = first
	return x.rewrite(s, all)
}

// rewrite replaces the file and the entries in memory. Under mu.
func (x *txnIndex) rewrite(s *segment, all []AbortedTxn) error {
	if err := vfs.WriteFile(s.fs(), s.name(suffixTxn), EncodeAborted(all)); err != nil {
		return err
	}
	x.replace(all, true)
	return nil
}

// keep cuts the index to transactions that ended before o, and to what can be read of it.
func (x *txnIndex) keep(s *segment, o batch.Offset) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.exists {
		return nil
	}
	f, err := s.fs().OpenFile(s.name(suffixTxn), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	b, err := vfs.ReadFile(s.fs(), s.name(suffixTxn))
	if err != nil {
		return err
	}
	all, _ := decodeTxns(b) // what follows a bad entry is made again by the replay
	all = slices.DeleteFunc(all, func(t AbortedTxn) bool { return t.Last >= o })
	x.replace(all, true)
	x.dirty = true
	return f.Truncate(int64(len(all) * txnWidth))
}

// sync writes the entries that add could not, and makes the file durable.
func (x *txnIndex) sync(s *segment) error {
	if !x.isDirty() {
		return nil
	}
	f, err := s.fs().OpenFile(s.name(suffixTxn), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	x.mu.Lock()
	err = x.writePending(s)
	x.dirty = err != nil
	x.mu.Unlock()
	if err != nil {
		return err
	}
	return syncFailure(f.Sync())
}

// writeTxnIndexes writes the entries that AppendAborted could not. It must succeed before a producer
// snapshot is written, because a restart only finds the aborts after the newest snapshot again.
func (l *Log) writeTxnIndexes() error {
	for _, s := range l.segments() {
		s.txn.mu.Lock()
		err := s.txn.writePending(s)
		s.txn.mu.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

// syncLateAborts makes the entries durable that were added after a flush had passed their markers, as by a
// replay. It must succeed before a producer snapshot is written: recovery believes a snapshot at the recovery
// point, and would never find those aborts again. The caller holds mu.
func (l *Log) syncLateAborts() error {
	for _, s := range l.segments() {
		if !s.txn.late {
			continue
		}
		s.txn.mu.Lock()
		s.txn.dirty = true // A flush that is still running may have cleared it.
		s.txn.mu.Unlock()
		if err := errors.Join(s.txn.sync(s), l.dir.fs.SyncDir(l.Path())); err != nil {
			return err
		}
		s.txn.late = false
	}
	return nil
}

// AppendAborted records that a transaction was aborted by the marker at t.Last, which is in the log.
// A replay may repeat it.
func (l *Log) AppendAborted(t AbortedTxn) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	segs := l.segments()
	i := floorSegment(segs, t.Last)
	if i < 0 {
		return fmt.Errorf("%s: aborted transaction at %d, the log starts later", l, t.Last)
	}
	l.namesDirty = true
	if t.Last < max(l.flushingTo, l.RecoveryPoint()) {
		segs[i].txn.late = true
	}
	return l.fault("write transaction index", segs[i].txn.add(segs[i], t))
}

// NarrowAborted makes the transaction that a marker aborts begin no earlier than offset first. It does
// nothing if the index has no abort for that marker.
func (l *Log) NarrowAborted(marker, first batch.Offset) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	segs := l.segments()
	i := floorSegment(segs, marker)
	if err := l.usable(); err != nil || i < 0 {
		return err
	}
	return l.fault("write transaction index", segs[i].txn.narrow(segs[i], marker, first))
}

// isEmpty reports whether the segment is known to have no aborted transaction.
func (x *txnIndex) isEmpty() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return !x.exists && len(x.pending) == 0
}

func (x *txnIndex) isDirty() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.dirty
}
