package seglog

import (
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

func TestFlushIntervalSurvivesAClockThatIsSetBack(t *testing.T) {
	t.Parallel()
	const hour = 3_600_000
	l, cfg := openLog(t, openDir(t, vfs.NewMem())), testConfig()
	cfg.FlushMs, cfg.SegmentBytes = 1000, 1<<20
	l.SetConfig(cfg)
	mustAppend(t, l, oneBatch(t, 0, 1, 1, 0))
	noErrors(t, l.flush(2*hour, false))
	for _, step := range []struct {
		now     int64
		flushed bool
	}{{2*hour - 1, false}, {hour, true}, {hour + 999, false}, {hour + 1000, true}} {
		noErrors(t, l.Append(step.now, oneBatch(t, l.EndOffset(), 1, 1, 0)))
		if flushed := l.RecoveryPoint() == l.EndOffset(); flushed != step.flushed {
			t.Errorf("at %d ms: flushed is %v; want %v", step.now, flushed, step.flushed)
		}
	}
}
