package seglog

import (
	"bytes"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

func TestLogsWorkBeyondTheFileBudget(t *testing.T) {
	budget := NewFileBudget(func() int64 { return 3 })
	d, err := OpenDir(vfs.NewMem(), "/data", DirOptions{Files: budget})
	if err != nil {
		t.Fatal(err)
	}
	records, _ := batch.Build(nil, batch.NoProducer(0, 0, 1), []batch.Record{{}})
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
		if s.Release(); l.active().data.h != nil {
			kept++
		}
	}
	if err := d.Close(1); err != nil || kept != 3 || budget.Held() != 0 {
		t.Errorf("%d files stayed open, %d still are, %v", kept, budget.Held(), err)
	}
}
