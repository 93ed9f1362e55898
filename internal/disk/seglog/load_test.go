package seglog

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/segscan"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// diskWithLog returns a disk with a log of 40 batches, and those batches. The directory is closed cleanly if
// clean is set, and abandoned otherwise.
func diskWithLog(t testing.TB, clean bool) (*vfs.Mem, []byte) {
	t.Helper()
	m := vfs.NewMem()
	d := openDir(t, m)
	l := openLog(t, d)
	appendBatches(t, l, 40)
	want := readAll(t, l)
	if clean {
		if err := d.Close(1); err != nil {
			t.Fatal(err)
		}
	} else if err := d.Abandon(); err != nil {
		t.Fatal(err)
	}
	return m, want
}

func segmentBases(t testing.TB, m vfs.FS) (out []batch.Offset) {
	t.Helper()
	ents, err := m.ReadDir("/data/t-0")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range ents {
		if b, s, ok := logdir.ParseSegmentName(e.Name()); ok && s == logdir.SuffixLog {
			out = append(out, b)
		}
	}
	return out
}

// A committed swap replaces the segments that it spans. The files of an uncommitted swap, deleted files and
// orphaned indexes are removed.
func TestInterruptedSwapsAreCompletedOrDiscarded(t *testing.T) {
	t.Parallel()
	m, want := diskWithLog(t, true)
	bases := segmentBases(t, m)
	// The replacement for the first two segments keeps all their batches.
	var both []byte
	for _, b := range bases[:2] {
		raw, err := vfs.ReadFile(m, "/data/t-0/"+logdir.SegmentName(b)+logdir.SuffixLog)
		if err != nil {
			t.Fatal(err)
		}
		both = append(both, raw...)
	}
	put := func(name string, b []byte) {
		if err := vfs.WriteInPlace(m, "/data/t-0/"+name, b, true); err != nil {
			t.Fatal(err)
		}
	}
	put(logdir.SegmentName(bases[0])+logdir.SuffixLog+logdir.SuffixSwap, both)
	put(logdir.SegmentName(bases[2])+logdir.SuffixLog+logdir.SuffixCleaned, []byte("half"))
	put(logdir.SegmentName(bases[2]+1)+logdir.SuffixLog+logdir.SuffixSwap, []byte("of a split that is not complete"))
	put(logdir.SegmentName(7)+logdir.SuffixLog+logdir.SuffixDeleted, []byte("gone"))
	put(logdir.SegmentName(8)+logdir.SuffixIndex, []byte("orphan"))
	l := openLog(t, openDir(t, m))
	if got := readAll(t, l); !bytes.Equal(got, want) {
		t.Fatalf("%d bytes, want %d", len(got), len(want))
	}
	if got := segmentBases(t, m); len(got) != len(bases)-1 || got[1] != bases[2] {
		t.Fatalf("the segments start at %v; want %v without the second", got, bases)
	}
	ents, _ := m.ReadDir("/data/t-0")
	for _, e := range ents {
		if isTemporaryFile(e.Name()) || e.Name() == logdir.SegmentName(8)+logdir.SuffixIndex {
			t.Fatalf("the file %s is left; want it removed", e.Name())
		}
	}
}

// A startup that fails after a kill, before it opens the logs, must not record a clean shutdown.
func TestCloseWithUnrecoveredLogsIsNotClean(t *testing.T) {
	t.Parallel()
	for _, clean := range []bool{false, true} {
		m, want := diskWithLog(t, clean)
		m = m.AfterKill()
		for range 2 {
			if err := openDir(t, m).Close(1); err != nil {
				t.Fatal(err)
			}
		}
		d := openDir(t, m)
		if got, _ := d.CleanShutdown(); got != clean {
			t.Fatalf("clean: %v, want %v", got, clean)
		}
		if got := readAll(t, openLog(t, d)); !bytes.Equal(got, want) {
			t.Fatalf("clean %v: %d bytes, want %d", clean, len(got), len(want))
		}
	}
}

// A flipped bit in any byte of an index after a clean shutdown changes the result of no read and no lookup.
func TestFlippedIndexBytes(t *testing.T) {
	t.Parallel()
	m, want := diskWithLog(t, true)
	times := func(l *Log) (out []TimedOffset) {
		for ts := int64(990); ts < 1420; ts += 7 {
			o, _, err := l.OffsetForTime(ts, nil)
			if err != nil {
				t.Fatal(err)
			}
			out = append(out, o)
		}
		o, _, err := l.MaxTimestamp(nil)
		if err != nil {
			t.Fatal(err)
		}
		return append(out, o)
	}
	l := openLog(t, openDir(t, m.AfterPowerLoss(1)))
	wantTimes := times(l)
	for name, content := range readFiles(t, m, logdir.SuffixIndex, logdir.SuffixTimeIndex) {
		for i := range content {
			bad := []byte(content)
			bad[i] ^= 1 << (i % 8)
			broken := m.AfterPowerLoss(1)
			if err := vfs.WriteInPlace(broken, "/data/"+name, bad, true); err != nil {
				t.Fatal(err)
			}
			l := openLog(t, openDir(t, broken))
			for from := batch.Offset(0); from < 120; from += 11 {
				s, err := l.Read(from, 120, 100, true)
				if err != nil || s.Len() == 0 {
					t.Fatalf("%s byte %d: Read(%d) = %v; want some bytes", name, i, from, err)
				}
				b, _ := s.AppendTo(nil)
				s.Release()
				if o := batch.View(b).BaseOffset(); o != from/3*3 {
					t.Fatalf("%s byte %d: Read(%d) begins at offset %d; want %d", name, i, from, o, from/3*3)
				}
			}
			if got := readAll(t, l); !bytes.Equal(got, want) {
				t.Fatalf("%s byte %d: %d bytes, want %d", name, i, len(got), len(want))
			}
			for j, o := range times(l) {
				if o != wantTimes[j] {
					t.Fatalf("%s byte %d: time %d gives %v, want %v", name, i, 990+7*j, o, wantTimes[j])
				}
			}
		}
	}
}

func TestLookupsAgainstBruteForce(t *testing.T) {
	t.Parallel()
	g := rand.New(rand.NewPCG(5, 6))
	l := openLog(t, openDir(t, vfs.NewMem()))
	var all []int64
	for range 60 {
		ts := int64(1000 + g.IntN(500))
		mustAppend(t, l, oneBatch(t, l.EndOffset(), 2, ts, 0))
		all = append(all, ts, ts+1)
	}
	if err := l.SetStart(9); err != nil {
		t.Fatal(err)
	}
	for ts := int64(990); ts < 1510; ts++ {
		want := batch.Offset(-1)
		for o := 9; o < len(all) && want < 0; o++ {
			if all[o] >= ts {
				want = batch.Offset(o)
			}
		}
		got, ok, err := l.OffsetForTime(ts, nil)
		if err != nil || ok != (want >= 0) || ok && got.Offset != want {
			t.Fatalf("%d: %v %v %v, want %d", ts, got, ok, err, want)
		}
	}
}

// A slice can be read to the end after its segment was deleted.
func TestSliceOutlivesItsSegment(t *testing.T) {
	t.Parallel()
	d, err := OpenDir(vfs.OS(), t.TempDir(), quietOptions)
	if err != nil {
		t.Fatal(err)
	}
	l := openLog(t, d)
	appendBatches(t, l, 40)
	s, err := l.Read(0, l.EndOffset(), 1<<20, true)
	if err != nil {
		t.Fatal(err)
	}
	whole, err := s.AppendTo(nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, size := range []int{1, 100, s.Len()} { // Read in pieces, as on systems without sendfile.
		piece := make([]byte, size)
		for at := 0; at < s.Len(); at += size {
			n, err := s.ReadAt(piece, int64(at))
			if !bytes.Equal(piece[:n], whole[at:min(at+size, len(whole))]) || err != nil && at+size < s.Len() {
				t.Fatalf("ReadAt() of %d bytes at %d = %d, %v; want the slice's bytes", size, at, n, err)
			}
		}
	}
	if n, err := s.ReadAt(make([]byte, 1), int64(s.Len())); n != 0 || !errors.Is(err, io.EOF) {
		t.Fatal("read past the end", n, err)
	}
	if err := l.SetStart(l.EndOffset()); err != nil {
		t.Fatal(err)
	}
	if n, err := l.ApplyRetention(1, l.EndOffset()); n == 0 || err != nil {
		t.Fatalf("ApplyRetention() = %d, %v; want a deletion", n, err)
	}
	if err := d.PurgeDeleted(1<<60, nil); err != nil {
		t.Fatal(err)
	}
	b, err := s.AppendTo(nil)
	if err != nil || len(b) != s.Len() || s.File() == nil || batch.Verify(b[:batch.View(b).Size()]) != nil {
		t.Fatal(err)
	}
	s.Release()
	if _, err := l.Read(0, l.EndOffset(), 1, true); !errors.Is(err, ErrOffsetOutOfRange) {
		t.Fatal(err)
	}
}

func FuzzFiles(f *testing.F) {
	for _, content := range readFiles(f, goldenFS(f, "clean"), logdir.SuffixSnapshot, logdir.SuffixTxnIndex, logdir.FileEpochs, logdir.FilePartitionMetadata) {
		f.Add([]byte(content))
	}
	f.Add([]byte("0\n1\nt 0 5\n"))
	f.Add([]byte("version=1\nnode.id=1\ncluster.id=x\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if es, err := batch.DecodeProducers(b); err == nil && !bytes.Equal(batch.AppendProducers(nil, es), b) {
			t.Fatal("the decoded producers encode to other bytes; want the input")
		}
		if es, err := logdir.DecodeEpochs(b); err == nil {
			if again, err := logdir.DecodeEpochs(logdir.EncodeEpochs(es)); err != nil || len(again) != len(es) {
				t.Fatal("the decoded epochs change when they are encoded and decoded again")
			}
		}
		if es, err := logdir.DecodeOffsets(b); err == nil {
			if again, err := logdir.DecodeOffsets(logdir.EncodeOffsets(es)); err != nil || len(again) != len(es) {
				t.Fatal("the decoded offsets change when they are encoded and decoded again")
			}
		}
		if id, err := logdir.DecodePartitionMetadata(b); err == nil {
			if again, err := logdir.DecodePartitionMetadata(logdir.EncodePartitionMetadata(id)); err != nil || again != id {
				t.Fatal("the decoded topic id changes when it is encoded and decoded again")
			}
		}
		_, _ = decodeTxnEntries(b)
		_, _ = logdir.DecodeProperties(b)
		_ = logdir.DecodeCleanShutdown(b)
	})
}

// FuzzSegment opens a log whose log file and indexes hold arbitrary bytes, after a clean or an unclean
// shutdown. The log must open and take appends, or the error must name the damaged file.
func FuzzSegment(f *testing.F) {
	for name, content := range readFiles(f, goldenFS(f, "clean"), logdir.SuffixLog) {
		index := strings.TrimSuffix(name, logdir.SuffixLog)
		all := readFiles(f, goldenFS(f, "clean"), logdir.SuffixIndex, logdir.SuffixTimeIndex)
		f.Add([]byte(content), []byte(all[index+logdir.SuffixIndex]), []byte(all[index+logdir.SuffixTimeIndex]), true)
	}
	f.Fuzz(func(t *testing.T, log, index, times []byte, clean bool) {
		m := vfs.NewMem()
		d := openDir(t, m)
		l := openLog(t, d)
		if err := l.CreateOnDisk(); err != nil {
			t.Fatal(err)
		}
		if err := d.Close(1); err != nil {
			t.Fatal(err)
		}
		for suffix, b := range map[string][]byte{logdir.SuffixLog: log, logdir.SuffixIndex: index, logdir.SuffixTimeIndex: times} {
			if err := vfs.WriteInPlace(m, "/data/t-0/"+logdir.SegmentName(0)+suffix, b, true); err != nil {
				t.Fatal(err)
			}
		}
		if !clean {
			_ = m.Remove("/data/" + logdir.FileCleanShutdown)
		}
		d = openDir(t, m)
		l, err := d.Open(Spec{Topic: "t", ID: testID, Config: testConfig()})
		if err == nil {
			err = l.ensureLoaded()
		}
		if errors.Is(err, ErrCorrupt) && strings.Contains(err.Error(), logdir.SegmentName(0)+logdir.SuffixLog) {
			return // The damage cannot be repaired, and the error names the file.
		}
		if err != nil {
			t.Fatal(err)
		}
		for at := l.LocalStart(); at < l.EndOffset(); {
			s, err := l.Read(at, l.EndOffset(), 1<<16, true)
			var hole *HoleError
			if errors.As(err, &hole) && hole.Next > at { // Skip a hole.
				at = hole.Next
				continue
			}
			if err != nil {
				t.Fatal(err)
			}
			b, _ := s.AppendTo(nil)
			s.Release()
			h, ok := segscan.ParseHeader(b, 0, int64(len(b)))
			if !ok || h.Last < at {
				break
			}
			at = h.Last + 1
		}
		_, _, _ = l.OffsetForTime(1700000000500, nil)
		_, _, _ = l.MaxTimestamp(nil)
		if end := l.EndOffset(); end < 1<<60 {
			mustAppend(t, l, oneBatch(t, end, 1, 1, 0))
		}
		if err := d.Close(1); err != nil {
			t.Fatal(err)
		}
	})
}

func TestPowerCutKeepsRemovedBatchesInDamagedFiles(t *testing.T) {
	t.Parallel()
	size := len(oneBatch(t, 0, 3, 1000, 0))
	for name, edit := range map[string]func([]byte) []byte{
		"lost page":         func(b []byte) []byte { clear(b[size : 2*size]); return b },
		"lost last batches": func(b []byte) []byte { return b[:size] },
	} {
		m := vfs.NewMem()
		appendBatches(t, openLog(t, openDir(t, m)), 60)
		m = m.AfterPowerLoss(1)
		editFile(t, m, segmentFile(0), edit)
		stored := func() (total int64) {
			entries, _ := m.ReadDir("/data/t-0")
			for _, e := range entries {
				if info, _ := e.Info(); strings.Contains(e.Name(), logdir.SuffixLog) {
					total += info.Size()
				}
			}
			return total
		}
		before := stored()
		if l := openLog(t, openDir(t, m)); l.EndOffset() != 3 || stored() != before {
			t.Errorf("%s: the end is %d, and %d of %d bytes are left; want 3, and all bytes",
				name, l.EndOffset(), stored(), before)
		}
	}
}
