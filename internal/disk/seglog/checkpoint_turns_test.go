package seglog

import (
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

func TestCheckpointFlushesARollWithoutAnAppend(t *testing.T) {
	t.Parallel()
	d := openDir(t, vfs.NewMem())
	l := openPartitions(t, d, 1)[0]
	appendBatches(t, l, 1)
	noErrors(t, d.Checkpoint(1_000_000), l.Roll(1_000_000), d.Checkpoint(1_005_000))
	if l.segments()[0].indexesDirty() || l.folder.unsynced != 0 {
		t.Error("the sealed segment's indexes, or the name of the new segment, are not synced")
	}
}
