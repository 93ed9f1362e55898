package seglog

import (
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/logdir"
)

// purgeBeforeSync calls purge just before the folder of a deleted log is synced.
type purgeBeforeSync struct {
	vfs.FS
	purge func()
}

func (p *purgeBeforeSync) SyncDir(name string) error {
	if strings.HasSuffix(name, logdir.SuffixDirDelete) {
		p.purge()
	}
	return p.FS.SyncDir(name)
}

// A topic is deleted while retention is between its flush and the sync of the snapshot.
func TestPurgeDuringASnapshotsSyncDoesNotFailTheDirectory(t *testing.T) {
	t.Parallel()
	fsys := &purgeBeforeSync{FS: vfs.NewMem()}
	d := openDir(t, fsys)
	fsys.purge = func() { d.PurgeDeletedNow() }
	l := openLog(t, d)
	appendBatches(t, l, 3)
	end := l.EndOffset()
	noErrors(t, l.Roll(1), l.WriteProducerSnapshot(end, []byte("snapshot")), l.Flush(), l.Delete())
	if err := l.SyncBeforeRemoval(end); d.failed.Load() {
		t.Fatal("a healthy directory is marked as failed:", err)
	}
}
