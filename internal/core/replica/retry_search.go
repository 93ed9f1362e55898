package replica

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/kalda/kalda/internal/format/batch"
)

const (
	// maxSearchedBatches is how many batch headers one RetrySearch reads at most.
	maxSearchedBatches = 1 << 20
	// firstSearchSpan is the number of offsets in a search's first range. Each further range is twice as long.
	firstSearchSpan = 256
	// maxSequenceDistance separates earlier sequences from later ones, since they wrap at 2^31.
	maxSequenceDistance = 1 << 30
)

// RetrySearch locates in the log the original of a retry that is older than its producer's remembered
// batches. The caller reads the ranges that NextRange names, from the newest to the oldest, and passes their
// batch headers to Add. A search does not refer to the producer state, which may change meanwhile.
//
// A search misses a batch that compaction or retention has removed, or that a damaged header hides. The retry
// then gets OUT_OF_ORDER_SEQUENCE_NUMBER, as in Apache Kafka, and the Java client may store it twice.
type RetrySearch struct {
	retry       batch.View
	first, last batch.Offset // the possible base offsets of the original, without the ranges that were named
	rangeLast   batch.Offset // the last offset of the current range
	span        batch.Offset // the length of the next range
	batches     int          // how many headers were read
	original    batch.Offset // -1 until it is found
}

// BeginRetrySearch returns the search for a batch that Check found out of order, or nil if the batch cannot
// be a retry. logFirst is the first offset in the log's files.
func (p *Producers) BeginRetrySearch(v batch.View, logFirst batch.Offset) *RetrySearch {
	known := p.byID[v.ProducerID()]
	if known == nil || known.n == 0 || known.epoch != v.ProducerEpoch() {
		return nil
	}
	// A client retries only within its open transaction. An equal batch in an earlier one may be aborted.
	if v.Transactional() != known.inTxn(known.epoch) {
		return nil
	}
	oldest := &known.batches[0]
	s := &RetrySearch{
		retry: v, first: max(logFirst, known.txnFirst), last: oldest.baseOffset() - 1,
		span: firstSearchSpan, original: -1,
	}
	s.narrow(oldest.baseOffset(), oldest.firstSeq())
	if s.first > s.last {
		return nil
	}
	return s
}

// narrow excludes the offsets that another batch of the producer rules out. Each sequence number takes an
// offset, so the original lies at least as many offsets before a later batch as it has sequences before it.
func (s *RetrySearch) narrow(base batch.Offset, sequence int32) {
	distance := subtractSequence(sequence, s.retry.BaseSequence())
	if distance > s.retry.LastOffsetDelta() && distance < maxSequenceDistance {
		s.last = min(s.last, base-batch.Offset(distance))
	} else {
		s.first = max(s.first, base+1)
	}
}

// NextRange returns the offset to read from next. ok is false if the search has ended.
func (s *RetrySearch) NextRange() (from batch.Offset, ok bool) {
	if s.original >= 0 || s.first > s.last || s.batches >= maxSearchedBatches {
		return 0, false
	}
	from = max(s.first, s.last-s.span+1)
	s.rangeLast, s.last, s.span = s.last, from-1, 2*min(s.span, from/2+1)
	return from, true
}

// Add takes the headers of the current range in order, and returns false once it needs no more of them.
func (s *RetrySearch) Add(h batch.View) bool {
	if h.BaseOffset() > s.rangeLast {
		return false
	}
	s.batches++
	switch v := s.retry; {
	case h.ProducerID() != v.ProducerID() || h.Control():
	case h.ProducerEpoch() != v.ProducerEpoch():
		s.first = max(s.first, h.BaseOffset()+1)
	case sameSequences(h, v):
		s.original = h.BaseOffset()
		return false
	default:
		s.narrow(h.BaseOffset(), h.BaseSequence())
	}
	return s.batches < maxSearchedBatches
}

// Original returns the base offset of the batch that has the retry's sequences, if the search has found one.
func (s *RetrySearch) Original() (batch.Offset, bool) { return s.original, s.original >= 0 }

func sameSequences(a, b batch.View) bool {
	return a.ProducerID() == b.ProducerID() && a.ProducerEpoch() == b.ProducerEpoch() &&
		a.BaseSequence() == b.BaseSequence() && a.LastOffsetDelta() == b.LastOffsetDelta() &&
		a.Transactional() == b.Transactional()
}

// IsRetryOf reports whether a batch repeats a stored one: it has its sequences, and the records that
// compaction has left in it. A client that reuses a sequence for other records must not have them
// acknowledged. The records' timestamps are ignored, because some clients set them again for a retry.
func IsRetryOf(retry, stored batch.View, d *batch.Decompressor) bool {
	if !sameSequences(retry, stored) {
		return false
	}
	if stored.Count() == 0 { // Compaction has left nothing else to compare.
		return stored.MaxTimestamp() == retry.MaxTimestamp()
	}
	// Only one large batch can be decompressed at a time, so the batches are compared by their digests.
	var kept []int32
	want, storedErr := digestRecords(stored, d, func(offsetDelta int32) bool {
		kept = append(kept, offsetDelta)
		return true
	})
	got, retryErr := digestRecords(retry, d, func(offsetDelta int32) bool {
		_, found := slices.BinarySearch(kept, offsetDelta)
		return found
	})
	return storedErr == nil && retryErr == nil && bytes.Equal(got, want)
}

// digestRecords hashes the keys, values and headers of the records that include selects.
func digestRecords(v batch.View, d *batch.Decompressor, include func(delta int32) bool) ([]byte, error) {
	records, err := v.Records(d)
	if err != nil {
		return nil, err
	}
	defer records.Close()
	digest := sha256.New()
	var scratch [binary.MaxVarintLen64]byte
	addNumber := func(n int) { digest.Write(binary.AppendVarint(scratch[:0], int64(n))) }
	addBytes := func(b []byte) {
		if b == nil {
			addNumber(-1)
			return
		}
		addNumber(len(b))
		digest.Write(b)
	}
	var record batch.Record
	var headers batch.PackedHeaders
	for records.NextPacked(&record, &headers) {
		if !include(record.OffsetDelta) {
			continue
		}
		addBytes(record.Key)
		addBytes(record.Value)
		addNumber(headers.Len())
		for _, h := range headers.All() {
			addBytes([]byte(h.Key))
			addBytes(h.Value)
		}
	}
	return digest.Sum(nil), records.Err()
}
