package seglog

import (
	"errors"
	"math"

	"github.com/kalda/kalda/internal/disk/segscan"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
	"github.com/kalda/kalda/internal/format/logindex"
)

// segmentRecovery is the one reader that changes a segment. It rebuilds the indexes, and mends the damage
// that it meets; see corrupt_range.go. It runs under the log's mu.
type segmentRecovery struct {
	segmentReader
	log         *Log
	recovery    recovery                   // what a startup has to verify; zero once the log is loaded
	offsetLimit batch.Offset               // the next segment's base, the log's end, or segscan.NoLimit
	verifies    func(*segscan.Header) bool // selects the batches whose checksums are verified

	verifiedFrom int64 // the position of the first such batch, or MaxInt64
	gapLogged    bool
}

func (s *segment) startRecovery(limit batch.Offset) (*segmentRecovery, error) {
	r, err := s.newReader(segscan.Lengths)
	if err != nil {
		return nil, err
	}
	r.Holes = nil // A known hole may have grown.
	return &segmentRecovery{segmentReader: r, log: s.log, offsetLimit: limit, verifiedFrom: math.MaxInt64}, nil
}

// run indexes the batches up to the end of the segment, or up to a tail that only a truncation can remove.
func (c *segmentRecovery) run() error {
	for !c.atEnd() {
		c.Check, c.Limit = segscan.Lengths, c.offsetLimit
		if c.Peek() {
			c.Limit = c.limitFor(&c.Header)
			if c.verifies(&c.Header) {
				c.Check, c.verifiedFrom = segscan.Checksums, min(c.verifiedFrom, c.Pos)
			}
		}
		if c.Next() {
			c.logUnexpectedGap()
			c.reportVerified()
			c.accept(&c.Header)
			continue
		}
		if c.Stop == segscan.NoDamage {
			return c.err()
		}
		if isTail, err := c.mend(); isTail || err != nil {
			return err
		}
	}
	return nil
}

// limitFor returns the offset before which the next batch, b, must end. The log's last batch has no successor
// that could reveal a raised base offset, but two other facts can.
func (c *segmentRecovery) limitFor(b *segscan.Header) batch.Offset {
	isLast := c.offsetLimit == segscan.NoLimit && b.EndPos() == c.Size
	// Without a gap, the batch would end exactly where the clean shutdown recorded the end of the log.
	if isLast && c.recovery.mode == trustAll && c.End+b.Offsets() == c.log.EndOffset() {
		return c.log.EndOffset()
	}
	// An append rolls the log before an offset exceeds the range of the indexes.
	if !c.canHold(b.Last) {
		return min(c.offsetLimit, b.Last)
	}
	return c.offsetLimit
}

// canHold reports whether offset o is low enough for the segment and its indexes.
func (c *segmentRecovery) canHold(o batch.Offset) bool {
	return o < c.offsetLimit && o-c.seg.base <= math.MaxInt32
}

// accept adds a batch to the indexes and the epochs, and continues after it.
func (c *segmentRecovery) accept(b *segscan.Header) {
	c.seg.correctDamagedTimestamp(c.file, b)
	c.seg.indexBatch(b, c.log.cfg.Load().IndexIntervalBytes)
	c.recoverEpoch(b)
	c.Pos, c.End = b.EndPos(), b.Last+1
}

// reportVerified passes the current entry to Spec.OnVerified, if that applies to it.
func (c *segmentRecovery) reportVerified() {
	report := c.log.spec.OnVerified
	if report != nil && c.Check == segscan.Checksums && !c.log.Loaded() {
		report(c.Bytes())
	}
}

// logUnexpectedGap logs only the first gap, because a log that was once compacted may have many.
func (c *segmentRecovery) logUnexpectedGap() {
	b := &c.Header
	followsGap := c.Gap != 0 && b.Pos != 0
	if !followsGap || c.gapLogged {
		return
	}
	if mayBeCompacted := c.Compacted || b.Base <= c.log.CleanedOffset(); mayBeCompacted {
		return
	}
	c.gapLogged = true
	c.log.dir.warn("gap in the offsets of a log that is not compacted: a batch's base offset may be damaged",
		"file", c.seg.filePath(logdir.SuffixLog), "position", b.Pos, "expectedOffset", b.Base-c.Gap, "baseOffset", b.Base)
}

// recoverEpoch records the epoch of a scanned batch if the epoch file may lack it. No checksum covers the
// epoch in a batch's header. So the batch's epoch is ignored where the epoch file is known to be complete:
// before the recovery point, and once the log is loaded.
func (c *segmentRecovery) recoverEpoch(b *segscan.Header) {
	if c.recovery.covers(b.Last) && b.Epoch > c.log.epochs.latest() {
		c.log.epochs.assign(b.Epoch, b.Base)
	}
}

// scan rebuilds the index entries that indexes covers, adds the missing ones, and verifies the
// checksums that batches covers. It returns the offset after the last batch, and false if it truncated the
// segment. nextBase is the next segment's base offset, or MaxInt64. batches also says where damage may be
// mended, and from which batches leader epochs are recovered.
func (s *segment) scan(indexes, batches recovery, nextBase batch.Offset) (batch.Offset, bool, error) {
	c, err := s.startRecovery(nextBase)
	if err != nil {
		return 0, false, err
	}
	defer c.close()
	c.recovery = batches
	info, err := c.file.Stat()
	if err != nil {
		return 0, false, err
	}
	c.Size = info.Size()
	s.size.Store(c.Size)
	if c.Pos, err = s.trimIndexes(c.file, indexes); err != nil {
		return 0, false, err
	}
	if c.Pos > 0 && c.Peek() { // The index has confirmed this base offset.
		c.End = c.Header.Base
	}
	c.verifies = func(b *segscan.Header) bool { return batches.covers(b.Last) }
	if batches.mode == verifyTails {
		c.verifies = func(b *segscan.Header) bool { return b.Pos >= c.Size-tailVerifyBytes }
		if err := c.findUnsavedEpochs(); err != nil {
			return 0, false, err
		}
	}
	if err := c.run(); err != nil {
		return 0, false, err
	}
	switch {
	case batches.mode != verifyTails:
		s.syncedBytes = min(c.Pos, c.verifiedFrom)
	case c.atEnd() && c.End <= batches.from: // Nothing was appended after the recovery point.
		s.syncedBytes = c.Size
	}
	if c.atEnd() {
		return c.End, true, nil
	}
	return c.End, false, c.truncateTail()
}

// truncateTail truncates the segment where run has stopped. The steps are:
//
//  1. Fail if the log is standalone and an intact batch would be lost.
//  2. Durably copy the tail to a .damaged file, if it contains an intact batch.
//  3. Truncate and sync the log file. A crash before this leaves the segment as it was.
//  4. Truncate the transaction index.
func (c *segmentRecovery) truncateTail() error {
	l, s := c.log, c.seg
	if err := c.checkSafeToTruncate(); err != nil {
		return err
	}
	if err := c.saveTailAsDamagedFile(); err != nil {
		return err
	}
	l.recordShortening()
	l.dir.warn("truncating a segment after its last valid batch", "file", s.filePath(logdir.SuffixLog),
		"position", c.Pos, "bytes", c.Size-c.Pos)
	if err := s.truncateAndSync(c.file, c.Pos); err != nil {
		return err
	}
	s.size.Store(c.Pos)
	return s.txn.truncateTo(s, c.End)
}

// trimIndexes keeps the plausible index entries that r trusts, and returns the position of the
// last indexed batch, where a scan can resume. It also truncates the transaction index likewise. If the
// batches contradict the last entry of the offset index or the time index, it empties both and returns 0.
func (s *segment) trimIndexes(h *handle, r recovery) (pos int64, err error) {
	size := s.size.Load()
	if err := s.dropInvalidIndexEntries(r, size); err != nil {
		return 0, err
	}
	s.newest.loaded = true
	s.offsetIndex.dirty, s.timeIndex.dirty = true, true // The previous run may not have synced them.
	if e, ok, err := s.offsetIndex.last(); err != nil {
		return 0, err
	} else if ok {
		if ok, err = s.confirmsBaseOffset(h, e); err != nil {
			return 0, err
		} else if ok {
			pos = e.Val
		}
	}
	e, ok, err := s.timeIndex.last()
	if err != nil {
		return 0, err
	}
	if pos > 0 && ok {
		if ok, err = s.confirmsTimeEntry(e); err != nil {
			return 0, err
		}
		s.newest.setFromIndex(e.Key, s.base+batch.Offset(e.Val))
		s.lastIndexedTime = e.Key
	}
	if pos == 0 || !ok {
		return 0, s.clearIndexes()
	}
	first, ok, err := segscan.ReadHeader(h, 0, size)
	if ok {
		s.firstBatchTime = first.MaxTimestamp
	}
	return pos, err
}

// dropInvalidIndexEntries truncates each index at the first entry that is out of order, points to a position
// at or after size, or belongs to a batch that r verifies.
func (s *segment) dropInvalidIndexEntries(r recovery, size int64) error {
	if r.mode == trustAll {
		if err := s.offsetIndex.load(); err != nil {
			return err
		}
		return s.timeIndex.load()
	}
	trustedUpTo, checkBytes := r.from, math.MaxInt
	if r.mode == verifyTails {
		trustedUpTo, checkBytes = math.MaxInt64, indexCheckBytes
	}
	if err := s.txn.truncateTo(s, trustedUpTo); err != nil {
		return err
	}
	limit := int64(trustedUpTo - s.base)
	// A preallocated index ends in zeros. No real entry is zero, because the first batch of a segment gets no
	// entry.
	if err := s.offsetIndex.keepWhile(checkBytes, func(prev, e logindex.Entry) bool {
		return e.Key > prev.Key && e.Val > max(prev.Val, 0) && e.Key < limit && e.Val < size
	}); err != nil {
		return err
	}
	if err := s.timeIndex.keepWhile(checkBytes, func(prev, e logindex.Entry) bool {
		return e.Key > max(prev.Key, 0) && e.Val >= max(prev.Val, 0) && e.Val < limit
	}); err != nil || r.mode == verifyTails {
		return err
	}
	// A power loss may have lost more entries of the time index than of the offset index. The offset index is
	// shortened to match, so that the scan resumes where the time index ends.
	newest, _, err := s.timeIndex.last()
	if err != nil {
		return err
	}
	return s.offsetIndex.keepWhile(checkBytes, func(_, e logindex.Entry) bool { return e.Key <= newest.Val })
}

// clearIndexes empties both indexes and resets the largest timestamp, so that a scan can rebuild them.
func (s *segment) clearIndexes() error {
	s.newest.mu.Lock()
	defer s.newest.mu.Unlock()
	s.rememberMaxTime()
	s.bytesSinceIndexEntry, s.lastIndexedTime = 0, -1
	s.newest.reset()
	if err := s.offsetIndex.clear(); err != nil {
		return err
	}
	return s.timeIndex.clear()
}

// reindex rebuilds the indexes of a segment from its batch headers, and repairs the damage that those
// headers show.
func (s *segment) reindex() error { return s.rescan(math.MaxInt64) }

// rescan is like reindex, and also verifies the checksums from file position verifyFromPos on.
func (s *segment) rescan(verifyFromPos int64) error {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	return s.rescanLocked(verifyFromPos)
}

func (s *segment) rescanLocked(verifyFromPos int64) error {
	l := s.log
	if !s.isCurrent() || l.life.isClosed() {
		return nil // The segment was truncated or deleted meanwhile.
	}
	c, err := s.startRecovery(min(s.scanRange(nil).Limit, l.EndOffset()))
	if err != nil {
		return err
	}
	defer c.close()
	// A reader verifies whichever legacy message it starts at, so any of them may be the reported damage.
	c.verifies = func(b *segscan.Header) bool { return b.Pos >= verifyFromPos || b.Magic < 2 }
	defer l.saveDamageHintsLocked()
	if err := s.pinMaxTime(); err != nil {
		return err
	}
	if err = s.clearIndexes(); err == nil {
		err = c.run()
	}
	if err == nil && !c.atEnd() { // Readers may be using the segment, so its tail is not truncated.
		err = c.err()
	}
	s.unpinMaxTime(err == nil)
	if err != nil {
		return l.failOnSyncError(err)
	}
	s.indexCorrupt.Store(false)
	if s == l.active() {
		return nil
	}
	return s.seal()
}

// repairBackoffMs is how long readers wait before they repeat a repair that failed.
const repairBackoffMs = 10_000

// mendDamage rescans the segment if err is a reader's report of damage, and reports whether to read again. A
// rescan reads the whole segment, so one that has failed is not repeated at once, and never if the damage
// itself made it fail. Standalone logs are never mended.
func mendDamage(err error) bool {
	damage, ok := errors.AsType[*damageError](err)
	if !ok {
		return false
	}
	s, dir := damage.seg, damage.seg.log.dir
	if dir.standalone || dir.now() < s.nextRepairMs.Load() {
		return false
	}
	if err = s.reindex(); err == nil {
		return true
	}
	next := dir.now() + repairBackoffMs
	if errors.Is(err, ErrCorrupt) {
		next = math.MaxInt64
	} else {
		damage.cause = errors.Join(damage.cause, err) // The reader's caller must learn of a failing disk.
	}
	if s.nextRepairMs.Swap(next) == 0 {
		dir.opts.Logger.Error("cannot repair a damaged segment: reads that reach the damage will fail", "error", err)
	}
	return false
}
