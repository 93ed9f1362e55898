package seglog

import (
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

func TestDiscardedCopyLeavesNoCheckpointEntry(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	d := openDir(t, disk)
	l, err := d.openFuture(Spec{Topic: "t", ID: testID, Config: testConfig()})
	if err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, oneBatch(t, 0, 3, 1, 0))
	if err := errors.Join(l.SetStart(2), d.Close(1)); err != nil {
		t.Fatal(err)
	}
	d = openDir(t, disk)
	if err := errors.Join(d.DeleteFuture("t", 0), openLog(t, d).CreateOnDisk()); err != nil {
		t.Fatal(err)
	}
	if start := openLog(t, openDir(t, disk.AfterKill())).LocalStart(); start != 0 {
		t.Errorf("LocalStart() of the new log = %d; want 0", start)
	}
}
