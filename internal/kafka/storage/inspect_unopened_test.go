package storage

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
)

// A broker is killed after retention. Its next run recovers the log without hosting it, and ends cleanly.
func TestRetentionBeforeRecoveryOfAnUnopenedLogIsNoLoss(t *testing.T) {
	for _, role := range []string{"leader", "leader that saved its epochs", "follower"} {
		must := func(errs ...error) {
			t.Helper()
			if err := errors.Join(errs...); err != nil {
				t.Fatal(err)
			}
		}
		disk, options := vfs.NewMem(), seglog.DirOptions{Logger: slog.New(slog.DiscardHandler)}
		d, err := seglog.OpenDir(disk, "/data", options)
		must(err)
		l, err := d.Open(seglog.Spec{Topic: "t", Config: seglog.DefaultConfig()})
		must(err)
		l.AssignEpoch(0, 0)
		for offset := range batch.Offset(2) {
			v, _ := batch.Build(nil, batch.Meta{BaseOffset: offset}, []batch.Record{{Value: []byte("value")}})
			must(l.Append(0, v), l.Roll(0), l.Flush(), d.Checkpoint(1<<40))
		}
		if role == "follower" {
			l.PinLeaderStart()
			must(l.SaveStart())
		}
		_, err = l.DeleteBefore(1)
		must(err)
		if role != "leader" {
			must(l.SaveEpochStart())
		}

		disk = disk.AfterKill()
		d, err = seglog.OpenDir(disk, "/data", options)
		must(err)
		must(d.RecoverUnopened(func(ident.TopicPartition) bool { return false }), d.Close(3))

		for restart := range 2 {
			in := copiedLog{}.inspect(t, disk)
			if err := in.unresolvedError(); err != nil {
				t.Errorf("%s, restart %d: %v", role, restart, err)
			}
			d, err = seglog.OpenDir(disk, "/data", options)
			must(err)
			_, err = d.Open(seglog.Spec{Topic: "t", Config: seglog.DefaultConfig()})
			must(err, d.Close(3))
		}
	}
}

// unresolvedError lists the findings that stop the node or a replica, or is nil.
func (in *Inspection) unresolvedError() error {
	if len(in.Plan.Offline) > 0 {
		return in.refusal()
	}
	return in.blockingError()
}
