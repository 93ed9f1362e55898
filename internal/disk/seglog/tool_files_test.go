package seglog

import (
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/logdir"
	"github.com/kalda/kalda/internal/format/logindex"
)

func TestFilesThatToolsExpectExistWhileTheLogIsOpen(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	l := openLog(t, openDir(t, m))
	l.dir.CreateFilesForExternalTools()
	if err := l.CreateOnDisk(); err != nil {
		t.Fatal(err)
	}
	index := l.active().filePath(logdir.SuffixIndex)
	names := []string{index, l.active().filePath(logdir.SuffixTimeIndex), l.filePath(logdir.FileEpochs), "/data/" + logdir.FileHighWatermarks, "/data/" + logdir.FileCleanedOffsets}
	for _, name := range names {
		if _, err := m.Stat(name); err != nil {
			t.Error(err)
		}
	}
	appendBatches(t, l, 10)
	err := l.dir.Checkpoint(1)
	if b, _ := vfs.ReadFile(m, index); err != nil || len(b) == 0 || len(b) != l.active().offsetIndex.count()*logindex.OffsetEntrySize {
		t.Errorf("after a checkpoint, the index has %d bytes, error %v; want all its entries", len(b), err)
	}
	// A killed process of an earlier release leaves no index files.
	m = m.AfterKill()
	err = errors.Join(m.Remove(names[0]), m.Remove(names[1]))
	openLog(t, openDir(t, m))
	if _, errStat := m.Stat(index); errors.Join(err, errStat) != nil {
		t.Errorf("the error is %v, and Stat() of the index = %v; want no errors", err, errStat)
	}
}
