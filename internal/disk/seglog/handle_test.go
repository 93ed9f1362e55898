package seglog

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

func TestLogsWorkBeyondTheFileBudget(t *testing.T) {
	budget := NewFileBudget(func() int64 { return 3 })
	d, err := OpenDir(vfs.NewMem(), "/data", DirOptions{FileBudget: budget})
	if err != nil {
		t.Fatal(err)
	}
	records, _ := batch.Build(nil, batch.MetaWithoutProducer(0, 0, 1), []batch.Record{{}})
	kept := 0
	for n := range int32(10) {
		l, err := d.Open(Spec{Topic: "t", Partition: n, Config: DefaultConfig()})
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Append(1, records); err != nil {
			t.Fatal(err)
		}
		s, err := l.Read(0, 1, 1000, true)
		if got, _ := s.AppendTo(nil); err != nil || !bytes.Equal(got, records) {
			t.Fatalf("partition %d: %x, %v", n, got, err)
		}
		if s.Release(); l.active().logFile.h != nil {
			kept++
		}
	}
	if err := d.Close(1); err != nil || kept != 3 || budget.Held() != 0 {
		t.Errorf("%d files stayed open, %d still are, %v", kept, budget.Held(), err)
	}
}

func TestReadersShareAFileBeyondTheBudget(t *testing.T) {
	disk, budget, opened := vfs.NewMem(), NewFileBudget(func() int64 { return 0 }), 0
	open := func() (vfs.File, error) {
		opened++
		return vfs.Create(disk, fmt.Sprint("/file", opened))
	}
	var s fileSlot
	acquire := func(wantOpened int) *handle {
		t.Helper()
		h, err := s.acquire(budget, open)
		if err != nil || opened != wantOpened {
			t.Fatalf("opened %d times, want %d: %v", opened, wantOpened, err)
		}
		return h
	}
	first, second := acquire(1), acquire(1)
	first.release()
	second.release()
	old := acquire(2)
	s.close() // The file may have been replaced.
	acquire(3).release()
	old.release()
}

func TestAShrunkBudgetClosesAFileAfterItsNextUse(t *testing.T) {
	disk, limit := vfs.NewMem(), int64(1)
	budget := NewFileBudget(func() int64 { return limit })
	var s fileSlot
	for _, limit = range []int64{1, 0, 0, 1} {
		h, err := s.acquire(budget, func() (vfs.File, error) { return vfs.Create(disk, "/file") })
		if err != nil {
			t.Fatal(err)
		}
		if h.release(); budget.Held() != limit {
			t.Errorf("%d files are kept, want %d", budget.Held(), limit)
		}
	}
}

func TestSlowReaderOfManyLogsHoldsFewFilesBeyondTheBudget(t *testing.T) {
	options := quietOptions
	options.FileBudget = NewFileBudget(func() int64 { return 0 })
	d, err := OpenDir(vfs.NewMem(), "/data", options)
	noErrors(t, err)
	served := 0
	for _, l := range openPartitions(t, d, 20) {
		appendBatches(t, l, 1)
		first, err := l.Read(0, l.EndOffset(), 1<<20, true)
		if err != nil || first.Len() == 0 {
			t.Fatalf("the first partition of a fetch got %d bytes: %v", first.Len(), err)
		}
		first.Release()
		held, err := l.Read(0, l.EndOffset(), 1<<20, false)
		noErrors(t, err)
		t.Cleanup(held.Release)
		if held.Len() > 0 {
			served++
		}
	}
	if served != 8 {
		t.Errorf("the reader holds %d files, want 8", served)
	}
}
