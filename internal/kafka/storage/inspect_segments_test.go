package storage

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// The checkpoint says that the log has three batches of one record each.
func TestCheckEndLooksPastDamage(t *testing.T) {
	var intact []byte
	for offset := range batch.Offset(3) {
		v, _ := batch.Build(nil, batch.Meta{BaseOffset: offset}, []batch.Record{{Value: []byte("value")}})
		intact = append(intact, v...)
	}
	size := len(intact) / 3
	for name, c := range map[string]struct {
		length  int
		flipped []int
		lost    bool
	}{
		"damaged first batch":            {3 * size, []int{size - 2}, false},
		"damaged first and last batch":   {3 * size, []int{size - 2, 3*size - 2}, false},
		"lowered last base offset":       {3 * size, []int{size - 2, 2*size + 7}, false},
		"shortened":                      {2 * size, nil, true},
		"damaged and shortened":          {2 * size, []int{size - 2}, true},
		"damaged and cut in a header":    {2*size + 20, []int{size - 2}, true},
		"damaged and cut in the records": {3*size - 3, []int{size - 2}, true},
	} {
		disk, segment := vfs.NewMem(), append([]byte(nil), intact[:c.length]...)
		for _, pos := range c.flipped {
			segment[pos] ^= 2
		}
		err := errors.Join(disk.MkdirAll("/data/t-0", 0o755),
			vfs.WriteFile(disk, "/data/t-0/00000000000000000000.log", segment),
			vfs.WriteFile(disk, "/data/recovery-point-offset-checkpoint", []byte("0\n1\nt 0 3\n")),
			vfs.WriteFile(disk, "/data/.kafka_cleanshutdown", nil))
		wantNoErrors(t, err)
		in := copiedLog{}.inspect(t, disk)
		if inDoubt := len(in.Plan.InDoubt) > 0; inDoubt != c.lost || (len(in.Plan.Offline) > 0) != c.lost {
			t.Errorf("%s: in doubt: %v, findings: %v", name, inDoubt, in.Findings)
		}
	}
}

// A follower discards its log, and the first batch that it then receives comes after a gap.
func TestKillWhileSegmentsAreReplacedIsNoLoss(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	open := func(disk vfs.FS) (*seglog.Dir, *seglog.Log) {
		d, err := seglog.OpenDir(disk, "/data", seglog.DirOptions{Logger: slog.New(slog.DiscardHandler)})
		must(err)
		l, err := d.Open(seglog.Spec{Topic: "t", Config: seglog.DefaultConfig()})
		must(err)
		return d, l
	}
	appendAt := func(l *seglog.Log, offset batch.Offset) error {
		v, _ := batch.Build(nil, batch.Meta{BaseOffset: offset}, []batch.Record{{Value: []byte("value")}})
		return l.Append(0, v)
	}
	inspect := func(disk vfs.FS) (*logdir.Folder, error) {
		in := copiedLog{}.inspect(t, disk)
		return in.dirs[0].Folders[0], in.unresolvedError()
	}
	for ops, done := 0, false; !done; ops++ {
		mem := vfs.NewMem()
		disk := vfstest.NewFaults(mem)
		d, l := open(disk)
		must(errors.Join(appendAt(l, 0), l.Roll(0), appendAt(l, 1), l.Flush(), d.Checkpoint(1<<40)))
		disk.HaltAfter(ops)
		done = l.TruncateFully(10) == nil && d.Checkpoint(1<<41) == nil && appendAt(l, 1<<40) == nil

		mem = mem.AfterKill()
		if _, err := inspect(mem); err != nil {
			t.Errorf("killed after %d operations: %v", ops, err)
		}
		_, l = open(mem)
		must(appendAt(l, l.EndOffset()))
		if f, _ := inspect(mem); f.ResetInterrupted {
			t.Errorf("killed after %d operations: the marker outlives the next append", ops)
		}
	}
}
