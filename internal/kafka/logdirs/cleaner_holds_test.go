package logdirs

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
)

func TestTombstoneIsHeldWhileACoordinatorLoadsAndThenRemoved(t *testing.T) {
	now := time.Now()
	f := newFixture(t, func(c *Config) { c.Now = func() time.Time { return now } })
	f.createTopic("c", 500, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0", "delete.retention.ms=1000")
	p := f.Partition("c", 0)
	put := func(key, value string) {
		mustAppend(t, p, keyedBatch(t, batch.MetaWithoutProducer(0, 0, now.UnixMilli()), key, value))
	}
	put("doomed", "1")
	put("doomed", "-")
	release := p.Tombstones.Hold()
	for range 3 {
		for range 10 {
			put("filler", "x")
		}
		f.clean()
		now = now.Add(time.Minute)
	}
	_, records := latestValues(t, p)
	end := p.Log().CleanedOffset()
	f.cleaner.refreshHolds()
	if held, _ := f.CountLogsWithDeleteHold(); held != 1 || f.clean() {
		t.Fatalf("%d logs are held, or a held log was compacted again", held)
	}
	release()
	f.cleaner.refreshHolds()
	if !f.clean() || f.clean() {
		t.Fatal("the release did not cause exactly one round")
	}
	_, left := latestValues(t, p)
	if held, behind := f.CountLogsWithDeleteHold(); left != records-1 || held+behind > 0 || p.Log().CleanedOffset() != end {
		t.Errorf("%d of %d records are left, %d logs are held, compacted up to %d, not %d",
			left, records, held+behind, p.Log().CleanedOffset(), end)
	}
}
