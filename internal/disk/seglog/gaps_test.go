package seglog

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// logOfFiveSegments has one batch in each of the segments 0, 10, 20, 30 and 40. That of segment 10 ends at
// offset 15, as if compaction had removed the rest.
func logOfFiveSegments(t *testing.T, d *Dir) *Log {
	t.Helper()
	l := openLog(t, d)
	for base := batch.Offset(0); base < 50; base += 10 {
		if base > 0 {
			noErrors(t, l.Roll(1_000_000))
		}
		mustAppend(t, l, oneBatch(t, base, 10, 1000, 0))
	}
	noErrors(t, l.Flush())
	short := oneBatch(t, 10, 5, 1000, 0)
	editFile(t, d.fs, segmentFile(10), func([]byte) []byte { return short })
	l.segments()[1].size.Store(int64(len(short)))
	l.closeSegmentFiles()
	return l
}

func basesOf(l *Log) (bases []batch.Offset) {
	for _, s := range l.segments() {
		bases = append(bases, s.base)
	}
	return bases
}

func TestDropMissingSegments(t *testing.T) {
	type offsets = []batch.Offset
	type gaps = []logdir.Range
	for name, c := range map[string]struct {
		removed, emptied offsets
		start, end       batch.Offset
		wantGaps         gaps
		wantBases        offsets
	}{
		"nothing":                {nil, nil, 0, 50, nil, offsets{0, 10, 20, 30, 40}},
		"the oldest two":         {offsets{0, 10}, nil, 0, 50, gaps{{First: 0, Next: 20}}, offsets{20, 30, 40}},
		"after a compacted tail": {offsets{20}, nil, 0, 50, gaps{{First: 15, Next: 30}}, offsets{0, 10, 30, 40}},
		"emptied":                {nil, offsets{30}, 0, 50, gaps{{First: 30, Next: 40}}, offsets{0, 10, 20, 40}},
		"partly deleted":         {offsets{0}, nil, 4, 50, gaps{{First: 4, Next: 10}}, offsets{10, 20, 30, 40}},
		"deleted anyway":         {offsets{0}, nil, 10, 50, nil, offsets{10, 20, 30, 40}},
		"one is uncommitted":     {offsets{0, 30}, nil, 0, 35, gaps{{First: 0, Next: 10}}, offsets{10, 20, 30, 40}},
		"the active one too":     {offsets{0, 40}, nil, 0, 50, nil, offsets{0, 10, 20, 30, 40}},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMem()
			l := logOfFiveSegments(t, openDir(t, disk))
			noErrors(t, l.SetStart(c.start))
			for _, base := range c.removed {
				noErrors(t, disk.Remove(segmentFile(base)))
			}
			for _, base := range c.emptied {
				noErrors(t, vfs.WriteInPlace(disk, segmentFile(base), nil, false))
				if err := l.FindUnreadable("", 0, 0).Err; !IsFileGone(err) {
					t.Errorf("FindUnreadable() = %v; want an emptied file", err)
				}
			}
			var got gaps
			dropped, err := l.DropMissingSegments(c.end, func(lost []logdir.Range) error {
				got = lost
				return l.SaveGaps(lost)
			})
			if err != nil || dropped != (len(c.wantBases) < 5) || !slices.Equal(got, c.wantGaps) {
				t.Errorf("DropMissingSegments() = %t, %v, with the gaps %v; want %v", dropped, err, got, c.wantGaps)
			}
			if !slices.Equal(basesOf(l), c.wantBases) || l.LeaderStart() != c.start {
				t.Errorf("segments %v and leader start %d; want %v and %d", basesOf(l), l.LeaderStart(), c.wantBases, c.start)
			}
			for _, base := range slices.Concat(c.removed, c.emptied) {
				_, err := disk.Stat(timeIndexFile(base))
				if kept := slices.Contains(c.wantBases, base); (err == nil) != kept {
					t.Errorf("the time index of segment %d: %v; want it kept: %t", base, err, kept)
				}
			}
		})
	}
}

func timeIndexFile(base batch.Offset) string {
	return strings.TrimSuffix(segmentFile(base), logdir.SuffixLog) + logdir.SuffixTimeIndex
}

func TestDropMissingSegments_KeepsTheIndexesOfAGapThatWasNotRecorded(t *testing.T) {
	disk, errFull := vfs.NewMem(), errors.New("full")
	l := logOfFiveSegments(t, openDir(t, disk))
	noErrors(t, disk.Remove(segmentFile(30)))
	dropped, err := l.DropMissingSegments(math.MaxInt64, func([]logdir.Range) error { return errFull })
	if _, statErr := disk.Stat(timeIndexFile(30)); !dropped || !errors.Is(err, errFull) || statErr != nil {
		t.Errorf("DropMissingSegments() = %t, %v, and the index: %v; want true, the error, and an index", dropped, err, statErr)
	}
}

func TestReadmit(t *testing.T) {
	tp := ident.TopicPartition{Topic: "t"}
	for name, c := range map[string]struct {
		removed            string
		wantStart, wantEnd batch.Offset
	}{
		"without its end":    {segmentFile(40), 3, 40},
		"without its folder": {"/data/t-0", 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMem()
			d := openDir(t, disk)
			logOfFiveSegments(t, d)
			noErrors(t, d.Close(1), disk.RemoveAll(c.removed))
			options := quietOptions
			options.Offline = map[ident.TopicPartition]bool{tp: true}
			d, err := OpenDir(disk, "/data", options)
			noErrors(t, err)
			noErrors(t, d.Readmit([]ident.TopicPartition{tp}, map[ident.TopicPartition]batch.Offset{tp: 3}))
			if points, _ := vfs.ReadFile(disk, "/data/"+logdir.FileRecoveryPoints); strings.Contains(string(points), "t 0") {
				t.Errorf("the recovery points are %q; want none for a log that was not verified", points)
			}
			if l := openLog(t, d); l.LocalStart() != c.wantStart || l.EndOffset() != c.wantEnd {
				t.Errorf("the log has [%d, %d); want [%d, %d)", l.LocalStart(), l.EndOffset(), c.wantStart, c.wantEnd)
			}
		})
	}
}
