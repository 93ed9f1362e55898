package logdirs

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// The tombstone has its delete horizon, and the checkpoint covers it, but the value before it is back.
func TestRestoredValueDoesNotOutliveItsTombstone(t *testing.T) {
	now := time.Now()
	f := newFixture(t, func(c *Config) { c.Now = func() time.Time { return now } })
	f.createTopic("c", 100, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0", "delete.retention.ms=1000")
	put := func(key, value string) {
		mustAppend(t, f.Partition("c", 0), keyedBatch(t, batch.MetaWithoutProducer(0, 0, now.UnixMilli()), key, value))
	}
	put("doomed", "1")
	put("doomed", "-")
	put("filler", "x")
	segment := f.config.Paths[0] + "/c-0/00000000000000000000.log"
	backup, err := vfs.ReadFile(f.config.FS, segment)
	if err != nil || !f.clean() || f.Close(1) != nil || vfs.WriteFile(f.config.FS, segment, backup) != nil {
		t.Fatal("cannot compact and restore the log")
	}
	f.open()
	for range 3 {
		now = now.Add(time.Minute)
		put("filler", "x")
		f.clean()
	}
	if values, _ := latestValues(t, f.Partition("c", 0)); len(values) != 1 {
		t.Errorf("values: %v", values)
	}
}
