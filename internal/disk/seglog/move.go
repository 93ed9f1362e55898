package seglog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// ErrMoveTarget marks an error in the directory that a log is being moved to. The source log is unaffected.
var ErrMoveTarget = errors.New("cannot write to the target directory of the move")

// targetError marks an error with ErrMoveTarget. It returns nil for nil.
func targetError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrMoveTarget, err)
}

// Move copies a log to another log directory while it is being read and written, and then replaces it with
// the copy (KIP-113). Until then the copy is a future log, in a folder named TOPIC-N.UNIQUE-future as in
// Apache Kafka. It has the same segments as its source, byte for byte; see move_copy.go.
//
// The owner calls Copy until Lag is 0, and then SyncTarget and Finish. To give up the move, the owner calls
// Cancel. The source should not be compacted meanwhile, because each compaction starts the copy again. A Move
// is not safe for concurrent use, except for Target and Lag.
type Move struct {
	source, target *Log
	origins        map[batch.Offset]*segment // by base offset, what the target's segments were copied from
	buf            []byte

	verifyFrom, verifyTo batch.Offset // what verifySource has yet to verify
	targetMu             sync.Mutex   // held by Target, and to replace target
}

// StartMove starts or resumes moving a log from another directory to this one.
func (d *Dir) StartMove(from *Log) (*Move, error) {
	// A startup would report a future log without its source's folder as lost data.
	err := errors.Join(from.CreateOnDisk(), from.folder.syncNames(from.dir.fs, from.dir.path, nameOfFolder))
	if err != nil {
		return nil, err
	}
	m := &Move{source: from}
	if err := m.openTarget(d); err != nil {
		return nil, err
	}
	if m.targetHasLostRecords(m.resume()) {
		return m, m.setTargetAside()
	}
	for _, o := range m.target.snapshotOffsets() { // This drops torn snapshots, so that they are copied again.
		if _, _, err := m.target.LatestProducerSnapshot(o); err != nil {
			return nil, targetError(errors.Join(err, m.Cancel()))
		}
	}
	if m.origins[m.target.active().base] == nil {
		m.verifyFrom, m.verifyTo = m.target.LocalStart(), m.target.EndOffset()
	}
	return m, nil
}

// openTarget opens the future log in d, or creates one.
func (m *Move) openTarget(d *Dir) error {
	s := m.source.spec
	s.Config = m.source.Config()
	to, err := d.openFuture(s)
	if err != nil {
		return targetError(err)
	}
	if err := to.CreateOnDisk(); err != nil {
		return targetError(errors.Join(err, to.Delete()))
	}
	m.targetMu.Lock()
	defer m.targetMu.Unlock()
	m.target, m.origins = to, map[batch.Offset]*segment{}
	return nil
}

// setTargetAside keeps the copy as a stray, and starts a new one.
func (m *Move) setTargetAside() error {
	if err := m.target.renameAndClose(logdir.SuffixDirStray); err != nil {
		return targetError(err)
	}
	m.target.dir.warn("keeping the copy of an interrupted move, because it has records that are damaged or missing in the log",
		"path", m.target.Path())
	return m.openTarget(m.target.dir)
}

// verifySource verifies the source's version of the records that an earlier attempt has copied, before Copy
// discards them. It returns how many bytes it read if limit has stopped it, and 0 when it is done.
func (m *Move) verifySource(limit int) (read int, err error) {
	for m.verifyFrom < min(m.verifyTo, m.source.EndOffset()) {
		if read >= limit {
			return read, nil
		}
		next, n, err := m.source.Scrub(m.verifyFrom, int64(limit))
		if vfs.IsTransient(err) {
			return 0, err
		}
		unreadable := err != nil && ignoreDamage(err) == nil
		if unreadable || m.targetHasLostRecords(m.verifyTo) {
			if err := m.setTargetAside(); err != nil {
				return 0, err
			}
			break
		}
		m.verifyFrom, read = next, read+int(n)
	}
	m.verifyTo = 0
	return 0, nil
}

// targetHasLostRecords reports whether the copy may have the only intact version of some records, because
// the source has a hole, or lacks the segment at which the two differ.
func (m *Move) targetHasLostRecords(differsAt batch.Offset) bool {
	if differsAt < min(m.source.EndOffset(), m.target.EndOffset()) {
		s, err := m.source.Read(differsAt, m.source.EndOffset(), 1, true)
		defer s.Release()
		if err == nil && (s.Len() == 0 || s.seg.base > differsAt) {
			return true
		}
	}
	return slices.ContainsFunc(m.source.Holes(), func(h *HoleError) bool {
		return h.Next > m.target.LocalStart() && h.First < m.target.EndOffset() && !m.target.InHole(h.First)
	})
}

// resume keeps the leading segments of an earlier attempt that still match the source's in name and size.
// Their last batch shows whether the source was truncated and refilled since. Nothing that cheap shows a
// compaction, so a compacted log is copied again. It returns the base of the first segment that was found to
// differ, or else the copy's end.
func (m *Move) resume() batch.Offset {
	segs, end := m.source.segments(), m.target.EndOffset()
	if m.source.Config().Compact || m.source.CleanedOffset() >= 0 {
		return end
	}
	copies := m.copiesFrom(m.source.FirstSegmentBase())
	for i, c := range copies {
		matches := i < len(segs) && segs[i].base == c.base
		if matches && i+1 < len(copies) {
			matches = segs[i].size.Load() == c.size.Load()
		}
		if !matches {
			end = c.base
			break
		}
		m.origins[c.base] = segs[i]
	}
	if !m.haveSameBatch(end - 1) {
		clear(m.origins)
	}
	return end
}

// haveSameBatch reports whether both logs have the same batch at offset o, at the same position.
func (m *Move) haveSameBatch(o batch.Offset) bool {
	var batches [2][]byte
	var positions [2]int64
	for i, l := range [...]*Log{m.source, m.target} {
		s, err := l.Read(o, o+1, 1, true)
		if err != nil || s.Len() == 0 {
			return false
		}
		positions[i] = s.Pos()
		batches[i], err = s.AppendTo(nil)
		s.Release()
		if err != nil {
			return false
		}
	}
	return positions[0] == positions[1] && bytes.Equal(batches[0], batches[1])
}

// Target returns the copy, which is the partition's log after Finish.
func (m *Move) Target() *Log {
	m.targetMu.Lock()
	defer m.targetMu.Unlock()
	return m.target
}

// Lag returns how many offsets the copy is behind the source.
func (m *Move) Lag() batch.Offset { return max(m.source.EndOffset()-m.Target().EndOffset(), 0) }

// SyncTarget completes the copy's derived files, and makes both logs durable. A call before Finish leaves
// little for Finish to do while appends are blocked. ErrChanged from either means that Copy has more to do.
func (m *Move) SyncTarget() error {
	if err := m.copyDerivedFiles(); err != nil {
		return err
	}
	m.flushSource()
	if err := errors.Join(m.target.syncSnapshots(), m.target.Flush()); err != nil {
		return targetError(err)
	}
	return targetError(m.target.dir.saveCheckpoints())
}

// flushSource syncs the source, and only logs a failure, because a log must be able to move off a full disk.
// If the sync call itself has failed, the source refuses all changes, so createSwitchMarker then fails on it,
// which stops the move.
func (m *Move) flushSource() {
	if err := m.source.Flush(); err != nil {
		m.source.dir.warn("cannot sync the source log before completing its move", "log", m.source.Path(), "error", err)
	}
}

// Finish makes the copy the partition's log, and deletes the source. The caller must have prevented all
// changes of the source since a call of Copy that returned 0. After an error the source is still the
// partition's log. The steps are:
//
//  1. Flush both logs, and save the copy's checkpoint entries, since a startup may choose either folder.
//  2. Durably put logdir.FileSwitchMarker into both folders.
//  3. Durably rename the copy to the partition's name. A crash from here on leaves two folders of that name.
//  4. Remove that marker file from the copy, which shows a startup that the copy is the current folder. See
//     switch_marker.go.
//  5. Delete the source.
func (m *Move) Finish() error {
	if m.Lag() > 0 {
		return fmt.Errorf("%s: cannot complete the move: the copy is %d offsets behind", m.source, m.Lag())
	}
	if err := m.SyncTarget(); err != nil {
		return err
	}
	if err := m.copyGaps(); err != nil {
		return err
	}
	if err := m.target.createSwitchMarker(); err != nil {
		return targetError(err)
	}
	err := m.source.createSwitchMarker()
	if err == nil {
		err = targetError(m.target.promoteFuture())
	}
	if err != nil {
		m.source.RemoveSwitchMarker()
		return err
	}
	m.target.RemoveSwitchMarker()
	if err := m.source.Delete(); err != nil {
		m.source.dir.warn("cannot delete the old folder of a log that was moved", "log", m.source.Path(), "error", err)
	}
	return nil
}

// RemainingBytes returns about how much is still to be copied.
func (m *Move) RemainingBytes() (int64, error) {
	size, err := m.source.Size()
	if err != nil {
		return 0, err
	}
	copied, err := m.target.Size()
	return max(size-copied, 0), targetError(err)
}

// ReleaseSpace empties the copy, so that Copy starts again. It keeps a copy that may have the only intact
// version of some records.
func (m *Move) ReleaseSpace() error {
	end := m.target.EndOffset()
	isEmpty := end == m.target.FirstSegmentBase()
	if isEmpty || m.verifyTo > 0 || m.targetHasLostRecords(end) {
		return nil
	}
	src, err := m.readSourceState()
	if err != nil {
		return err
	}
	return m.restart(src.segs[0])
}

// Cancel deletes the copy.
func (m *Move) Cancel() error { return m.target.Delete() }
