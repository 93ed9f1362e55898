package vfs

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

type osFS struct{}

type osFile struct{ *os.File }

func (osFS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	if flag&Direct != 0 {
		return openDirect(name, flag, perm)
	}
	f, err := openFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

func (osFS) Remove(name string) error                     { return os.Remove(name) }
func (osFS) RemoveAll(name string) error                  { return os.RemoveAll(name) }
func (osFS) MkdirAll(name string, perm fs.FileMode) error { return os.MkdirAll(name, perm) }
func (osFS) Stat(name string) (fs.FileInfo, error)        { return os.Stat(name) }
func (osFS) Chmod(name string, perm fs.FileMode) error    { return os.Chmod(name, perm) }

func (osFS) Chtime(name string, modified time.Time) error {
	return os.Chtimes(name, time.Time{}, modified)
}

func (osFS) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(name)
	for i, e := range entries {
		if e.Type()&fs.ModeSymlink == 0 {
			continue
		}
		if target, err := os.Stat(filepath.Join(name, e.Name())); err == nil {
			entries[i] = followedLink{fs.FileInfoToDirEntry(target)}
		}
	}
	return entries, err
}

// followedLink has the name of a symbolic link and describes its target.
type followedLink struct{ fs.DirEntry }

// IsLink reports whether an entry from FS.ReadDir is a symbolic link.
func IsLink(e fs.DirEntry) bool {
	_, followed := e.(followedLink)
	return followed || IsBrokenLink(e)
}

// IsBrokenLink reports whether an entry from FS.ReadDir is a symbolic link whose target cannot be reached.
func IsBrokenLink(e fs.DirEntry) bool { return e.Type()&fs.ModeSymlink != 0 }

// Boot returns Linux's boot id, and "" on other systems.
func (osFS) Boot() string {
	b, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}

func (f osFile) OS() *os.File { return f.File }

func (osFS) Space(name string) (total, usable int64) { return Space(name) }
