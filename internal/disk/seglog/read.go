package seglog

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/kalda/kalda/internal/disk/segscan"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// Slice is a range of bytes in one segment's log file. It holds batches, of which the last may be incomplete.
// The file stays open, and the bytes readable, until Release. The zero Slice is empty.
type Slice struct {
	seg    *segment
	file   *handle
	pos    int64
	length int

	firstOffset    batch.Offset // The first batch starts here or later.
	firstBatchSize int64        // 0 if it is unknown
	endsEarly      bool         // The slice was shortened, so waiting for appends would add nothing.
}

// Len returns the number of bytes.
func (s *Slice) Len() int { return s.length }

// Pos returns the position of the first byte in the file.
func (s *Slice) Pos() int64 { return s.pos }

// Removed reports whether the slice's segment has been removed. Its disk space stays in use until Release.
func (s *Slice) Removed() bool { return s.seg != nil && s.seg.removed.Load() }

// File returns the file for use with sendfile, or nil if the slice is not backed by an operating system file.
func (s *Slice) File() *os.File {
	if s.file == nil {
		return nil
	}
	return s.file.OS()
}

// ReadAhead has the kernel begin to read the bytes that follow the slice, twice as many as it holds.
func (s *Slice) ReadAhead() {
	if s.file != nil {
		vfs.ReadAhead(s.file.File, s.Pos()+int64(s.Len()), 2*int64(s.Len()))
	}
}

// ReadAt implements io.ReaderAt. off is relative to the start of the slice.
func (s *Slice) ReadAt(b []byte, off int64) (int, error) {
	if off >= int64(s.length) {
		return 0, io.EOF
	}
	var end error
	if int64(len(b)) > int64(s.length)-off {
		b, end = b[:int64(s.length)-off], io.EOF
	}
	n, err := s.file.ReadAt(b, s.pos+off)
	if err == nil || n == len(b) {
		err = end
	}
	return n, err
}

// AppendTo appends the slice's bytes to dst.
func (s *Slice) AppendTo(dst []byte) ([]byte, error) { return s.AppendRange(dst, 0, s.length) }

// AppendRange appends n bytes of the slice, starting at off, to dst.
func (s *Slice) AppendRange(dst []byte, off, n int) ([]byte, error) {
	if n == 0 {
		return dst, nil
	}
	at := len(dst)
	dst = slices.Grow(dst, n)
	if err := segscan.ReadFull(s.file.File, dst[at:at+n], s.pos+int64(off)); err != nil {
		return dst[:at], err
	}
	return dst[:at+n], nil
}

// Narrow reduces the slice to the n bytes that start at off.
func (s *Slice) Narrow(off, n int) {
	s.pos += int64(off)
	s.length = n
}

// TrimToWholeBatches cuts off an incomplete last batch, and returns the offset at which a reader continues.
// If the headers cannot be read, it leaves the slice as it is and returns fallback.
func (s *Slice) TrimToWholeBatches(fallback batch.Offset) batch.Offset {
	limit := s.pos + int64(s.length)
	next, length := fallback, s.length
	// The last indexed batch can be the incomplete one.
	start := s.indexedBatchBefore(s.indexedBatchBefore(limit))
	_, _ = segscan.Walk(s.file, start, s.seg.size.Load(), func(b *segscan.Header) bool {
		if b.Pos+b.Size <= limit {
			next, length = b.Last+1, int(b.Pos+b.Size-s.pos)
		}
		return b.Pos+b.Size < limit
	})
	s.length = length
	return next
}

// indexedBatchBefore returns the position of a batch of the slice that begins shortly before limit, or that
// of the slice. The index only shortens a walk, so an unreadable or wrong entry is ignored.
func (s *Slice) indexedBatchBefore(limit int64) int64 {
	if e, ok, _ := s.seg.offsetIndex.floorBy(byValue, limit-1); ok && e.Val > s.pos && e.Val < limit {
		if ok, _ := s.seg.offsetEntryIsValid(s.file, e); ok {
			return e.Val
		}
	}
	return s.pos
}

// VisitHeaders calls fn for each complete batch in the slice, until fn returns false. fn gets the batch's
// header, which is valid during the call, and the position in the slice where the batch ends. It stops before
// a damaged header, and fails if that is the first.
func (s *Slice) VisitHeaders(fn func(v batch.View, end int) bool) error {
	if s.length == 0 {
		return nil
	}
	sc := s.scan(nil)
	defer sc.Close()
	for sc.Next() {
		v := sc.HeaderBytes()
		if sc.Header.Magic < 2 {
			var err error
			if v, err = readUpconverted(s.file, &sc.Header, nil); err != nil {
				return err
			}
		}
		if !fn(v, int(sc.Pos-s.pos)) {
			return nil
		}
	}
	_, err := s.usableLen(sc)
	return err
}

// scan returns a scanner over the slice. copied is nil, or holds the slice's bytes.
func (s *Slice) scan(copied []byte) *segscan.Scanner {
	r := segscan.Range{File: s.file, Limit: segscan.NoLimit, Compacted: true}
	if s.seg != nil {
		r = s.seg.scanRange(s.file)
	}
	r.Pos, r.Size, r.End, r.Buffered = s.pos, s.pos+int64(s.length), s.firstOffset, copied
	return segscan.New(r)
}

// usableLen finishes a scan of the slice, and returns the number of bytes before any damage. It fails if the
// first batch is damaged. An incomplete last batch is no damage, because a size limit leaves one.
func (s *Slice) usableLen(sc *segscan.Scanner) (int, error) {
	for sc.Next() {
	}
	switch {
	case sc.Stop == segscan.NoDamage:
		return s.length, sc.Err()
	case sc.Pos > s.pos && sc.Stop == segscan.Torn:
		return s.length, nil
	case sc.Pos > s.pos:
		return int(sc.Pos - s.pos), nil
	case s.InMemory():
		return 0, sc.Err()
	}
	return 0, &damageError{s.seg, sc.Pos, sc.Err()}
}

// IntactLen verifies the checksums and the order of the batches in copied, which holds the slice's bytes. It
// returns the number of bytes before any damage, or ErrCorrupt if the first batch is damaged.
func (s *Slice) IntactLen(copied []byte) (int, error) {
	sc := s.scan(copied)
	defer sc.Close()
	sc.Check, sc.Holes = segscan.Checksums, nil
	return s.usableLen(sc)
}

// endBeforeDamage reads the slice's headers, and shortens it to the batches that are in order. After an error
// the slice is released.
func (s *Slice) endBeforeDamage() error {
	if s.length == 0 {
		return nil
	}
	sc := s.scan(nil)
	defer sc.Close()
	return s.endAtUsableLen(sc)
}

// endAtUsableLen is endBeforeDamage for a scan that has begun.
func (s *Slice) endAtUsableLen(sc *segscan.Scanner) error {
	n, err := s.usableLen(sc)
	if err != nil {
		s.Release()
	} else if n < s.length {
		s.length, s.endsEarly = n, true
	}
	return err
}

// readUpconverted reads an entry of any format as a batch of format 2.
func readUpconverted(h *handle, hd *segscan.Header, d *batch.Decompressor) (batch.View, error) {
	entry := make([]byte, hd.Size)
	if err := segscan.ReadFull(h.File, entry, hd.Pos); err != nil {
		return nil, err
	}
	return batch.Upconvert(entry, d)
}

// AppendBatches appends the slice's complete batches to dst, all in format 2, for a caller that reads
// records. It stops before a legacy entry that cannot be decoded, or returns a HoleError if that entry is the
// first.
func (s *Slice) AppendBatches(dst []byte) ([]byte, error) {
	start := len(dst)
	dst, err := s.AppendTo(dst)
	if err != nil {
		return dst, err
	}
	rest := dst[start:]
	for !batch.IsLegacy(rest) {
		if _, rest, err = batch.Next(rest); err != nil {
			break
		}
	}
	dst, rest = dst[:len(dst)-len(rest)], slices.Clone(completeBatches(rest))
	// Upconversion decompresses, so it stops once the output has reached the size of the slice.
	for len(rest) > 0 && len(dst)-start < s.length {
		var entry []byte
		entry, rest, _ = batch.NextEntry(rest)
		v, err := batch.Upconvert(entry, nil)
		if err == nil {
			dst = append(dst, v...)
			continue
		}
		// The offset field of a legacy entry holds its last offset.
		if last := batch.View(entry).BaseOffset(); len(dst) == start {
			hole := &HoleError{File: "segment", Pos: s.pos, End: s.pos + int64(len(entry))}
			hole.First, hole.Next = last, last+1
			return dst, errors.Join(hole, err)
		}
		break
	}
	return dst, nil
}

// Release gives up the slice's reference on its file, and empties the slice.
func (s *Slice) Release() {
	if s.file != nil {
		s.file.Release()
		*s = Slice{}
	}
}

// WaitAddsNothing reports whether waiting for appends cannot enlarge s, the result of a Read that was limited
// to the offsets before bound. That is so if s is from an earlier segment than bound, if ReadForConsumer has
// shortened it, or if it is empty, for example because its first batch exceeds the size limit.
func (l *Log) WaitAddsNothing(s *Slice, bound batch.Offset) bool {
	segs := l.segments()
	i := floorSegment(segs, bound)
	if s.length == 0 || s.endsEarly {
		return true
	}
	return i >= 0 && segs[i].base > s.seg.base
}

// Read returns the bytes from the batch that holds offset from, or from the next batch if from is in a gap.
// The bytes end before the batch that holds offset bound, at a known hole, or at the end of the segment. They
// are limited to maxBytes, but minOne asks for the whole first batch however large it is. Without minOne,
// nothing is returned while descriptors are scarce, because a slow client keeps each slice's file open.
//
// The slice is empty if there is nothing to read yet. The error is ErrOffsetOutOfRange if from is before the
// start or after the end of the log, and a HoleError if from is in a hole. Damage that is in the way is
// first corrected or made a hole by mendDamage, so that no caller has to.
func (l *Log) Read(from, bound batch.Offset, maxBytes int, minOne bool) (Slice, error) {
	if err := l.ensureLoaded(); err != nil {
		return Slice{}, err
	}
	for try := 0; ; try++ {
		s, err := l.read(from, bound, maxBytes, minOne)
		if err == nil || try > 2 {
			return s, err
		}
		// A segment can be deleted after read has found it and before it is opened. A retry sees the new list.
		if !errors.Is(err, fs.ErrNotExist) && !mendDamage(err) {
			return s, err
		}
	}
}

func (l *Log) read(from, bound batch.Offset, maxBytes int, minOne bool) (Slice, error) {
	// A roll lists its segment before the end moves, and retention raises the start before it drops segments.
	// So in this order, segs holds every offset that passes the check.
	end := l.EndOffset()
	hole := l.holes.next(from)
	segs := l.segments()
	if from < l.LocalStart() || from > end {
		return Slice{}, ErrOffsetOutOfRange
	}
	bound = min(bound, end)
	if hole != nil {
		if hole.First <= from {
			return Slice{}, l.wrapErr("read", hole)
		}
		bound = min(bound, hole.First)
	}
	for i := max(floorSegment(segs, from), 0); i < len(segs) && from < bound && segs[i].base < bound; i++ {
		toEnd := i+1 < len(segs) && segs[i+1].base <= bound
		s, err := segs[i].sliceBetween(from, bound, toEnd)
		if err != nil {
			return Slice{}, l.wrapErr("read", err)
		}
		if segs[i].indexCorrupt.CompareAndSwap(true, false) {
			if err := segs[i].reindex(); err != nil {
				s.Release()
				return s, l.wrapErr("rebuild indexes", err)
			}
		}
		if s.length > 0 && !minOne && s.file.Overdrawn() {
			s.Release()
			break
		}
		if s.length > 0 {
			return s, l.wrapErr("read", s.limitSize(maxBytes, minOne))
		}
	}
	return Slice{}, nil
}

// ReadInOrder is like Read, which checks only the first batch, but also reads the headers of the others. The
// slice ends before a damaged one.
func (l *Log) ReadInOrder(from, bound batch.Offset, maxBytes int, minOne bool) (s Slice, err error) {
	for range 2 {
		if s, err = l.Read(from, bound, maxBytes, minOne); err != nil {
			return s, err
		}
		if err = s.endBeforeDamage(); !mendDamage(err) {
			break
		}
	}
	return s, l.wrapErr("read", err)
}

// sliceBetween returns the segment's bytes from offset from to offset bound, or to its end if toEnd is set.
func (s *segment) sliceBetween(from, bound batch.Offset, toEnd bool) (Slice, error) {
	limit := s.size.Load()
	var err error
	if !toEnd {
		if limit, err = s.positionOf(bound); err != nil {
			return Slice{}, err
		}
	}
	first, err := s.locate(from)
	if err == nil && first.Size == 0 && toEnd { // Only reads at the end of the log trust the ring alone.
		first, _, err = s.batchAt(from)
	}
	if err != nil || first.Pos >= limit {
		return Slice{}, err
	}
	h, err := s.open()
	if err != nil {
		return Slice{}, err
	}
	return Slice{
		seg: s, file: h, pos: first.Pos, length: int(limit - first.Pos),
		firstOffset: first.Base, firstBatchSize: first.Size,
	}, nil
}

// limitSize shortens the slice to maxBytes. If the first batch is larger than that, it keeps just that batch
// if minOne is set, and nothing otherwise.
func (s *Slice) limitSize(maxBytes int, minOne bool) error {
	if s.length <= maxBytes {
		return nil
	}
	first := int(s.firstBatchSize)
	if first == 0 {
		buf := pageBuffers.Get().(*[]byte)
		defer pageBuffers.Put(buf)
		b := (*buf)[:batch.LogOverhead]
		if err := segscan.ReadFull(s.file.File, b, s.pos); err != nil {
			s.Release()
			return err
		}
		first = int(int32(binary.BigEndian.Uint32(b[8:]))) + batch.LogOverhead
	}
	switch {
	case first <= maxBytes:
		s.length = maxBytes
	case minOne:
		s.length = min(s.length, first)
	default:
		s.Release()
	}
	return nil
}

// Visit calls fn with every batch, in order, from the one that holds offset from to the end of the log. It
// fails at damage, or when fn does. The bytes are valid during the call. Package quorum uses Visit to replay
// the metadata log. A partition rebuilds its producer state with VisitHeaders instead.
func (l *Log) Visit(from batch.Offset, fn func(v batch.View) error) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	segs := l.segments()
	for _, s := range segs[max(floorSegment(segs, from), 0):] {
		if err := s.visit(from, fn); err != nil {
			return l.wrapErr("read", err)
		}
	}
	return nil
}

func (s *segment) visit(from batch.Offset, fn func(v batch.View) error) error {
	r, err := s.readerAt(from)
	if err != nil {
		return err
	}
	defer r.close()
	r.verifyAll(0)
	for r.Next() {
		v, err := batch.Upconvert(r.Bytes(), nil)
		if err != nil {
			return err
		}
		if err := fn(v); err != nil {
			return err
		}
	}
	return r.err()
}
