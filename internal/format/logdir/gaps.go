package logdir

import (
	"encoding/json"
	"fmt"

	"github.com/kalda/kalda/internal/format/batch"
)

// FileGaps lists the offsets of a log whose segments are lost. Opening the log removes the other signs of
// such a loss. A start believes an entry only while no segment holds its offsets.
const FileGaps = ".kalda_gaps"

// Range holds the offsets from First to Next-1.
type Range struct {
	First batch.Offset `json:"first"`
	Next  batch.Offset `json:"next"`
}

// Overlaps reports whether the two ranges share an offset.
func (r Range) Overlaps(other Range) bool { return max(r.First, other.First) < min(r.Next, other.Next) }

// EncodeGaps returns the content of FileGaps.
func EncodeGaps(gaps []Range) []byte {
	b, _ := json.Marshal(gaps) // Encoding numbers cannot fail.
	return b
}

// DecodeGaps reads the content of FileGaps.
func DecodeGaps(b []byte) (gaps []Range, err error) {
	if err := json.Unmarshal(b, &gaps); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return gaps, nil
}
