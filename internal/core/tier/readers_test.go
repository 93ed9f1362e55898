package tier

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
)

// Each read is served 10 offsets in 1 MiB. Two clients share 32 MiB, and this one reads two partitions.
func TestStream_ReadsAheadOnlyForASteadyReader(t *testing.T) {
	const mib, grace = 1 << 20, time.Second
	var s Stream
	now := time.Unix(1_700_000_000, 0)
	for _, step := range []struct {
		name          string
		pause         time.Duration
		offset        batch.Offset
		jumps         bool
		needed, ahead int64
		kept          time.Duration
	}{
		{"first read", 0, 100, false, 10, 0, grace},
		{"the same again", 0, 100, false, 10, 0, grace},
		{"continues", 0, 110, false, 10, 2, grace},
		{"continues within the answer", 0, 115, false, 10, 4, grace},
		{"half of its part at most", 0, 125, false, 10, 4, grace},
		{"jumps", 0, 500, true, 10, 0, grace},
		{"slow", 5 * time.Second, 510, false, 8, 2, grace + 10*time.Second},
		{"very slow", 40 * time.Second, 520, false, 8, 0, MaxPause},
	} {
		now = now.Add(step.pause)
		jumped := s.Begin(now, step.offset)
		got, kept := s.Allow(10*mib, 32*mib, 2, 2), s.ExpectedBy(grace).Sub(now)
		want := Allowance{Needed: step.needed * mib, Ahead: step.ahead * mib, Share: 16 * mib}
		if jumped != step.jumps || got != want || kept != step.kept {
			t.Errorf("%s: jumped: %v, allowed %+v, kept for %v", step.name, jumped, got, kept)
		}
		s.Served(step.offset+10, mib)
	}
}
