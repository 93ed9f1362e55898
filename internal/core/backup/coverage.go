package backup

import (
	"fmt"

	"github.com/kalda/kalda/internal/format/backupfile"
)

// Range holds the offsets from From up to, but not including, To.
type Range struct{ From, To int64 }

// String names the first and the last offset.
func (r Range) String() string { return fmt.Sprintf("offsets %d to %d", r.From, r.To-1) }

// Coverage holds the offsets of each log that lie in intact chunks. An undamaged log takes one Range.
type Coverage map[backupfile.LogID][]Range

// Add notes an intact chunk. The chunks of a log must come in order.
func (c Coverage) Add(chunk backupfile.Chunk) {
	ranges := c[chunk.Log]
	if last := len(ranges) - 1; last >= 0 && ranges[last].To == chunk.From {
		ranges[last].To = chunk.To
		return
	}
	c[chunk.Log] = append(ranges, Range{chunk.From, chunk.To})
}

// Missing returns the offsets of a partition that no intact chunk covers.
func (c Coverage) Missing(p backupfile.Partition) (missing []Range) {
	next := p.Start
	for _, r := range c[p.Log] {
		if to := min(r.From, p.End); next < to {
			missing = append(missing, Range{next, to})
		}
		next = max(next, r.To)
	}
	if next < p.End {
		missing = append(missing, Range{next, p.End})
	}
	return missing
}
