package seglog

import (
	"bytes"
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

func scrubAll(t *testing.T, l *Log) []*HoleError {
	t.Helper()
	for at := l.LocalStart(); at < l.EndOffset(); {
		var err error
		at, _, err = l.Scrub(at, 250)
		noErrors(t, err)
	}
	return l.Holes()
}

func TestScrubAndSplice(t *testing.T) {
	t.Parallel()
	build := func(value string, records ...batch.Record) []byte {
		records[0].Value = []byte(value)
		v, err := batch.Build(nil, batch.MetaWithoutProducer(3, 0, 1000), records)
		noErrors(t, err)
		return v
	}
	m := vfs.NewMem()
	d := openDir(t, m)
	l := openLog(t, d)
	original := build("original", batch.Record{}, batch.Record{OffsetDelta: 2})
	appendBatches(t, l, 1)
	mustAppend(t, l, original)
	appendBatches(t, l, 3)
	cfg := testConfig()
	cfg.Compact = true
	l.SetConfig(cfg)
	want := readAll(t, l)
	editFile(t, m, segmentFile(0), func(b []byte) []byte { b[bytes.Index(b, []byte("original"))]++; return b })
	holes := scrubAll(t, l)
	if len(holes) != 1 || holes[0].First != 3 || holes[0].Next != 6 {
		t.Fatalf("the scrub found the holes %v; want one from offset 3 to 6", holes)
	}
	for name, entries := range map[string][]byte{
		"removed":       nil,
		"smaller":       build("original", batch.Record{}),
		"other offsets": build("original", batch.Record{}, batch.Record{OffsetDelta: 3}),
		"other records": build("the next", batch.Record{OffsetDelta: 1}, batch.Record{OffsetDelta: 2}),
	} {
		if _, err := l.Splice(holes[0], entries); !errors.Is(err, ErrCopyDiffers) {
			t.Errorf("%s: Splice() = %v; want ErrCopyDiffers", name, err)
		}
	}
	if replay, err := l.Splice(holes[0], original); err != nil || replay || len(scrubAll(t, l)) > 0 {
		t.Fatalf("Splice() = %t, %v, and left the holes %v; want false, nil and none", replay, err, l.Holes())
	}
	noErrors(t, d.Close(1))
	if !bytes.Equal(readAll(t, openLog(t, openDir(t, m))), want) {
		t.Error("the records after a restart differ from the original ones")
	}
}

func TestSpliceEndsARunningCompaction(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	d := openDir(t, m)
	l := openLog(t, d)
	appendBatches(t, l, 10)
	noErrors(t, setCleaned(l, 30))
	round, err := l.StartCleaning(0)
	noErrors(t, err)
	editFile(t, m, segmentFile(0), func(b []byte) []byte { b[bytes.Index(b, []byte("value 7"))]++; return b })
	_, err = l.Splice(scrubAll(t, l)[0], oneBatch(t, 6, 3, 1020, 0))
	noErrors(t, err)
	if err := round.Finish(30); !errors.Is(err, ErrChanged) {
		t.Errorf("Finish() of a compaction that began before the repair = %v; want ErrChanged", err)
	}
	round, err = l.StartCleaning(0)
	noErrors(t, err)
	noErrors(t, round.Finish(30))
}

func TestSpliceDropsAnAbortThatWasACommit(t *testing.T) {
	t.Parallel()
	build := func(o batch.Offset, control bool, key ...byte) []byte {
		meta := batch.Meta{BaseOffset: o, ProducerID: 7, Transactional: true, Control: control}
		v, err := batch.Build(nil, meta, []batch.Record{{Key: key, Value: make([]byte, 6)}})
		noErrors(t, err)
		return v
	}
	data, commit := build(0, false), build(1, true, 0, 0, 0, 1)
	m := vfs.NewMem()
	l := openLog(t, openDir(t, m))
	noErrors(t, l.Append(1, data), l.Append(1, commit), l.Append(1, oneBatch(t, 2, 1, 1000, 0)))
	noErrors(t, l.AppendAborted(AbortedTxn{ProducerID: 7, Last: 1, LastStable: 2}))
	editFile(t, m, segmentFile(0), func(b []byte) []byte { b[len(data)+len(commit)-9] ^= 1; return b })
	replay, err := l.Splice(scrubAll(t, l)[0], commit)
	noErrors(t, err)
	if got, err := l.Aborted(0, 3); err != nil || len(got) > 0 || !replay {
		t.Errorf("Aborted() = %v, %v, with needsReplay = %t; want none, and true", got, err, replay)
	}
}

func TestSpliceAsksForAReplayIfDamageLookedTransactional(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	l := openLog(t, openDir(t, m))
	appendBatches(t, l, 10)
	original := oneBatch(t, 6, 3, 1020, 0)
	editFile(t, m, segmentFile(0), func(b []byte) []byte { b[bytes.Index(b, original)+22] ^= 0x10; return b })
	if replay, err := l.Splice(scrubAll(t, l)[0], original); !replay || err != nil {
		t.Errorf("Splice() = %t, %v; want true, nil", replay, err)
	}
}

func TestScrubOfOneBatchReadsOnlyThatBatch(t *testing.T) {
	t.Parallel()
	l := openLog(t, openDir(t, vfs.NewMem()))
	appendBatches(t, l, 10)
	next, read, err := l.Scrub(3, 1)
	if want := len(oneBatch(t, 3, 3, 1010, 0)); err != nil || next != 6 || read != int64(want) {
		t.Errorf("read %d bytes up to offset %d, want %d up to 6: %v", read, next, want, err)
	}
}
