package seglog

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
)

func TestRollOfACompactedLogDoesNotWaitForACheckpoint(t *testing.T) {
	t.Parallel()
	d := openDir(t, vfs.NewMem())
	l := openLog(t, d)
	cfg := l.Config()
	cfg.Compact = true
	l.SetConfig(cfg)
	appendBatches(t, l, 3)
	noErrors(t, d.Checkpoint(1_000_000))

	d.checkpointMu.Lock() // writeCheckpoints holds it during its syncs.
	defer d.checkpointMu.Unlock()
	rolled := make(chan error, 1)
	go func() { rolled <- l.Roll(1_000_000) }()
	select {
	case err := <-rolled:
		noErrors(t, err)
	case <-time.After(time.Minute):
		t.Error("the roll waits for the directory's checkpoint")
	}
}
