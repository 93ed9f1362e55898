package seglog

import (
	"errors"
	"io/fs"
	"math"
	"path/filepath"

	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// fileDoubt lists the logs that are in doubt, which means that they may lack records that they once had. It
// has the format of an offset checkpoint, with the log's value in Doubts in place of each offset. The file is
// absent while no log is in doubt. Apache's broker ignores it.
const fileDoubt = ".kalda_doubt"

// Doubts maps each log that may lack records to a number that says how likely it is that the log lacks
// records. This package only stores the numbers. See replica.Doubt for their meaning.
type Doubts map[ident.TopicPartition]uint8

// LoadDoubts reads the doubts recorded in a log directory. all is set if the file is empty or malformed,
// which puts every log in doubt.
func LoadDoubts(fsys vfs.FS, dir string) (doubts Doubts, all bool, err error) {
	doubts = Doubts{}
	content, err := vfs.ReadFile(fsys, filepath.Join(dir, fileDoubt))
	if errors.Is(err, fs.ErrNotExist) {
		return doubts, false, nil
	} else if err != nil {
		return nil, false, err
	}
	entries, malformed := logdir.DecodeOffsets(content)
	for _, e := range entries {
		doubts[e.TopicPartition] = uint8(min(uint64(e.Offset), math.MaxUint8))
	}
	return doubts, malformed != nil || len(entries) == 0, nil //nolint:nilerr // The result all reports it.
}

// SaveDoubts durably replaces the doubts recorded in a log directory. If there are none, it removes the file.
// After an error, the directory has either the old doubts or the new ones.
func SaveDoubts(fsys vfs.FS, dir string, doubts Doubts) error {
	name := filepath.Join(dir, fileDoubt)
	if len(doubts) == 0 {
		if err := fsys.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return fsys.SyncDir(dir)
	}
	entries := make([]logdir.PartitionOffset, 0, len(doubts))
	for tp, level := range doubts {
		entries = append(entries, logdir.PartitionOffset{TopicPartition: tp, Offset: batch.Offset(level)})
	}
	return sidefile.SaveOffsets(fsys, name, entries)
}

// MarkAllInDoubt records that every log in a directory is in doubt. It writes an empty file, which needs no
// data block, so that it can succeed on a full disk.
func MarkAllInDoubt(fsys vfs.FS, dir string) error {
	if err := vfs.WriteInPlace(fsys, filepath.Join(dir, fileDoubt), nil, true); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}
