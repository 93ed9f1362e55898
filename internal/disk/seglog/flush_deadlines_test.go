package seglog

import (
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

func appendOneAt(t *testing.T, now int64, logs ...*Log) {
	t.Helper()
	for _, l := range logs {
		noErrors(t, l.Append(now, oneBatch(t, l.EndOffset(), 1, 1000, 0)))
	}
}

func TestReadsDoNotRestartFlushMs(t *testing.T) {
	t.Parallel()
	for _, read := range []bool{false, true} {
		d := openDir(t, vfs.NewMem())
		l, cfg := openLog(t, d), testConfig()
		cfg.FlushMs = 10_000
		l.SetConfig(cfg)
		appendOneAt(t, 1_000_000, l)
		for now := int64(1_000_000); now <= 1_060_000; now += 5000 {
			if read {
				readAll(t, l)
			}
			noErrors(t, d.Checkpoint(now))
		}
		if appendOneAt(t, 1_061_000, l); l.RecoveryPoint() < l.EndOffset() {
			t.Errorf("read=%v: an append 61 s after the last sync was not synced, with flush.ms=10000", read)
		}
	}
}

func TestNoLogIsPostponedBeyondTheDeadlineOfItsOldestUnsyncedAppend(t *testing.T) {
	t.Parallel()
	d := openDir(t, vfs.NewMem())
	logs := openPartitions(t, d, flushesPerCheckpoint+1)
	appendOneAt(t, 1_000_000, logs...)
	appendOneAt(t, 1_044_000, logs...)
	noErrors(t, d.Checkpoint(1_045_000))
	for _, l := range logs {
		if l.RecoveryPoint() < l.EndOffset() {
			t.Errorf("%s is unsynced 45 s after an append", l)
		}
	}
}

func TestDeletedLogsTakeNoTurn(t *testing.T) {
	t.Parallel()
	d := openDir(t, vfs.NewMem())
	logs := openPartitions(t, d, flushesPerCheckpoint+1)
	live, deleted := logs[0], logs[1:]
	appendOneAt(t, 1_000_000, deleted...)
	for _, l := range deleted {
		noErrors(t, l.Delete())
	}
	appendOneAt(t, 1_001_000, live)
	if noErrors(t, d.Checkpoint(1_005_000)); live.RecoveryPoint() < live.EndOffset() {
		t.Error("the checkpoint did not sync the directory's only log")
	}
}

func TestFlushMsAppliesToTheFirstAppend(t *testing.T) {
	t.Parallel()
	fsys := vfs.NewMem()
	for _, name := range []string{"new", "reopened"} {
		d := openDir(t, fsys)
		l, cfg := openLog(t, d), testConfig()
		cfg.FlushMs = 1000
		l.SetConfig(cfg)
		noErrors(t, l.CreateOnDisk())
		l.AssignEpoch(0, l.EndOffset())
		noErrors(t, d.Checkpoint(1_005_000), l.Append(1_060_000, oneBatch(t, l.EndOffset(), 1, 1000, 0)))
		if got := openLog(t, openDir(t, fsys.AfterPowerLoss(0))).EndOffset(); got != l.EndOffset() {
			t.Errorf("%s log, idle for 60 s: ends at %d after a power loss, want %d", name, got, l.EndOffset())
		}
		noErrors(t, d.Close(1))
	}
}
