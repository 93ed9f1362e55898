package vfs

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// Direct is a flag of OpenFile: writes go past the page cache, which takes a third of their time where the
// cache's pages are new to the machine. It is for whoever writes whole Blocks, at multiples of Block, from
// memory that Aligned gave. Where the system has no such way, the usual one is taken.
const Direct = syscall.O_DIRECT

// directFile is a file that was opened with Direct.
type directFile struct{ osFile }

func openDirect(name string, flag int, perm fs.FileMode) (File, error) {
	f, err := os.OpenFile(name, flag, perm)
	if errors.Is(err, syscall.EINVAL) {
		// Linux creates the file before it refuses O_DIRECT.
		f, err = os.OpenFile(name, flag&^(Direct|os.O_EXCL), perm)
	}
	if err != nil {
		return nil, err
	}
	return directFile{osFile{f}}, nil
}

func (f directFile) WriteAt(b []byte, at int64) (int, error) {
	n, err := f.File.WriteAt(b, at)
	if f.refused(err) {
		return f.File.WriteAt(b, at)
	}
	return n, err
}

func (f directFile) writeSync(b []byte, at int64) error {
	err := f.osFile.writeSync(b, at)
	if f.refused(err) {
		return f.osFile.writeSync(b, at)
	}
	return err
}

// refused says that a write failed for being direct, and that the next won't be: some file systems take only
// larger blocks.
func (f directFile) refused(err error) bool {
	if !errors.Is(err, syscall.EINVAL) {
		return false
	}
	flags, _, errno := syscall.Syscall(syscall.SYS_FCNTL, f.Fd(), syscall.F_GETFL, 0)
	if errno != 0 || flags&Direct == 0 {
		return false
	}
	_, _, errno = syscall.Syscall(syscall.SYS_FCNTL, f.Fd(), syscall.F_SETFL, flags&^Direct)
	return errno == 0
}
