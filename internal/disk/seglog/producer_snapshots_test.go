package seglog

import (
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// removalHook calls before, if it is set, in front of each removal of a file.
type removalHook struct {
	vfs.FS
	before func()
}

func (h *removalHook) Remove(name string) error {
	if h.before != nil {
		h.before()
	}
	return h.FS.Remove(name)
}

func appendAndSnapshot(t *testing.T, l *Log) batch.Offset {
	t.Helper()
	appendBatches(t, l, 1)
	noErrors(t, l.WriteProducerSnapshot(l.EndOffset(), batch.AppendProducers(nil, nil)))
	return l.EndOffset()
}

func TestAppendsContinueWhileASupersededSnapshotIsRemoved(t *testing.T) {
	fsys := &removalHook{FS: vfs.NewMem()}
	l := openLog(t, openDir(t, fsys))
	appendAndSnapshot(t, l)
	want := []batch.Offset{appendAndSnapshot(t, l)}
	fsys.before = func() {
		fsys.before = nil
		want = append(want, appendAndSnapshot(t, l))
	}
	noErrors(t, l.RemoveSupersededSnapshots(want[0]))
	if len(want) != 2 || !slices.Equal(l.snapshotOffsets, want) {
		t.Fatalf("snapshots at %v, want %v", l.snapshotOffsets, want)
	}
}

func TestASnapshotThatWasNotWrittenSupersedesNone(t *testing.T) {
	l := openLog(t, openDir(t, vfs.NewMem()))
	only := appendAndSnapshot(t, l)
	appendBatches(t, l, 1)
	noErrors(t, l.RemoveSupersededSnapshots(l.EndOffset()))
	if o, _, err := l.LatestProducerSnapshot(l.EndOffset()); err != nil || o != only {
		t.Fatal(o, err)
	}
}
