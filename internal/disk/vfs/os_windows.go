package vfs

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// system is shared by the whole process, because any open file keeps its folder from being renamed.
var system = ReopenOnRename(osFS{})

// OS returns the operating system's file system.
func OS() FS { return system }

// openFile goes through os.Root, whose files can be renamed and deleted while they are open, as on Unix.
// Retention and compaction do that to segments that are being read.
func openFile(name string, flag int, perm fs.FileMode) (*os.File, error) {
	if info, err := os.Lstat(name); err == nil && !info.Mode().IsRegular() {
		return os.OpenFile(name, flag, perm) // os.Root follows no link that leaves it.
	}
	f, err := inFolder(filepath.Dir(name), func(dir *os.Root) (*os.File, error) {
		return dir.OpenFile(filepath.Base(name), flag, perm)
	})
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		e.Path = name
	}
	return f, err
}

func inFolder(path string, act func(*os.Root) (*os.File, error)) (*os.File, error) {
	dir, err := os.OpenRoot(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }()
	return act(dir)
}

// Rename falls back on os.Root, which can also replace a file that is open.
func (osFS) Rename(from, to string) error {
	err := os.Rename(from, to)
	if errors.Is(err, fs.ErrPermission) && filepath.Dir(from) == filepath.Dir(to) {
		_, err = inFolder(filepath.Dir(from), func(dir *os.Root) (*os.File, error) {
			return nil, dir.Rename(filepath.Base(from), filepath.Base(to))
		})
	}
	return err
}

// SyncDir only checks that the folder exists. Like Apache's servers, Kalda relies on the journal of NTFS.
func (osFS) SyncDir(name string) error {
	_, err := os.Stat(name)
	return err
}

func lockFile(f *os.File) error {
	const flags = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	err := windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, math.MaxUint32, math.MaxInt32,
		new(windows.Overlapped))
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}

// SkipHole returns pos, because files have no holes on Windows unless they are marked as sparse.
func SkipHole(_ File, pos, _ int64) int64 { return pos }
