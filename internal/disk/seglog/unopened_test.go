package seglog

import (
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// Apache's follower of a compacted topic starts a segment at the next batch that it gets, which can leave a
// gap after the recovery point. Only the topic's configuration tells that from a power loss.
func TestRecoverUnopenedDoesNotGuessTheCleanupPolicy(t *testing.T) {
	t.Parallel()
	for _, compacted := range []bool{true, false} {
		m := vfs.NewMem()
		noErrors(t, m.MkdirAll("/data/t-0", 0o755),
			vfs.WriteFile(m, segmentFile(0), oneBatch(t, 0, 3, 1, 1)),
			vfs.WriteFile(m, segmentFile(9), oneBatch(t, 9, 3, 1, 1)),
			vfs.WriteFile(m, filepath.Join("/data", logdir.FileRecoveryPoints), []byte("0\n1\nt 0 0\n")))
		d := openDir(t, m)
		if d.RecoverUnopened(func(ident.TopicPartition) bool { return false }) == nil {
			t.Error("the log counts as recovered")
		}
		spec, want := Spec{Topic: "t", Config: testConfig()}, batch.Offset(3)
		if spec.Config.Compact = compacted; compacted {
			want = 12
		}
		l, err := d.Open(spec)
		noErrors(t, err)
		if l.EndOffset() != want {
			t.Errorf("compacted %v: the log ends at %d, want %d", compacted, l.EndOffset(), want)
		}
	}
}

// Without an entry in the checkpoint, only the leader epochs show where a tiered log starts.
func TestRecoverUnopenedKeepsTheEpochsOfRemoteOffsets(t *testing.T) {
	t.Parallel()
	for tiered, want := range map[bool][]EpochEntry{true: {{Epoch: 0, Start: 2}, {Epoch: 1, Start: 6}}, false: {{Epoch: 1, Start: 9}}} {
		m := vfs.NewMem()
		noErrors(t, m.MkdirAll("/data/t-0", 0o755),
			vfs.WriteFile(m, segmentFile(9), oneBatch(t, 9, 3, 1, 1)),
			vfs.WriteFile(m, filepath.Join("/data/t-0", logdir.FileEpochs), logdir.EncodeEpochs([]EpochEntry{{Epoch: 0, Start: 2}, {Epoch: 1, Start: 6}})))
		d := openDir(t, m)
		noErrors(t, d.RecoverUnopened(func(ident.TopicPartition) bool { return false }))
		spec := Spec{Topic: "t", Config: testConfig()}
		spec.Config.Tiered = tiered
		l, err := d.Open(spec)
		noErrors(t, err)
		if l.LeaderStart() != want[0].Start {
			t.Errorf("tiered %v: the log starts at %d, want %d", tiered, l.LeaderStart(), want[0].Start)
		}
		wantEpochs(t, l, want...)
	}
}

func TestKeptEpochsCauseNoWarningAboutTheLogEnd(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	noErrors(t, m.MkdirAll("/data/t-0", 0o755),
		vfs.WriteFile(m, segmentFile(9), oneBatch(t, 9, 3, 1, 1)),
		vfs.WriteFile(m, filepath.Join("/data/t-0", logdir.FileEpochs), logdir.EncodeEpochs([]EpochEntry{{Epoch: 1, Start: 6}})))
	d := openDir(t, m)
	noErrors(t, d.RecoverUnopened(func(ident.TopicPartition) bool { return false }), d.Close(1))

	var logged strings.Builder
	d, err := OpenDir(m, "/data", DirOptions{Logger: slog.New(slog.NewTextHandler(&logged, nil))})
	noErrors(t, err)
	l := openLog(t, d)
	noErrors(t, l.ensureLoaded())
	wantEpochs(t, l, EpochEntry{Epoch: 1, Start: 9})
	if strings.Contains(logged.String(), "level=WARN") {
		t.Errorf("opening an intact log warns: %s", &logged)
	}
}

// The end that a clean shutdown has recorded bounds the offsets of damaged batches.
func TestKeptEpochsDoNotChangeTheEndOfADamagedLog(t *testing.T) {
	t.Parallel()
	intact := slices.Concat(oneBatch(t, 9, 3, 1, 1), oneBatch(t, 12, 3, 1, 1), oneBatch(t, 15, 3, 1, 1))
	endAfterDamage := func(pos int, epochStart batch.Offset) batch.Offset {
		m := vfs.NewMem()
		noErrors(t, m.MkdirAll("/data/t-0", 0o755), vfs.WriteFile(m, segmentFile(9), intact),
			vfs.WriteFile(m, filepath.Join("/data/t-0", logdir.FileEpochs), logdir.EncodeEpochs([]EpochEntry{{Epoch: 1, Start: epochStart}})))
		d := openDir(t, m)
		noErrors(t, d.RecoverUnopened(func(ident.TopicPartition) bool { return false }), d.Close(1))
		damaged := slices.Clone(intact)
		damaged[pos] ^= 0x10
		noErrors(t, vfs.WriteFile(m, segmentFile(9), damaged))
		l := openLog(t, openDir(t, m))
		noErrors(t, l.ensureLoaded())
		return l.EndOffset()
	}
	for pos := range intact {
		if marked, want := endAfterDamage(pos, 6), endAfterDamage(pos, 9); marked != want {
			t.Errorf("with byte %d of %d damaged, the log ends at %d, want %d", pos, len(intact), marked, want)
		}
	}
}

func TestLackOfDescriptorsDoesNotLowerTheAssumedLogStart(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	noErrors(t, m.MkdirAll("/data/t-0", 0o755),
		vfs.WriteFile(m, segmentFile(9), oneBatch(t, 9, 3, 1, 1)),
		vfs.WriteFile(m, filepath.Join("/data/t-0", logdir.FileEpochs), logdir.EncodeEpochs([]EpochEntry{{Epoch: 1, Start: 6}})))
	faults := vfstest.NewFaults(m)
	d := openDir(t, faults)
	faults.Fail(vfstest.OpOpen, logdir.FileEpochs, 1, vfstest.Fault{Err: syscall.EMFILE})
	spec := Spec{Topic: "t", Config: testConfig()}
	spec.Config.Tiered = true
	l, err := d.Open(spec)
	if vfs.IsTransient(err) {
		l, err = d.Open(spec)
	}
	noErrors(t, err)
	if l.LogStart() != 6 {
		t.Errorf("the log starts at %d, want 6", l.LogStart())
	}
}
