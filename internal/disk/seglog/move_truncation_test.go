package seglog

import (
	"bytes"
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// The source of a move is truncated and refilled between two steps, and its leader epochs do not show it.
func TestMoveFollowsRewritesThatEpochsDoNotShow(t *testing.T) {
	t.Parallel()
	var r *moveFixture
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fill := func(end batch.Offset, timestamp int64, epoch batch.Epoch) {
		for o := r.log.EndOffset(); o < end; o += 3 {
			must(r.log.Append(1_000_000, oneBatch(t, o, 3, timestamp, epoch)))
		}
	}
	begin := func() {
		var err error
		r.mover, err = r.to.StartMove(r.log)
		must(err)
	}
	restart := func(disk *vfs.Mem) {
		must(r.open(disk))
		var err error
		r.log, err = r.from.Open(Spec{Topic: "t", ID: testID, Config: testConfig()})
		must(err)
	}
	copyAll := func() {
		begin()
		must(r.copyAll(1 << 20))
	}
	for name, play := range map[string]func(*vfs.Mem){
		"a power loss takes from the source what the copy had synced, and the leader keeps its epoch": func(disk *vfs.Mem) {
			fill(15, 1, 0)
			must(errors.Join(r.log.Flush(), r.from.Checkpoint(1)))
			fill(30, 1, 0)
			copyAll()
			must(r.to.Checkpoint(1))
			for seed := uint64(0); r.log.EndOffset() == 30; seed++ {
				restart(disk.AfterPowerLoss(seed))
			}
			begin()
			fill(45, 2, 0)
		},
		"batches without epochs are truncated": func(*vfs.Mem) {
			fill(30, 1, NoEpoch)
			copyAll()
			must(r.log.TruncateTo(15))
			fill(45, 2, NoEpoch)
		},
		"the log is rewritten in its epoch while the move is interrupted": func(disk *vfs.Mem) {
			fill(30, 1, 0)
			copyAll()
			must(r.mover.SyncTarget())
			must(r.log.TruncateTo(15))
			fill(45, 2, 0)
			restart(disk.AfterKill())
			begin()
		},
		"an empty log goes back to an earlier start": func(*vfs.Mem) {
			must(r.log.TruncateFully(30))
			copyAll()
			must(r.log.TruncateFully(15))
			fill(45, 2, 1)
		},
		"an empty log goes back to an earlier start while the move is interrupted": func(disk *vfs.Mem) {
			must(r.log.TruncateFully(30))
			copyAll()
			must(r.log.TruncateFully(15))
			fill(45, 2, 1)
			restart(disk.AfterKill())
			begin()
		},
		"an empty log gets the batch in which it starts": func(*vfs.Mem) {
			must(r.log.TruncateFully(31))
			copyAll()
			must(r.log.TruncateFully(30))
			fill(45, 2, 1)
			must(r.log.SetStart(31))
		},
		"the epochs diverge at a log start inside a batch": func(disk *vfs.Mem) {
			fill(30, 1, 0)
			copyAll()
			must(r.log.TruncateTo(15))
			fill(45, 2, 1)
			must(errors.Join(r.log.SetStart(19), r.log.SaveStart()))
			restart(disk.AfterKill())
			begin()
		},
	} {
		disk := vfs.NewMem()
		r = &moveFixture{t: t}
		restart(disk)
		play(disk)
		if err := r.copyAll(1 << 20); err != nil {
			t.Errorf("%s: copyAll() = %v; want nil", name, err)
		} else if got, want := readAll(t, r.mover.Target()), readAll(t, r.log); !bytes.Equal(got, want) {
			t.Errorf("%s: the copy's %d bytes differ from the log's %d", name, len(got), len(want))
		}
	}
}
