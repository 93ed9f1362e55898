package seglog

import (
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// After a power cut, ext4 can show an unsynced file with its size but without its content.
func TestZeroedTxnIndexAbortsNothing(t *testing.T) {
	m := vfs.NewMem()
	l := openLog(t, openDir(t, m))
	fill(t, l, 2)
	name := l.active().name(suffixTxn)
	noErrors(t, l.Flush(), l.dir.saveCheckpoints(), vfs.WriteFile(m, name, make([]byte, txnWidth)))
	if got, err := openLog(t, openDir(t, m.Crash(1))).Aborted(0, 6); len(got) > 0 || err != nil {
		t.Error(got, err)
	}
}
