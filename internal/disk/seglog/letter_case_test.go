package seglog

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/logdir"
)

// caseIgnoringFS finds the lock file under any spelling, which is how a Dir recognizes such a file system.
type caseIgnoringFS struct{ vfs.FS }

func (f caseIgnoringFS) Stat(name string) (fs.FileInfo, error) {
	return f.FS.Stat(strings.Replace(name, ".LOCK", logdir.FileLock, 1))
}

func TestOpen_RefusesNamesThatDifferOnlyInCase(t *testing.T) {
	t.Parallel()
	fsys := caseIgnoringFS{vfs.NewMem()}
	d := openDir(t, fsys)
	want := func(topic string, partition int32, wantErr error) {
		t.Helper()
		_, err := d.Open(Spec{Topic: topic, Partition: partition, Config: testConfig()})
		if !errors.Is(err, wantErr) {
			t.Errorf("opening %s-%d gave %v, want %v", topic, partition, err, wantErr)
		}
	}
	l := openLog(t, d)
	want("T", 0, ErrCaseCollision) // t-0 has no folder yet
	want("T", 1, nil)
	want("__CLUSTER_METADATA", 0, ErrCaseCollision)
	appendBatches(t, l, 1)
	if err := d.Close(1); err != nil {
		t.Fatal(err)
	}
	d = openDir(t, fsys)
	want("T", 0, ErrCaseCollision) // t-0 is not open yet
	if err := openLog(t, d).Delete(); err != nil {
		t.Fatal(err)
	}
	want("T", 0, nil)

	d = openDir(t, vfs.NewMem())
	want("t", 0, nil)
	want("T", 0, nil)
}
