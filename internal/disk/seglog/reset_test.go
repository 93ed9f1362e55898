package seglog

import (
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// A new replica of a partition whose first records are deleted starts at the leader's log start.
func TestStartOfANewLogSurvivesAPowerCut(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*Log) error{
		"no folder":       func(*Log) error { return nil },
		"unsynced folder": (*Log).CreateOnDisk,
	} {
		t.Run(name, func(t *testing.T) {
			spec := Spec{Topic: "t", ID: testID, Config: testConfig()}
			m := vfs.NewMem()
			l, err := openDir(t, m).Open(spec)
			noErrors(t, err)
			noErrors(t, prepare(l), l.TruncateFully(7))
			for seed := range uint64(20) {
				l, err := openDir(t, m.AfterPowerLoss(seed)).Open(spec)
				noErrors(t, err)
				if l.LocalStart() != 7 || l.EndOffset() != 7 {
					t.Fatalf("seed %d: the log is from %d to %d, want 7", seed, l.LocalStart(), l.EndOffset())
				}
			}
		})
	}
}

func TestStartupSyncsAFirstSegmentBeforeItsRecoveryPointIsSaved(t *testing.T) {
	t.Parallel()
	spec := Spec{Topic: "t", ID: testID, Config: testConfig()}
	m := vfs.NewMem()
	l, err := openDir(t, m).Open(spec)
	noErrors(t, err)
	noErrors(t, l.CreateOnDisk(), l.dir.CheckpointNewLogs(), l.dir.Abandon())
	// This is what a kill leaves just before TruncateFully(7) syncs.
	noErrors(t, m.Remove(segmentFile(0)), vfs.WriteInPlace(m, segmentFile(7), nil, false))
	d := openDir(t, m)
	_, err = d.Open(spec)
	noErrors(t, err, d.Checkpoint(1))
	if _, err := m.AfterPowerLoss(0).Stat(segmentFile(7)); err != nil {
		t.Error(err)
	}
}

// A follower starts at the leader's log start, and again at the base of the batch that contains that offset.
func TestStartIsSavedAgainAfterAResetBelowIt(t *testing.T) {
	t.Parallel()
	spec := Spec{Topic: "t", ID: testID, Config: testConfig()}
	m := vfs.NewMem()
	l, err := openDir(t, m).Open(spec)
	noErrors(t, err)
	noErrors(t, l.TruncateFully(3), l.SaveStart(), l.TruncateFully(1), l.Append(1, oneBatch(t, 1, 3, 1, 1)),
		l.SetStart(3), l.SaveStart())
	l, err = openDir(t, m.AfterKill()).Open(spec)
	noErrors(t, err)
	if l.LocalStart() != 3 {
		t.Errorf("the log starts at %d, want 3", l.LocalStart())
	}
}
