package seglog

import (
	"testing"

	"github.com/kalda/kalda/internal/format/batch"
)

// A read allocates nothing, wherever it starts. The average hides the buffers that a garbage collection takes
// from the pools.
func TestRead_AllocatesNothing(t *testing.T) {
	_, l := openLogOnDisk(t, DefaultConfig())
	raw, _ := batch.Build(nil, batch.MetaWithoutProducer(0, 0, 1000), []batch.Record{{Value: make([]byte, 100)}})
	for range 2000 {
		batch.Stamp(batch.View(raw), l.EndOffset(), 0)
		if err := l.Append(1000, raw); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		name string
		from batch.Offset
	}{{"start", 0}, {"middle", 1111}, {"end", 1999}} {
		if n := testing.AllocsPerRun(200, func() {
			s, err := l.Read(c.from, l.EndOffset(), 4<<10, true)
			if err != nil || s.Len() == 0 {
				t.Fatalf("Read() = %d bytes, %v; want some bytes", s.Len(), err)
			}
			s.Release()
		}); n > allocBudget {
			t.Errorf("%s: Read() made %v allocations; want at most %v", c.name, n, allocBudget)
		}
	}
}
