package seglog

import (
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/disk/survey"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// threeSegments returns a disk with a cleanly closed log. Its segments start at 0, 300 and 600, and are large
// enough for the survey to use their indexes.
func threeSegments(t *testing.T) *vfs.Mem {
	m := vfs.NewMem()
	d := openDir(t, m)
	l := openLog(t, d)
	l.SetConfig(DefaultConfig())
	for range 3 {
		noErrors(t, l.Roll(1))
		appendBatches(t, l, 100)
	}
	noErrors(t, d.Close(7))
	return m
}

func TestSurveyTellsLossFromDamage(t *testing.T) {
	t.Parallel()
	disk, size := threeSegments(t), len(oneBatch(t, 597, 3, 0, 0))
	for name, c := range map[string]struct {
		edit func([]byte) []byte
		want logdir.SegmentExtent
	}{
		"intact":  {func(b []byte) []byte { return b }, logdir.SegmentExtent{End: 600}},
		"emptied": {func([]byte) []byte { return nil }, logdir.SegmentExtent{End: 300, IndexedEnd: 600}},
		"cut":     {func(b []byte) []byte { return b[:len(b)-1] }, logdir.SegmentExtent{End: 597, IndexedEnd: 600, Torn: true}},
		"wrong length": {
			func(b []byte) []byte { b[len(b)-size+10]++; return b },
			logdir.SegmentExtent{End: 597, IndexedEnd: 600, Damaged: true},
		},
		"overlapping": {
			func(b []byte) []byte { return append(b, oneBatch(t, 600, 1, 0, 0)...) },
			logdir.SegmentExtent{End: 601},
		},
	} {
		m := disk.AfterKill()
		editFile(t, m, segmentFile(300), c.edit)
		s, err := survey.Dir(m, "/data")
		noErrors(t, err)
		got := s.Folders[0].Segments[1]
		if got.Base, got.Size = 0, 0; got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestSurveyOfAMissingSegment(t *testing.T) {
	t.Parallel()
	m, tp := threeSegments(t), ident.TopicPartition{Topic: "t"}
	noErrors(t, m.Remove(segmentFile(0)))
	s, err := survey.Dir(m, "/data")
	noErrors(t, err)
	f := s.Folders[0]
	if !s.Clean || s.BrokerEpoch != 7 || s.RecoveryPoints[tp] != 900 || !f.IsNamedAfter(tp) || !f.HasData() ||
		f.End() != 900 || f.FirstEpochStart != 0 || len(f.OrphanIndexes) != 1 || f.TopicID != testID {
		t.Fatalf("the survey found %+v\n%+v\nwant a clean shutdown in epoch 7, and a log up to 900 with one orphan index",
			s, f)
	}
	s.BrokerEpoch = -1
	noErrors(t, survey.Save(m, s), survey.RenameToStray(m, f))
	d := openDir(t, m)
	if clean, epoch := d.CleanShutdown(); !clean || epoch != -1 || len(d.Strays()) != 1 {
		t.Errorf("CleanShutdown() = %t, %d, with the strays %v; want true, -1 and one stray",
			clean, epoch, d.Strays())
	}
}

func TestReadBatchesTellsATornTailFromDamage(t *testing.T) {
	t.Parallel()
	m, count := threeSegments(t), 0
	editFile(t, m, segmentFile(0), func(b []byte) []byte { return b[:len(b)-1] })
	editFile(t, m, segmentFile(300), func(b []byte) []byte { b[200]++; return b })
	each := func(batch.View) error { count++; return nil }
	if torn, err := ReadBatches(m, segmentFile(0), each); !torn || err != nil || count != 99 {
		t.Errorf("ReadBatches() = %t, %v after %d batches; want true, nil after 99", torn, err, count)
	}
	if _, err := ReadBatches(m, segmentFile(300), each); !errors.Is(err, ErrCorrupt) {
		t.Errorf("ReadBatches() with damage in the middle = %v; want ErrCorrupt", err)
	}
}

func TestSaveTopicID(t *testing.T) {
	t.Parallel()
	disk, id := vfs.NewMem(), [16]byte{7}
	d := openDir(t, disk)
	l := openLog(t, d)
	appendBatches(t, l, 1)
	noErrors(t, d.Close(7), survey.SaveTopicID(disk, survey.Folder(disk, l.Path()), id))
	if f := survey.Folder(disk, l.Path()); f.Err != nil || f.TopicID != id || !f.HasData() {
		t.Errorf("Folder() = %+v; want data, and the topic id %x", f, id)
	}
	if openDir(t, disk).MayHaveLostWrites() {
		t.Error("the directory no longer counts as cleanly closed")
	}
}

func TestConfirmedEpoch_NeedsTheBatchAndTheCheckpoint(t *testing.T) {
	t.Parallel()
	fsys := vfs.NewMem()
	d := openDir(t, fsys)
	mustAppend(t, openLog(t, d), oneBatch(t, 0, 1, 1000, 4))
	if err := d.Close(1); err != nil {
		t.Fatal(err)
	}
	f := survey.Folder(fsys, "/data/t-0")
	if got := survey.ConfirmedEpoch(fsys, f); got != 4 {
		t.Errorf("the epoch is %d, want 4", got)
	}
	if f.LastEpoch |= 1 << 20; survey.ConfirmedEpoch(fsys, f) != 4 {
		t.Error("an epoch with a flipped bit in the batch's header was confirmed")
	}
	if err := fsys.Remove("/data/t-0/" + logdir.FileEpochs); err != nil || survey.ConfirmedEpoch(fsys, f) != NoEpoch {
		t.Errorf("an epoch was confirmed without an epoch file: %v", err)
	}
}
