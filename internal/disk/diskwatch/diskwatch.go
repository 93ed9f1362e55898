// Package diskwatch observes the operations on one disk, and tells whether it is stalled, full or failing.
// It sits on the file-system seam, so the verdict does not depend on which caller met the problem.
package diskwatch

import (
	"errors"
	"io/fs"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/platform/sharded"
)

// How long an operation may take before the disk counts as stalled. A sync may have gigabytes to write.
const (
	OperationLimit = 10 * time.Second
	SyncLimit      = 30 * time.Second
)

// FS is a file system under observation.
type FS struct {
	vfs.FS
	operations, syncs inFlight
	noSpace           atomic.Bool
	fault             atomic.Pointer[error]
	onFileError       func(*FileError)
}

// New observes the operations that go through the result. It calls onFileError for each file that cannot be
// found or read. That function must not block.
func New(fsys vfs.FS, onFileError func(*FileError)) *FS {
	return &FS{FS: fsys, onFileError: onFileError}
}

// FileError is an error that may concern only one file: the file is missing, or a range of it is unreadable.
type FileError struct {
	Path string
	Pos  int64
	Size int // 0 if the file is missing
	Err  error
}

// IsMissing reports whether the file is missing. Otherwise a read of Size bytes at Pos has failed.
func (e *FileError) IsMissing() bool { return e.Size == 0 }

func (e *FileError) Error() string { return e.Err.Error() }

func (e *FileError) Unwrap() error { return e.Err }

// Status is the state of a disk.
type Status struct {
	Stalled bool  // an operation is overdue
	NoSpace bool  // one has failed for lack of space since the previous Poll
	Fault   error // the first error of the device or file system, if any; a failed read is none
}

// Poll returns the state, given the time since the previous call. One goroutine calls it, and it never
// blocks.
func (w *FS) Poll(elapsed time.Duration) Status {
	operation, sync := w.operations.oldest(elapsed), w.syncs.oldest(elapsed)
	s := Status{Stalled: operation >= OperationLimit || sync >= SyncLimit, NoSpace: w.noSpace.Swap(false)}
	if fault := w.fault.Load(); fault != nil {
		s.Fault = *fault
	}
	return s
}

// inFlight ages running operations without reading a clock for each. New ones count in the current
// generation, and the generations swap whenever the other one has drained.
type inFlight struct {
	current atomic.Uint32
	counts  [2]sharded.Value[atomic.Int32] // An operation ends in the shard in which it began.
	age     time.Duration                  // of the other generation; owned by Poll
}

func (f *inFlight) begin() *atomic.Int32 {
	count := f.counts[f.current.Load()].Local()
	count.Add(1)
	return count
}

func (f *inFlight) oldest(elapsed time.Duration) time.Duration {
	f.age += elapsed
	if other := f.current.Load() ^ 1; f.isDrained(other) {
		f.current.Store(other)
		f.age = 0
	}
	return f.age
}

func (f *inFlight) isDrained(generation uint32) bool {
	for count := range f.counts[generation].All {
		if count.Load() > 0 {
			return false
		}
	}
	return true
}

// end finishes an operation and returns its error.
func (w *FS) end(count *atomic.Int32, err error) error {
	count.Add(-1)
	switch {
	case err == nil:
	case vfs.IsFull(err):
		w.noSpace.Store(true)
	case errors.Is(err, syscall.EIO), errors.Is(err, syscall.EROFS):
		w.fault.CompareAndSwap(nil, new(err))
	}
	return err
}

// OpenFile implements vfs.FS.
func (w *FS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	op := w.operations.begin()
	f, err := w.FS.OpenFile(name, flag, perm)
	if err := w.end(op, err); err != nil {
		w.reportIfMissing(name, err)
		return nil, err
	}
	return &file{f, w, name}, nil
}

// Stat implements vfs.FS.
func (w *FS) Stat(name string) (fs.FileInfo, error) {
	defer w.operations.begin().Add(-1)
	info, err := w.FS.Stat(name)
	w.reportIfMissing(name, err)
	return info, err
}

func (w *FS) reportIfMissing(name string, err error) {
	if errors.Is(err, fs.ErrNotExist) {
		w.onFileError(&FileError{Path: name, Err: err})
	}
}

// ReadDir implements vfs.FS.
func (w *FS) ReadDir(name string) ([]fs.DirEntry, error) {
	defer w.operations.begin().Add(-1)
	return w.FS.ReadDir(name)
}

// Remove implements vfs.FS. Freeing a large file can take as long as a sync.
func (w *FS) Remove(name string) error {
	defer w.syncs.begin().Add(-1)
	return w.FS.Remove(name)
}

// Rename implements vfs.FS.
func (w *FS) Rename(from, to string) error {
	op := w.operations.begin()
	return w.end(op, w.FS.Rename(from, to))
}

// MkdirAll implements vfs.FS.
func (w *FS) MkdirAll(name string, perm fs.FileMode) error {
	op := w.operations.begin()
	return w.end(op, w.FS.MkdirAll(name, perm))
}

// SyncDir implements vfs.FS.
func (w *FS) SyncDir(name string) error {
	op := w.syncs.begin()
	return w.end(op, w.FS.SyncDir(name))
}

type file struct {
	vfs.File
	w    *FS
	name string
}

func (f *file) ReadAt(b []byte, at int64) (int, error) {
	op := f.w.operations.begin()
	n, err := f.File.ReadAt(b, at)
	op.Add(-1)
	if !errors.Is(err, syscall.EIO) {
		return n, err
	}
	failed := &FileError{Path: f.name, Pos: at, Size: len(b), Err: err}
	f.w.onFileError(failed)
	return n, failed
}

func (f *file) WriteAt(b []byte, at int64) (int, error) {
	op := f.w.operations.begin()
	n, err := f.File.WriteAt(b, at)
	return n, f.w.end(op, err)
}

func (f *file) Truncate(size int64) error {
	defer f.w.syncs.begin().Add(-1)
	return f.File.Truncate(size)
}

func (f *file) Sync() error {
	op := f.w.syncs.begin()
	return f.w.end(op, f.File.Sync())
}

func (f *file) Datasync() error {
	op := f.w.syncs.begin()
	return f.w.end(op, f.File.Datasync())
}
