package partition

import (
	"slices"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/obs/traffic"
)

// Traffic counts what clients have written to one replica and read from it.
type Traffic struct {
	MessagesIn, BytesIn, BytesOut obs.Counter
	Produces, Fetches             obs.Counter // requests that name the partition; followers' fetches too
	FailedProduces, FailedFetches obs.Counter // unexpected errors only

	Recent traffic.Window
}

// Produced counts appended records.
func (t *Traffic) Produced(ledger *traffic.Ledger, records int64, bytes int) {
	t.MessagesIn.Add(records)
	t.BytesIn.Add(int64(bytes))
	ledger.Count(&t.Recent, traffic.Counts{Records: records, BytesIn: int64(bytes)})
}

// Consumed counts the batches that are sent to a consumer.
func (t *Traffic) Consumed(ledger *traffic.Ledger, bytes int) {
	t.BytesOut.Add(int64(bytes))
	ledger.Count(&t.Recent, traffic.Counts{BytesOut: int64(bytes)})
}

const (
	// timeToleranceMs is the largest span of timestamps in a batch for which TimestampAt uses the first one
	// instead of decoding the records.
	timeToleranceMs = 1000
	// maxSkippedBatches bounds the markers and emptied batches that TimestampAt skips.
	maxSkippedBatches = 64
	// maxSkippedWithAborts replaces that bound once a batch is aborted, because a transaction can be long.
	maxSkippedWithAborts = 1000
)

// TimestampAt returns the timestamp of the first data record between offset and the high watermark, or
// tags.NoRecord or tags.UnknownTime. It usually reads only a batch header. It skips aborted records,
// which a read_committed consumer never gets. If they are too many, it returns the time of the first.
func (p *Partition) TimestampAt(offset batch.Offset) int64 {
	offset = max(offset, p.LogStart())
	limit, firstAborted := maxSkippedBatches, int64(tags.UnknownTime)
	for skipped := 0; skipped < limit; skipped++ {
		if offset >= p.HW() {
			return tags.NoRecord
		}
		slice, err := p.Log().Read(offset, p.HW(), 1, true)
		if err != nil {
			break
		}
		if slice.Len() == 0 {
			return tags.NoRecord
		}
		timestamp, isAborted := int64(tags.UnknownTime), false
		_ = slice.VisitHeaders(func(header batch.View, _ int) bool { // After an error the time stays unknown.
			isAborted = p.isAborted(&slice, header, offset)
			timestamp, offset = p.timeInBatch(&slice, header, offset), header.LastOffset()+1
			return false
		})
		slice.Release()
		switch {
		case timestamp == tags.NoRecord:
		case !isAborted:
			return timestamp
		case firstAborted == tags.UnknownTime:
			limit, firstAborted = maxSkippedWithAborts, timestamp
		}
	}
	return firstAborted
}

// isAborted reports whether the transaction index lists the first batch of a slice that was read from offset.
func (p *Partition) isAborted(slice *seglog.Slice, header batch.View, offset batch.Offset) bool {
	if !header.Transactional() || header.Control() {
		return false
	}
	base := header.BaseOffset()
	// After an error the batch counts as not aborted.
	aborted, _ := p.Log().AbortedInSlice(slice, offset, header.LastOffset()+1)
	return slices.ContainsFunc(aborted, func(t seglog.AbortedTxn) bool {
		return t.ProducerID == header.ProducerID() && t.First <= base && base <= t.Last
	})
}

// timeInBatch is TimestampAt within the first batch of a slice.
func (p *Partition) timeInBatch(slice *seglog.Slice, header batch.View, offset batch.Offset) int64 {
	base, span := header.BaseTimestamp(), header.MaxTimestamp()-header.BaseTimestamp()
	switch {
	case header.Control() || header.Count() == 0:
		return tags.NoRecord
	case header.LogAppendTime():
		return header.MaxTimestamp()
	case !header.HasDeleteHorizon() && (offset <= header.BaseOffset() || span <= timeToleranceMs):
		return max(base, tags.UnknownTime)
	}
	data, err := slice.AppendBatches(nil)
	if err != nil {
		return tags.UnknownTime
	}
	fullBatch, _, err := batch.Next(data)
	if err != nil {
		return tags.UnknownTime
	}
	records, err := fullBatch.Records(&p.Config().Codec)
	if err != nil {
		return tags.UnknownTime
	}
	defer records.Close()
	for r := new(batch.Span); records.NextSpan(r); {
		if fullBatch.BaseOffset()+batch.Offset(r.OffsetDelta) >= offset {
			return max(base+r.TimestampDelta, tags.UnknownTime)
		}
	}
	return tags.NoRecord
}
