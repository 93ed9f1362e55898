//go:build long

package seglog

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// Whichever bit of a segment or its time index is flipped, and whether or not a scrub has found it, the
// segment expires neither early nor never.
func TestRetentionWithOneFlippedBit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, checkRetentionWithOneFlippedBit)
}

func checkRetentionWithOneFlippedBit(t *testing.T) {
	const retention, batches = 100_000, 6
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		spec := Spec{Topic: "t", ID: testID, Config: DefaultConfig()}
		spec.Config.IndexIntervalBytes, spec.Config.RetentionMs = []int64{1, 200, 4096}[r.IntN(3)], retention
		m := vfs.NewMem()
		d := openDir(t, m)
		l, err := d.Open(spec)
		noErrors(t, err)
		newest, end := int64(0), batch.Offset(batches)
		for i := range end {
			timestamp := time.Now().UnixMilli() - r.Int64N(10_000)
			newest = max(newest, timestamp)
			noErrors(t, l.Append(1, oneBatch(t, i, 1, timestamp, 0)))
		}
		if r.IntN(2) == 0 {
			noErrors(t, l.Roll(1))
		}
		noErrors(t, d.Close(1))
		file := "/data/t-0/" + logdir.SegmentName(0) + []string{logdir.SuffixLog, logdir.SuffixLog, logdir.SuffixTimeIndex}[r.IntN(3)]
		editFile(t, m, file, func(b []byte) []byte { b[r.IntN(len(b))] ^= 1 << r.IntN(8); return b })
		for range 1 + r.IntN(2) {
			d = openDir(t, m)
			l, err = d.Open(spec)
			noErrors(t, err)
			if r.IntN(2) == 0 {
				scrubAll(t, l)
			}
			if got, err := l.ExpiredUpTo(newest+retention, end); got != NoOffset || err != nil {
				t.Fatalf("seed %d: ExpiredUpTo() before the deadline = %d, %v; want NoOffset", seed, got, err)
			}
			noErrors(t, d.Close(1))
		}
		l, err = openDir(t, m).Open(spec)
		noErrors(t, err)
		due := time.Now().UnixMilli() + maxClockSkewMs + retention + 1
		first, _ := l.ExpiredUpTo(due, end)
		if later, err := l.ExpiredUpTo(due+retention+1, end); first != end && later != end {
			t.Fatalf("seed %d: ExpiredUpTo() after the deadline = %d, %v; want %d", seed, later, err, end)
		}
	}
}
