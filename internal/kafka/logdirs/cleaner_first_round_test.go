//go:build long

package logdirs

import (
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/testing/alloctest"
)

// A log of committed offsets is like this one: small, after millions of writes.
func TestCompaction_FirstRoundOfASmallOldLogTakesLittleMemory(t *testing.T) {
	f := newFixture(t, inMemory)
	f.createTopic("c", 1<<20, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0")
	m := batch.MetaWithoutProducer(0, 0, time.Now().UnixMilli())
	writeAndClean := func(batches int) {
		p := f.Partition("c", 0)
		for range batches {
			mustAppend(t, p, keyedBatch(t, m, slices.Repeat([]string{"k", "v"}, 1000)...))
		}
		if err := p.Log().Roll(m.BaseTimestamp); err != nil || !f.clean() {
			t.Fatalf("cannot compact the log: %v", err)
		}
	}
	writeAndClean(1000)
	if err := f.Close(1); err != nil {
		t.Fatal(err)
	}
	f.open()

	if allocated := alloctest.Bytes(func() { writeAndClean(1) }); allocated > 24<<20 {
		t.Errorf("a round over one key allocated %d MiB", allocated>>20)
	}
}
