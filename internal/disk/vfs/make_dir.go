package vfs

import (
	"errors"
	"io/fs"
	"path/filepath"
	"syscall"
)

// MakeDir durably creates a directory and its missing parents. It syncs each name before it creates the next.
// So if an earlier call was killed, only an empty directory can have an unsynced name, which this call syncs.
func MakeDir(fsys FS, path string, perm fs.FileMode) error {
	path = filepath.Clean(path)
	parent := filepath.Dir(path)
	switch _, err := fsys.Stat(path); {
	case parent == path:
		return err
	case err == nil:
		return syncNameIfEmpty(fsys, path)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	if err := MakeDir(fsys, parent, perm); err != nil {
		return err
	}
	if err := fsys.MkdirAll(path, perm); err != nil {
		return err
	}
	return fsys.SyncDir(parent)
}

func syncNameIfEmpty(fsys FS, path string) error {
	entries, err := fsys.ReadDir(path)
	if err == nil && len(entries) == 0 {
		err = fsys.SyncDir(filepath.Dir(path))
	}
	// A parent that cannot be synced must not prevent a start. It may be another user's, or a read-only image.
	for _, ignored := range []error{fs.ErrPermission, errors.ErrUnsupported, syscall.EINVAL, syscall.EROFS} {
		if errors.Is(err, ignored) {
			return nil
		}
	}
	return err
}
