package backup

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/batch"
)

// older returns the lower of two timestamps. A negative one stands for none.
func older(a, b int64) int64 {
	if a < 0 || b < 0 {
		return max(a, b)
	}
	return min(a, b)
}

// OldestMs returns the Chunk.OldestMs of verified batches.
func OldestMs(batches []byte) int64 {
	oldest := int64(-1)
	for v, rest, err := batch.Next(batches); err == nil; v, rest, err = batch.Next(rest) {
		if v.Count() > 0 {
			oldest = older(oldest, v.MaxTimestamp())
		}
	}
	return oldest
}

// NeedsRound reports whether a backup reads the cluster again, given the lengths of its last round and of the
// one before. It ends when a round is short, or when it no longer gains on the producers.
func NeedsRound(last, before time.Duration) bool {
	return last > 2*time.Second && last < before-before/4
}

// CutAfter ends a chunk before its first record or marker whose timestamp is after untilMs. It returns the
// chunk unchanged if there is none. Records below the log start do not count.
//
// What follows that record is left out even if it is older. A restored partition is thus a prefix of the
// original, which is a state that the original once had.
func CutAfter(c backupfile.Chunk, logStart, untilMs int64) (backupfile.Chunk, error) {
	for rest := c.Batches; len(rest) > 0; {
		before := c.Batches[:len(c.Batches)-len(rest)]
		v, after, err := batch.Next(rest)
		if err != nil {
			return c, err
		}
		rest = after
		if v.MaxTimestamp() <= untilMs || v.Count() == 0 {
			continue
		}
		head, end, err := cutBatch(v, logStart, untilMs)
		if err != nil {
			return c, err
		}
		if end >= 0 {
			c.Batches, c.To = slices.Concat(before, head), end
			break
		}
	}
	return c, nil
}

// cutBatch returns the offset of the first record that is too late, or -1, and a batch of those before it.
func cutBatch(v batch.View, logStart, untilMs int64) (head []byte, end int64, err error) {
	records, err := v.Records(nil)
	if err != nil {
		return nil, -1, err
	}
	defer records.Close()
	var kept []batch.Record
	for {
		var r batch.Record
		if !records.Next(&r) {
			return nil, -1, records.Err()
		}
		offset := int64(v.BaseOffset()) + int64(r.OffsetDelta)
		late := v.LogAppendTime() || v.BaseTimestamp()+r.TimestampDelta > untilMs
		if late && offset >= logStart {
			if len(kept) > 0 {
				head, err = batch.Build(nil, v.Meta(), kept)
			}
			return head, offset, err
		}
		kept = append(kept, r)
	}
}
