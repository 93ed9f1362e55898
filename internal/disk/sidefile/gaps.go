package sidefile

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/logdir"
)

// LoadGaps reads a folder's logdir.FileGaps. A file that is absent or corrupt proves no loss.
func LoadGaps(fsys vfs.FS, folder string) ([]logdir.Range, error) {
	b, err := vfs.ReadFile(fsys, filepath.Join(folder, logdir.FileGaps))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	gaps, _ := logdir.DecodeGaps(b)
	return gaps, err
}

// SaveGaps durably replaces a folder's logdir.FileGaps, or removes it if there are no gaps.
func SaveGaps(fsys vfs.FS, folder string, gaps []logdir.Range) error {
	path := filepath.Join(folder, logdir.FileGaps)
	if len(gaps) > 0 {
		return vfs.WriteFile(fsys, path, logdir.EncodeGaps(gaps))
	}
	if err := fsys.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
