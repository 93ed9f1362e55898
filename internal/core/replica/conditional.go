package replica

import (
	"fmt"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
)

// ConditionalAppend is one partition's part of a conditional append. What it does follows from the state that
// it expects: an ordinary topic takes one client's batch, a mirroring one takes copied batches, and a sealed
// one aborts its open transactions. A sealed _schemas also takes a client's batch.
type ConditionalAppend struct {
	tags.Condition
	Expected tags.MirrorSetting
	Records  []byte
}

// IsProbe reports whether the request only asks for the partition's status.
func (a *ConditionalAppend) IsProbe() bool { return a.End == tags.Unchecked }

// Compare decides whether the condition holds for a leader with this setting, epoch and log end.
func (a *ConditionalAppend) Compare(actual tags.MirrorSetting, epoch int32, end batch.Offset) kerr.Code {
	switch {
	case actual.State == tags.MirrorInvalid || actual.Source != a.Expected.Source:
		return kerr.PolicyViolation
	case a.IsProbe():
		return kerr.None
	case actual.State != a.Expected.State || actual.State == tags.MirrorAdopting:
		return kerr.PolicyViolation
	case a.End != int64(end), a.LeaderEpoch != tags.Unchecked && a.LeaderEpoch != int64(epoch):
		return kerr.OffsetOutOfRange
	}
	return kerr.None
}

// VerifyCopied checks that copied batches are intact and continue a log that ends at end, without a gap. It
// decompresses nothing, and applies none of the topic's rules: the source has accepted these records.
func VerifyCopied(records []byte, end batch.Offset) error {
	for next := end; len(records) > 0; {
		v, rest, err := batch.Next(records)
		if err == nil {
			err = batch.Verify(v)
		}
		if err != nil {
			return err
		}
		var problem string
		switch id := v.ProducerID(); {
		case v.BaseOffset() != next:
			problem = fmt.Sprintf("does not begin at offset %d", next)
		case v.LastOffsetDelta() >= tags.MaxBatchSpan || v.LastOffset()-end >= tags.MaxAppendSpan:
			problem = "spans too many offsets"
		case v.Count() > v.LastOffsetDelta()+1:
			problem = "has more records than offsets"
		case v.Codec() > batch.Zstd:
			problem = "has an unknown codec"
		case id >= 0 && id < tags.ProducerIDShift:
			problem = "has a producer id that this cluster may allocate"
		case v.Control() && !isReadableControl(v):
			problem = "has an invalid control record"
		}
		if problem != "" {
			return fmt.Errorf("the batch at offset %d %s", v.BaseOffset(), problem)
		}
		records, next = rest, v.LastOffset()+1
	}
	return nil
}

// isReadableControl reports whether a control batch is a transaction's marker or has no effect. Compaction
// empties markers, and other vendors' brokers write control records outside transactions, which clients skip.
func isReadableControl(v batch.View) bool {
	if v.Count() == 0 || v.ProducerID() < 0 {
		return true
	}
	if v.Count() != 1 || v.Codec() != batch.None {
		return false
	}
	_, _, isMarker := Marker(v)
	return isMarker || !v.Transactional()
}

// OpenCount returns the number of open transactions.
func (p *Producers) OpenCount() int { return len(p.open) }
