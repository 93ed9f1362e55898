package seglog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/kalda/kalda/internal/format/batch"
)

// Holes returns the known damaged ranges after the start of the log, in order. They are read-only.
func (l *Log) Holes() []*HoleError {
	p := l.holes.Load()
	if p == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(*p), func(h *HoleError) bool { return h.Next <= l.StartOffset() })
}

// InHole reports whether offset o lies in a known damaged range.
func (l *Log) InHole(o batch.Offset) bool {
	hole := l.hole(o)
	return hole != nil && hole.First <= o
}

// WasDamagedAfter reports whether a hole has ended after offset o since the log was opened, even one that is
// repaired by now.
func (l *Log) WasDamagedAfter(o batch.Offset) bool { return batch.Offset(l.lastDamage.Load()) > o }

// Scrub verifies about maxBytes of batches from an offset on, and adds any damage to Holes. It returns where
// to continue, also after an error, and how many bytes it read.
func (l *Log) Scrub(from batch.Offset, maxBytes int64) (next batch.Offset, read int64, err error) {
	err = l.wake()
	end, segs := l.EndOffset(), l.segments()
	from = max(from, l.StartOffset())
	i := floorSegment(segs, from)
	if err != nil || from >= end || i < 0 {
		return max(from, end), 0, err
	}
	if hole := l.hole(from); hole != nil && hole.First <= from {
		return hole.Next, 0, nil
	}
	s := segs[i]
	if i+1 < len(segs) {
		end = segs[i+1].base
	}
	h, err := s.open()
	if err != nil {
		return end, 0, l.fault("scrub", err)
	}
	defer h.release()
	size := s.size.Load()
	pos, err := s.position(from)
	overlap := false
	if next = from; err == nil {
		chunk := min(max(maxBytes, peek), scrubChunk) // Less than a header would look like damage.
		pos, err = walkChunks(h, pos, size, chunk, func(hd *header, b []byte) bool {
			overlap = hd.base < next && (read > 0 || s.startsTooEarly(hd))
			if overlap || read >= maxBytes || hd.last < next || hd.last >= end || batch.VerifyEntry(b) != nil {
				return false
			}
			next, read = hd.last+1, read+hd.size
			return true
		})
	}
	switch {
	case err != nil && !errors.Is(err, ErrCorrupt):
		return end, read, l.fault("scrub", err)
	case overlap: // The next call would not see both batches.
	case err == nil && (pos >= size || next == end):
		return end, read, nil
	case read > 0: // if damage stopped the walk, the next call begins with it
		return next, read, nil
	}
	return end, size - pos, l.fault("scrub", l.rescan(s, pos))
}

// ScrubRange verifies the batches from one offset to another, and some after that.
func (l *Log) ScrubRange(from, to batch.Offset) (err error) {
	for from < to && err == nil {
		var next batch.Offset
		if next, _, err = l.Scrub(from, scrubChunk); next <= from { // The log was truncated meanwhile.
			break
		}
		from = next
	}
	return err
}

// scrubChunk is how much Scrub reads at once.
const scrubChunk = 128 << 10

// Splice replaces a hole with the entries that another replica holds for its offsets. If replay is set, the
// owner must build its producer state again, even after an error, because it may stem from the damaged
// bytes. inTxn says that a transaction is open at the hole, and always causes that: a replay corrects no
// abort that spans a hole. Splice may roll the log, so the caller holds the same locks as for Append.
func (l *Log) Splice(now int64, hole *HoleError, entries []byte, inTxn bool) (replay bool, err error) {
	if l.hole(hole.First) != hole {
		return false, l.fault("splice", ErrChanged)
	}
	if replay, err = l.checkSplice(hole, entries); err != nil {
		return false, l.fault("splice", err)
	}
	if replay = replay || inTxn; !replay && len(entries) > 0 {
		if replay, err = l.misleadsReplay(hole, entries); err != nil {
			return false, err
		}
	}
	stale, err := l.staleAborts(hole, entries)
	if err != nil {
		return false, l.fault("splice", err)
	}
	if err := l.markUncleaned(hole.First); err != nil {
		return false, l.fault("splice", err)
	}
	done := false
	if len(stale) == 0 { // Only a rewrite changes the batches and the transaction index together.
		done, err = l.spliceInPlace(hole, entries, replay)
	}
	if err == nil && !done {
		err = l.spliceByRewrite(now, hole, entries, stale, replay)
	}
	if err != nil {
		return replay, l.fault("splice", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.holes.Store(new(slices.DeleteFunc(l.Holes(), func(h *HoleError) bool { return h == hole })))
	return replay, l.fault("splice", l.correctEpochs())
}

// checkSplice verifies that the entries fit the hole, and reports whether any is part of a transaction.
func (l *Log) checkSplice(hole *HoleError, entries []byte) (transactional bool, err error) {
	next := hole.First
	for len(entries) > 0 {
		h, ok := parseHeader(entries, 0, int64(len(entries)))
		if !ok || h.base < next || h.last >= hole.Next || batch.VerifyEntry(entries[:h.size]) != nil {
			return false, fmt.Errorf("%w: the copy has no valid batch within offsets %d to %d", ErrCorrupt,
				next, hole.Next-1)
		}
		transactional = transactional || h.producer && batch.View(entries).Transactional()
		next, entries = h.last+1, entries[h.size:]
	}
	return transactional, nil
}

// correctEpochs follows a splice. A recovery that met the hole before the epoch file had the epochs that
// begin in it has missed them, or let them begin too late. The caller holds mu.
func (l *Log) correctEpochs() error {
	before := l.epochs.entries()
	err := l.verifyEpochs()
	if n := len(before); n > 0 && before[n-1].Start == l.EndOffset() { // A leader's epoch may have no batch yet.
		l.epochs.assign(before[n-1].Epoch, before[n-1].Start)
	}
	return err
}

// misleadsReplay reports whether the hole's damaged header gives another producer state than the entries do.
func (l *Log) misleadsReplay(hole *HoleError, entries []byte) (misleads bool, err error) {
	var producers []batch.View
	for b, rest, err := batch.NextEntry(entries); err == nil; b, rest, err = batch.NextEntry(rest) {
		if v := batch.View(b); !batch.IsLegacy(b) && v.ProducerID() >= 0 {
			producers = append(producers, v)
		}
	}
	misleads = len(producers) > 0
	err = l.VisitHeaders(hole.First, func(v batch.View) error {
		switch {
		case v.BaseOffset() < hole.First:
			return nil
		case v.BaseOffset() >= hole.Next:
		case len(producers) == 1:
			const attributes = 21 // the position of the first field that the checksum covers
			misleads = !bytes.Equal(v[attributes:batch.HeaderSize], producers[0][attributes:batch.HeaderSize])
		default:
			misleads = misleads || v.ProducerID() >= 0 || v.Transactional()
		}
		return io.EOF
	})
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return misleads, err
}

// spliceInPlace overwrites the damaged bytes if the copy has their size, as it has unless the replicas were
// compacted differently. A crash in the middle leaves a smaller hole.
func (l *Log) spliceInPlace(hole *HoleError, entries []byte, replay bool) (done bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	segs := l.segments()
	i := floorSegment(segs, hole.First)
	if err := l.usable(); err != nil || i < 0 {
		return false, errors.Join(ErrChanged, err)
	}
	s := segs[i]
	h, err := s.open()
	if err != nil {
		return false, err
	}
	defer h.release()
	// Rewriting the segment for another hole may have moved this one.
	hd, ok, err := headerAt(h, hole.Pos, s.size.Load())
	if err != nil || !ok || hd.last != hole.Next-1 || hd.size != int64(len(entries)) {
		return false, err
	}
	if replay {
		if err := l.dropSnapshotsAfter(hole.First); err != nil {
			return false, err
		}
	}
	if _, err := h.WriteAt(entries, hole.Pos); err != nil {
		return false, err
	}
	if err := s.syncBatches(); err != nil {
		return false, l.failOnSyncError(err)
	}
	return true, l.rescanLocked(s, s.size.Load())
}

// spliceByRewrite replaces the hole's segment as a compaction would.
func (l *Log) spliceByRewrite(
	now int64, hole *HoleError, entries []byte, stale []AbortedTxn, replay bool,
) error {
	if hole.First >= l.active().base {
		if err := l.Roll(now); err != nil {
			return err
		}
	}
	if replay { // after the roll, which writes a snapshot
		l.mu.Lock()
		err := l.dropSnapshotsAfter(hole.First)
		l.mu.Unlock()
		if err != nil {
			return err
		}
	}
	c, err := l.StartCleaning(readAhead)
	if err != nil {
		return err
	}
	w, err := c.Rewrite(max(floorSegment(c.segs, hole.First), 0), 1)
	if err != nil {
		return err
	}
	if err := w.copyAround(hole, entries, stale); err != nil {
		w.Discard()
		return err
	}
	return w.Finish()
}

// copyAround copies the one old segment and its aborted transactions, with entries in place of the hole. It
// leaves out the stale ones.
func (w *Rewriting) copyAround(hole *HoleError, entries []byte, stale []AbortedTxn) error {
	s := w.old[0]
	aborted, err := s.txn.load(s)
	if err != nil {
		return err
	}
	aborted = slices.DeleteFunc(slices.Clone(aborted), func(t AbortedTxn) bool {
		return slices.Contains(stale, t)
	})
	h, err := s.open()
	if err != nil {
		return err
	}
	defer h.release()
	var failed error
	pos, err := walkBatches(h, 0, s.size.Load(), func(hd *header, b []byte) bool {
		if hd.last >= hole.First && hd.last < hole.Next {
			b, entries = entries, nil
		}
		for failed = w.Append(b); failed == nil && len(aborted) > 0 && aborted[0].Last <= hd.last; {
			failed, aborted = w.Aborted(aborted[0]), aborted[1:]
		}
		return failed == nil
	})
	if err = errors.Join(err, failed); err == nil && (pos < s.size.Load() || len(entries) > 0) {
		err = fmt.Errorf("%s: %w: new damage at position %d", s.name(suffixLog), ErrCorrupt, pos)
	}
	return err
}
