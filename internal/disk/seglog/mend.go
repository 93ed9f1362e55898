package seglog

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"slices"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// Damage in the middle of a partition's log, with good batches behind it, is kept: cutting it off would take
// those with it. It is mended as far as the frame: the header's first fields are written so that whoever
// walks over the log steps over the damage, and its checksum goes on failing. If the damage was in those
// fields alone, which the checksum doesn't cover, the batch is whole again. See docs/adr/0009-damage.md.

// HoleError tells of damaged batches that were kept where they are: what they held can't be read.
type HoleError struct {
	File        string
	Pos, End    int64        // the damaged bytes
	First, Next batch.Offset // held the offsets First to Next-1
}

func (e *HoleError) Error() string {
	return fmt.Sprintf("%s: %v: damaged from position %d to %d: offsets %d to %d can't be read", e.File,
		ErrCorrupt, e.Pos, e.End, e.First, e.Next-1)
}

// Behind is the offset to go on at.
func (e *HoleError) Behind() batch.Offset { return e.Next }

// Unwrap is ErrCorrupt.
func (e *HoleError) Unwrap() error { return ErrCorrupt }

// hole finds the first known hole that ends after offset o; nil if there is none.
func (l *Log) hole(o batch.Offset) *HoleError {
	if p := l.holes.Load(); p != nil {
		for _, h := range *p {
			if h.Next > o {
				return h
			}
		}
	}
	return nil
}

// addHole notes a hole, once, and tells of it. It takes the place of those that it overlaps: they were found
// when less was known. The caller holds mu.
func (l *Log) addHole(h *HoleError) {
	var all []*HoleError
	if p := l.holes.Load(); p != nil {
		all = slices.Clone(*p)
	}
	if slices.ContainsFunc(all, func(x *HoleError) bool { return x.First == h.First && x.Next == h.Next }) {
		return
	}
	all = slices.DeleteFunc(all, func(x *HoleError) bool { return x.First < h.Next && x.Next > h.First })
	at, _ := slices.BinarySearchFunc(all, h.First, func(x *HoleError, o batch.Offset) int {
		return int(x.First - o)
	})
	all = slices.Insert(all, at, h)
	l.lastDamage.Store(max(l.lastDamage.Load(), int64(h.Next)))
	l.holes.Store(&all)
	l.holeChanges++
	l.dir.o.Logger.Error("damaged records in the log: they can't be read, what is before and behind them can; kalda doctor tells more", "file", h.File, "position", h.Pos, "bytes", h.End-h.Pos,
		"firstOffset", h.First, "lastOffset", h.Next-1)
}

// dropHoles forgets the holes from offset o on.
func (l *Log) dropHoles(o batch.Offset) {
	if p := l.holes.Load(); p != nil {
		left := slices.DeleteFunc(slices.Clone(*p), func(h *HoleError) bool { return h.First >= o })
		l.holes.Store(&left)
	}
}

// What mend says of a place, besides where to go on.
const (
	nothing   = -1 // is behind it: to be cut
	startOver = -2 // a batch before it was corrected
)

// mostCorrected is how many base offsets of one segment are put right: more are no flipped bits.
const mostCorrected = 16

// mend looks at what a scan didn't take at pos.
func (l *Log) mend(h *handle, c *scan, pos int64) (int64, error) {
	pos, err := c.blame(h, pos)
	if err != nil {
		return 0, err
	}
	at, next, err := l.behind(h, c, pos)
	if err != nil || at < 0 && next < 0 {
		return nothing, err
	}
	// A raised base offset makes the end look later than it is.
	if raised := c.back && c.gapPos >= 0 && !l.unsynced(c.gapEnd); l.unsynced(c.end) && !raised {
		return nothing, l.countLost(h, c, pos)
	}
	if c.back {
		return l.correct(h, c, pos)
	}
	if at < 0 {
		if at = c.s.size.Load(); at-pos < batch.HeaderSize {
			return nothing, nil // too little to be framed as a batch
		}
	}
	return l.fillHole(h, c, HoleError{File: c.s.name(suffixLog), Pos: pos, End: at, First: c.end, Next: next})
}

// blame finds the damaged batch of a place where a walk stopped: the one there, or the one before it, whose
// length may have led astray if it was believed by its header.
func (c *scan) blame(h *handle, pos int64) (int64, error) {
	if c.prev.size > 0 && c.prev.pos+c.prev.size == pos {
		good, err := whole(h, &c.prev)
		if err != nil {
			return pos, err
		}
		if !good {
			pos, c.end, c.back = c.prev.pos, c.before, false // its base offset may be damaged, too
			if c.gapPos == pos {
				c.gapPos = -1
			}
		}
	}
	if c.back {
		hd, ok, err := headerAt(h, pos, c.s.size.Load())
		if err == nil && ok {
			c.back, err = whole(h, &hd)
		}
		return pos, err
	}
	return pos, nil
}

// whole says whether a batch passes its checksum.
func whole(h *handle, hd *header) (bool, error) {
	raw := make([]byte, hd.size)
	if err := readFull(h.File, raw, hd.pos); err != nil {
		return false, err
	}
	return batch.VerifyEntry(raw) == nil, nil
}

// isIntactLegacy tells a message of format 0 or 1 from a batch with a damaged magic byte. Old formats can
// follow the current one after a format downgrade, or where a cleaner converted only some entries.
func isIntactLegacy(h *handle, hd *header) bool {
	if hd.magic == 2 || !hasLegacyLengths(h, hd) {
		return false
	}
	ok, err := whole(h, hd)
	return ok && err == nil
}

// unsynced says that the machine may have stopped before what is at offset o was on the disk: damage there is
// what a power cut leaves.
func (l *Log) unsynced(o batch.Offset) bool {
	return o >= l.unsyncedFrom
}

// behind finds what shows that the damage at pos isn't the log's torn end: the position and the base offset
// of the next good batch in this segment; or position -1 and the offset up to which the log is known to have
// been. Both -1: nothing.
func (l *Log) behind(h *handle, c *scan, pos int64) (at int64, next batch.Offset, err error) {
	size := c.s.size.Load()
	first, ok, err := headerAt(h, pos, size)
	if err != nil {
		return -1, -1, err
	}
	if c.back && ok {
		return pos, first.base, nil
	}
	from := pos + 1
	if ok && pos+first.size < size { // it may hold a batch in a record: look behind it first
		if b, ok, err := l.goodAt(h, c, pos+first.size); ok || err != nil {
			return b.pos, b.base, err
		}
	}
	for from < size {
		if at, err = nextWhole(h, from, size); at < 0 || err != nil {
			break
		}
		if b, ok, err := l.goodAt(h, c, at); ok || err != nil {
			return at, b.base, err
		}
		from = at + 1
	}
	switch {
	case err != nil:
		return -1, -1, err
	case c.next < math.MaxInt64:
		return -1, c.next, nil
	case l.knownEnd() > c.end:
		return -1, l.knownEnd(), nil
	case l.unsynced(c.end):
		return -1, -1, nil
	case ok || fullLength(h, pos, size): // a write that a kill cut short is shorter than its header says
		return -1, c.end + likelyRecords(h, pos, size-pos), nil
	}
	if n, err := lastWhole(h, pos, size); n > 0 || err != nil {
		return -1, c.end + n, err
	}
	return -1, -1, nil
}

// fullLength says whether the length at pos reaches exactly to the end of the log.
func fullLength(h *handle, pos, size int64) bool {
	b := make([]byte, batch.LogOverhead)
	return readFull(h.File, b, pos) == nil && int64(batch.View(b).Size()) == size-pos
}

// lastWhole says how many offsets the log's last bytes hold if they are a batch but for length and format;
// else 0.
func lastWhole(h *handle, pos, size int64) (batch.Offset, error) {
	if size-pos < batch.HeaderSize || size-pos > math.MaxInt32 {
		return 0, nil
	}
	raw := make([]byte, size-pos)
	if err := readFull(h.File, raw, pos); err != nil {
		return 0, err
	}
	binary.BigEndian.PutUint32(raw[8:], uint32(size-pos-batch.LogOverhead))
	raw[16] = 2
	if err := batch.Verify(raw); err == nil {
		return batch.Offset(batch.View(raw).LastOffsetDelta()) + 1, nil
	}
	return 0, nil
}

// knownEnd is an offset up to which the log is known to have been written.
func (l *Log) knownEnd() batch.Offset {
	if l.verifyFrom == math.MaxInt64 {
		return l.EndOffset() // where the clean shutdown said
	}
	return l.verifyFrom
}

// goodAt reads the batch at pos if it is a whole one that can follow what c has.
func (l *Log) goodAt(h *handle, c *scan, pos int64) (hd header, ok bool, err error) {
	hd, ok, err = headerAt(h, pos, c.s.size.Load())
	if !ok || err != nil || hd.base <= c.end || hd.last >= c.next || hd.last-c.s.base > math.MaxInt32 {
		return hd, false, err
	}
	ok, err = whole(h, &hd)
	return hd, ok, err
}

// likelyRecords is how many offsets the damaged last batch of a log had. Its header has two counts. If one is
// all that is damaged, the checksum shows which. Otherwise it is the larger one that the size allows.
func likelyRecords(h *handle, pos, size int64) batch.Offset {
	b := make([]byte, max(min(size, maxGuessedBatch), batch.HeaderSize))
	if readFull(h.File, b, pos) != nil {
		return 1
	}
	n := int32(1)
	for _, count := range []int32{batch.View(b).LastOffsetDelta() + 1, batch.View(b).Count()} {
		binary.BigEndian.PutUint32(b[23:], uint32(count-1))
		binary.BigEndian.PutUint32(b[57:], uint32(count))
		if count > 0 && batch.Verify(b) == nil {
			return batch.Offset(count)
		}
		if count > n && int64(count) <= size {
			n = count
		}
	}
	return batch.Offset(n)
}

// maxGuessedBatch bounds what likelyRecords reads.
const maxGuessedBatch = 128 << 20

// fillHole makes one batch of the damaged bytes: a good one, if only fields outside the checksum were wrong.
func (l *Log) fillHole(h *handle, c *scan, hole HoleError) (int64, error) {
	size, n := hole.End-hole.Pos, int64(hole.Next-hole.First)
	if size < batch.HeaderSize && size >= batch.LogOverhead+legacyMin && n > 0 {
		return l.fillLegacyHole(h, c, &hole)
	}
	if size < batch.HeaderSize || size > math.MaxInt32 || n < 1 || n > math.MaxInt32 {
		return 0, fmt.Errorf("%s: %w: %d bytes that are no batch at position %d, where offsets %d to %d belong",
			hole.File, ErrCorrupt, size, hole.Pos, hole.First, hole.Next-1)
	}
	raw := make([]byte, size)
	if err := readFull(h.File, raw, hole.Pos); err != nil {
		return 0, err
	}
	was := slices.Clone(raw[:batch.HeaderSize])
	v := batch.View(raw)
	binary.BigEndian.PutUint32(raw[8:], uint32(size-batch.LogOverhead))
	raw[16] = 2
	if first := v.BaseOffset(); first < hole.First || first+batch.Offset(v.LastOffsetDelta()) >= hole.Next {
		first, _ = originalBase(first, hole.First, hole.Next-1-batch.Offset(v.LastOffsetDelta()))
		binary.BigEndian.PutUint64(raw, uint64(first))
	}
	good := batch.Verify(v) == nil && v.LastOffsetDelta() >= 0 && v.LastOffset() < hole.Next
	if !good {
		blank(v, &hole, max(l.epochs.at(hole.First), 0), c.s.maxTime, l.cfg.Load().Compact)
	}
	if err := l.rewrite(h, hole.Pos, was, raw[:batch.HeaderSize]); err != nil {
		return 0, err
	}
	hd, _ := parseHeader(raw, hole.Pos, hole.End)
	if good && string(was) != string(raw[:batch.HeaderSize]) {
		l.dir.warn("put a damaged batch header right", "file", hole.File, "position", hole.Pos,
			"was", fmt.Sprintf("%x", was))
	} else if !good {
		l.addHole(&hole)
	}
	c.back, c.excused = false, hole.Pos
	if !c.take(&hd) {
		return 0, fmt.Errorf("%s: %w: batch at position %d", hole.File, ErrCorrupt, hole.Pos)
	}
	return hole.End, nil
}

// fillLegacyHole frames damage that is too short for a batch as one message of format 0 or 1.
func (l *Log) fillLegacyHole(h *handle, c *scan, hole *HoleError) (int64, error) {
	raw := make([]byte, hole.End-hole.Pos)
	if err := readFull(h.File, raw, hole.Pos); err != nil {
		return 0, err
	}
	was := slices.Clone(raw)
	binary.BigEndian.PutUint64(raw, uint64(hole.Next-1))
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-batch.LogOverhead))
	raw[16] &= 1
	if batch.VerifyEntry(raw) != nil {
		l.addHole(hole)
	}
	c.back, c.end, c.prev = false, hole.Next, header{}
	return hole.End, l.rewrite(h, hole.Pos, was, raw)
}

// blank makes the header of a batch that nobody may take for good. One whose offsets are right stays: the
// damage is more likely elsewhere, and its producer's sequence counts. Without compaction, later walks accept
// it only with as many records as offsets.
func blank(v batch.View, hole *HoleError, epoch batch.Epoch, at int64, compacted bool) {
	be := binary.BigEndian
	// Zeros pass for the right offsets if the hole has only one.
	lost := v.BaseOffset() != hole.First || v.LastOffset() != hole.Next-1 || v.Count() == 0
	if lost {
		be.PutUint64(v, uint64(hole.First))
		be.PutUint32(v[12:], uint32(epoch))
		be.PutUint16(v[21:], 0)
		be.PutUint32(v[23:], uint32(hole.Next-1-hole.First))
		be.PutUint64(v[27:], uint64(at))
		be.PutUint64(v[35:], uint64(at))
		for i := 43; i < 57; i++ { // no producer, epoch or sequence
			v[i] = 0xff
		}
	}
	if lost || !compacted {
		be.PutUint32(v[57:], uint32(hole.Next-hole.First))
	}
	for batch.Verify(v) == nil {
		v[17] ^= 0xff
	}
}

// rewrite puts a header where was is, if it differs.
func (l *Log) rewrite(h *handle, pos int64, was, header []byte) error {
	if string(was) == string(header) {
		return nil
	}
	if _, err := h.WriteAt(header, pos); err != nil {
		return err
	}
	return syncHeader(h)
}

// syncHeader makes a corrected header durable. A failure also concerns the file's other unsynced writes.
func syncHeader(h *handle) error {
	err := h.Sync()
	if err != nil {
		vfs.DropCache(h.File)
	}
	return syncFailure(err)
}

// correct puts a base offset right that doesn't follow its predecessor, which no checksum covers: the batches
// around it tell.
func (l *Log) correct(h *handle, c *scan, pos int64) (int64, error) {
	size, file := c.s.size.Load(), c.s.name(suffixLog)
	b, _, err := headerAt(h, pos, size)
	if err != nil {
		return 0, err
	}
	next, ok, err := headerAt(h, pos+b.size, size)
	if err != nil {
		return 0, err
	}
	if c.overflows(&b, &next, ok) {
		return 0, fmt.Errorf("%s: %w: offset %d is more than 2^31 after the start of its segment. "+
			"Several base offsets are damaged, or a cleaner before Apache Kafka 0.11 wrote it. "+
			"If another replica is intact, move this partition's folder away", file, ErrCorrupt, b.last)
	}
	limit, n := c.next, b.last-b.base
	if ok {
		limit = min(limit, next.base)
	} else if limit == math.MaxInt64 { // The end of the log is unknown, so assume no gap.
		limit = c.end + n + 1
	}
	base, oneBit := originalBase(b.base, c.end, limit-1-n)
	if gap, ok, err := headerAt(h, c.gapPos, size); err != nil {
		return 0, err
	} else if ok && c.gapPos+gap.size == pos { // The previous batch may have jumped ahead instead.
		highest := b.base - 1 - (gap.last - gap.base)
		gapBase, gapOneBit := originalBase(gap.base, c.gapEnd, highest)
		if highest == c.gapEnd || highest > c.gapEnd && (base+n >= limit || gapOneBit && !oneBit) {
			if err := l.setBase(h, file, c.gapPos, gapBase); err != nil {
				return 0, err
			}
			if slices.Contains(l.epochs.entries(), EpochEntry{gap.epoch, gap.base}) { // This scan added it.
				l.epochs.truncateEnd(gap.base)
			}
			return startOver, nil
		}
	}
	if base+n >= limit {
		return 0, fmt.Errorf("%s: %w: the batch at position %d starts at offset %d, after %d", file, ErrCorrupt,
			pos, b.base, c.end-1)
	}
	c.back = false
	return pos, l.setBase(h, file, pos, base)
}

// overflows reports whether a batch lies beyond what its segment's indexes can hold, although its base offset
// shows no damage: the following batch lies there too. A last batch must fit before the next segment, and one
// flipped bit must not explain it.
func (c *scan) overflows(b, following *header, isFollowed bool) bool {
	switch {
	case b.last-c.s.base <= math.MaxInt32 || b.last >= c.next:
		return false
	case isFollowed:
		return following.base > b.last
	}
	return c.next < math.MaxInt64 && bits.OnesCount64(uint64(b.base^c.end)) != 1
}

func (l *Log) setBase(h *handle, file string, pos int64, base batch.Offset) error {
	l.dir.warn("put a damaged base offset right, as the batches around it tell", "file", file, "position", pos,
		"offset", base)
	if _, err := h.WriteAt(binary.BigEndian.AppendUint64(nil, uint64(base)), pos); err != nil {
		return err
	}
	return syncHeader(h)
}

// countLost tells what goes with damage that a power cut left, before it is cut.
func (l *Log) countLost(h *handle, c *scan, pos int64) error {
	n, last := 0, c.end-1
	size := c.s.size.Load()
	for n < 1_000_000 {
		at, err := nextWhole(h, pos, size)
		if err != nil || at < 0 {
			break
		}
		hd, _, err := headerAt(h, at, size)
		if err != nil {
			return err
		}
		n, last, pos = n+1, max(last, hd.last), at+hd.size
	}
	if n > 0 || c.next < math.MaxInt64 {
		l.dir.o.Logger.Error("the machine stopped and left damage in what wasn't synced yet: acknowledged records behind it are taken out of the log and kept in *.damaged files", "file", c.s.name(suffixLog),
			"firstOffset", c.end, "lastOffset", last, "batches", n, "laterSegments", c.next < math.MaxInt64)
	}
	return nil
}
