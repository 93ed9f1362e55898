package logdirs

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/format/batch"
)

// A reduced key map takes several rounds, which go on although the dirty ratio falls below its threshold.
func TestCompaction_UnderAMemoryLimitLeavesTheSameRecords(t *testing.T) {
	compactAll := func(limit memory.Limit) (values map[string]string, records, rounds int) {
		f := newFixture(t, func(c *Config) { c.Memory = limit })
		f.createTopic("c", 4000, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.9")
		p := f.Partition("c", 0)
		for i := range 400 {
			value := fmt.Sprint(i)
			if i%7 == 0 {
				value = "-"
			}
			m := batch.MetaWithoutProducer(0, 0, time.Now().UnixMilli())
			mustAppend(t, p, keyedBatch(t, m, fmt.Sprint(i%150), value))
		}
		for rounds < 100 && f.clean() {
			rounds++
		}
		values, records = latestValues(t, p)
		return values, records, rounds
	}
	want, wantRecords, _ := compactAll(0)
	got, records, rounds := compactAll(16 << 10) // The map holds 76 keys.
	if !maps.Equal(got, want) || records != wantRecords || rounds < 4 || rounds > 6 {
		t.Errorf("%d rounds left %d records, want %d: %v", rounds, records, wantRecords, got)
	}
}

func TestCleanerSettings_FitTheMemoryLimit(t *testing.T) {
	s := cleanerSettings{threads: 8, keyMapBytes: 1 << 30, bufferBytes: 1 << 30}
	s.fit(256 << 20)
	if s.threads != 2 || s.keyMapBytes != 32<<20 || s.bufferBytes != 4<<20 {
		t.Errorf("fit(256 MiB) left %+v; want 2 threads, a key map of 32 MiB and a buffer of 4 MiB", s)
	}
}
