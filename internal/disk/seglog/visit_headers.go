package seglog

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/kalda/kalda/internal/disk/segscan"
	"github.com/kalda/kalda/internal/format/batch"
)

// VisitHeaders is like Visit, but passes only the header of a data batch. A control batch is passed whole. It
// skips legacy messages, which have no producer. Known holes are passed too: the log's owner does not trust
// what it derives from a hole, and replays the log after the repair.
func (l *Log) VisitHeaders(from batch.Offset, fn func(v batch.View) error) error {
	return l.VisitHeadersForProducer(anyProducer, from, fn)
}

const anyProducer = -1

// VisitHeadersForProducer is VisitHeaders for a caller that uses only one producer's batches. fn still gets
// all headers, but the checksums of other producers' batches before the log start are not verified, which
// saves reading those batches.
func (l *Log) VisitHeadersForProducer(producer int64, from batch.Offset, fn func(v batch.View) error) error {
	v := headerVisitor{visit: fn, producer: producer, next: from}
	return v.visitLog(l)
}

// VisitHeadersUntil is like VisitHeaders, but reads no further once done returns true for the offset that it
// has reached. It returns that offset.
func (l *Log) VisitHeadersUntil(
	from batch.Offset, done func(next batch.Offset) bool, fn func(v batch.View) error,
) (batch.Offset, error) {
	v := headerVisitor{visit: fn, producer: anyProducer, next: from, done: done}
	err := v.visitLog(l)
	return v.next, err
}

func (v *headerVisitor) visitLog(l *Log) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	segs := l.segments()
	for _, s := range segs[max(floorSegment(segs, v.next), 0):] {
		if v.isDone() {
			break
		}
		if err := v.visitPastDamage(s); err != nil {
			return l.wrapErr("read", err)
		}
	}
	return nil
}

type headerVisitor struct {
	visit    func(v batch.View) error
	producer int64        // whose batches the caller needs
	next     batch.Offset // the first offset that is still to be visited

	done func(next batch.Offset) bool // optional
}

func (v *headerVisitor) isDone() bool { return v.done != nil && v.done(v.next) }

// visitPastDamage visits one segment, and continues after damage once a rescan has dealt with it. Skipping
// the rest of the segment would hide producers' batches and transaction markers from the owner's replay.
func (v *headerVisitor) visitPastDamage(s *segment) error {
	for verifiedFrom := int64(math.MaxInt64); ; {
		err := v.visitSegment(s)
		damage, ok := errors.AsType[*damageError](err)
		if !ok || damage.pos >= verifiedFrom {
			return err
		}
		verifiedFrom = damage.pos
		if err := s.rescan(verifiedFrom); err != nil {
			return err
		}
	}
}

func (v *headerVisitor) visitSegment(s *segment) error {
	if v.next >= s.log.EndOffset() {
		return nil
	}
	r, err := s.newReader(segscan.Lengths)
	if err != nil {
		return err
	}
	defer r.close()
	if err := r.seekNear(v.next); err != nil {
		return err
	}
	for !v.isDone() && r.Next() {
		if r.End <= v.next || r.Header.Magic < 2 {
			v.next = max(v.next, r.End)
			continue
		}
		b := r.HeaderBytes()
		if v.needsChecksum(b, s.log.LocalStart()) && !r.Verify() {
			return r.err()
		}
		if b.Control() {
			b = make(batch.View, r.Header.Size)
			if err := segscan.ReadFull(r.file, b, r.Header.Pos); err != nil {
				return err
			}
		}
		if err := v.visit(b); err != nil {
			return err
		}
		v.next = r.End
	}
	return r.errIfBatchesMissed()
}

// maxMarkerSize is the largest size of a transaction marker. A marker has 78 bytes, but when compaction
// stores a delete horizon as the batch's base timestamp, the record's timestamp delta, a varint, can get
// longer.
const maxMarkerSize = 78 + binary.MaxVarintLen64 - 1

// needsChecksum reports whether a batch is verified before it is visited. A batch that is as small as a
// marker may be a marker whose attributes are damaged. Readers and the scrub may never verify a batch that
// begins before the log start.
func (v *headerVisitor) needsChecksum(b batch.View, logStart batch.Offset) bool {
	needed := v.producer == anyProducer || b.ProducerID() == v.producer
	mayBeMarker := b.Control() || b.Size() <= maxMarkerSize
	return mayBeMarker || (needed && b.BaseOffset() < logStart)
}
