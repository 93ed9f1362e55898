package logdirs

import (
	"fmt"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// A transaction that is open while its partition is compacted, over a crash in between, is ended afterwards
// as if nothing had been: its records are there until then, and what is behind it isn't touched.
func TestCompaction_OpenTransaction(t *testing.T) {
	for _, committed := range []bool{true, false} {
		t.Run(fmt.Sprint("committed ", committed), func(t *testing.T) { compactOpen(t, committed) })
	}
}

func compactOpen(t *testing.T, committed bool) {
	f := start(t)
	f.small("c", 2000, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0")
	fill := func(value string) {
		for i := range 100 {
			m := batch.NoProducer(0, 0, time.Now().UnixMilli())
			mustAppend(t, f.Partition("c", 0), keyed(t, m, fmt.Sprint("k", i%3), value))
		}
	}
	fill("before")
	p := f.Partition("c", 0)
	own := batch.NoProducer(0, 0, time.Now().UnixMilli())
	own.ProducerID, own.ProducerEpoch, own.BaseSequence, own.Transactional = 7, 3, 0, true
	first := mustAppend(t, p, keyed(t, own, "own", "1", "other", "1"))
	fill("behind")
	for i := range 2 {
		if !f.clean() && i == 0 || p.LSO() != first {
			t.Fatalf("nothing was cleaned, or the last stable offset is %d, not %d", p.LSO(), first)
		}
		if got, n := fold(t, p); got["own"] != "1" || got["other"] != "1" || n < 100 || n > 150 {
			t.Fatalf("%d records, %v", n, got)
		}
		f.crash()
		f.run()
		p = f.Partition("c", 0)
		if err := p.LoadProducers(); err != nil {
			t.Fatal(err)
		}
	}
	own.ProducerEpoch, own.BaseSequence, own.Control = 4, -1, true
	raw, err := batch.Build(nil, own, []batch.Record{record.TxnMarker(committed, 0)})
	if err != nil {
		t.Fatal(err)
	}
	if _, code := p.Leadership().AppendMarker(raw, 2); code != kerr.None || p.LSO() != p.HW() {
		t.Fatalf("the end: %v, stable up to %d of %d", code, p.LSO(), p.HW())
	}
	fill("after")
	want := map[bool]string{true: "1"}[committed]
	f.clean()
	if got, n := fold(t, p); n > 60 || got["own"] != want || got["other"] != want {
		t.Fatalf("%d records, %v\n%s", n, got, f.logs)
	}
}
