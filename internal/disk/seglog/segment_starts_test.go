package seglog

import (
	"math"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

func TestSegmentStarts(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	noErrors(t, m.MkdirAll("/data/t-0", 0o755),
		vfs.WriteFile(m, segmentFile(0), oneBatch(t, 0, 3, 1, 1)),
		vfs.WriteFile(m, segmentFile(3), oneBatch(t, 3, 3, 1, 1)))
	l, err := openDir(t, m).Open(Spec{Topic: "t", Config: testConfig()})
	noErrors(t, err)
	noErrors(t, l.SetStart(1))
	for modifiedBy, want := range map[int64][]batch.Offset{-1: {1, 3}, math.MaxInt64: {1, 3}, 0: {}} {
		if got, err := l.SegmentStarts(modifiedBy); err != nil || !slices.Equal(got, want) {
			t.Errorf("modified by %d: got %v, %v; want %v", modifiedBy, got, err, want)
		}
	}
}
