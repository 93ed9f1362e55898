package seglog

import (
	"io/fs"
	"os"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// writebackCounter counts the requests for a file's descriptor, which an append needs only for a writeback.
type writebackCounter struct {
	vfs.FS
	count int
}

type writebackFile struct {
	vfs.File
	counter *writebackCounter
}

func (c *writebackCounter) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return writebackFile{f, c}, nil
}

func (f writebackFile) OS() *os.File {
	f.counter.count++
	return nil
}

func TestAnAppendWritesBackWhatExceedsTheLimit(t *testing.T) {
	t.Parallel()
	disk := &writebackCounter{FS: vfs.NewMem()}
	d := openDir(t, disk)
	l := openLog(t, d)
	l.SetConfig(DefaultConfig())
	noErrors(t, l.CreateOnDisk())
	d.limitDirtyBytes(l.active(), 0, maxDirtyBytes-chunkBytes)
	for want := range 2 {
		for l.active().size.Load() < int64(want+1)*chunkBytes {
			mustAppend(t, l, oneBatch(t, l.EndOffset(), 5000, 1, 0))
		}
		if disk.count != want {
			t.Errorf("%d writebacks at %d chunks above the limit", disk.count, want)
		}
	}
}
