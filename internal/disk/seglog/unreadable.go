package seglog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// LogOfFile returns the log whose folder holds a file.
func LogOfFile(path string) (tp ident.TopicPartition, ok bool) {
	tp.Topic, tp.Partition, ok = logdir.ParseLogName(filepath.Base(filepath.Dir(path)))
	return tp, ok
}

// Unreadable describes damage that Splice cannot repair.
type Unreadable struct {
	Err        error        // nil if there is none
	Range      logdir.Range // holds the first damage; empty if that is unknown, or is not in a batch
	Unwritable bool         // The log cannot be loaded, or has lost its active segment.
}

// FindUnreadable checks whether a segment is missing, whether the log is too damaged to be loaded, and
// whether a failed read of size bytes at a position of one of its files fails again.
func (l *Log) FindUnreadable(name string, pos int64, size int) Unreadable {
	loadErr := l.ensureLoaded()
	if errors.Is(loadErr, ErrCorrupt) {
		return Unreadable{Err: loadErr, Unwritable: true}
	}
	found := l.findMissingSegments()
	if found.Err == nil && size > 0 {
		found = l.repeatRead(name, pos, size)
	}
	if found.Err != nil && loadErr != nil {
		return Unreadable{Err: found.Err, Unwritable: true}
	}
	return found
}

func (l *Log) repeatRead(name string, pos int64, size int) (found Unreadable) {
	f, err := l.dir.fs.OpenFile(l.filePath(name), os.O_RDONLY, 0)
	if err == nil {
		_, err = f.ReadAt(make([]byte, size), pos)
		_ = f.Close()
	}
	if !errors.Is(err, syscall.EIO) {
		return found
	}
	if base, suffix, _ := logdir.ParseSegmentName(name); suffix == logdir.SuffixLog {
		found.Range = l.segmentRange(base)
	}
	found.Err = err
	return found
}

func (l *Log) findMissingSegments() (found Unreadable) {
	l.mu.Lock() // Deletions and swaps rename files under it.
	defer l.mu.Unlock()
	if l.life.isClosed() {
		return found
	}
	for _, s := range slices.Backward(l.segments()) {
		offsets := l.segmentRange(s.base)
		if l.Loaded() && s != l.active() && offsets.Next <= l.LocalStart() {
			break
		}
		err := s.checkFile()
		isGone := errors.Is(err, fs.ErrNotExist) || errors.Is(err, errEmptied) && s != l.active()
		if isGone && !s.removed.Load() {
			found = Unreadable{Err: err, Range: offsets, Unwritable: found.Unwritable || s == l.active()}
		}
	}
	return found
}

var errEmptied = fmt.Errorf("%w: the file has been emptied", ErrCorrupt)

// IsFileGone reports whether an error of FindUnreadable says that a segment's file was removed or emptied.
func IsFileGone(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, errEmptied) }

// checkFile returns an error if the segment's log file cannot be found, or has lost all its bytes. The caller
// holds mu.
func (s *segment) checkFile() error {
	path := s.filePath(logdir.SuffixLog)
	info, err := s.fs().Stat(path)
	if err == nil && info.Size() == 0 && s.size.Load() > 0 {
		return fmt.Errorf("%s: %w", path, errEmptied)
	}
	return err
}

// segmentRange returns the offsets from base to the end of its segment.
func (l *Log) segmentRange(base batch.Offset) logdir.Range {
	segs := l.segments()
	if i := floorSegment(segs, base) + 1; i < len(segs) {
		return logdir.Range{First: base, Next: segs[i].base}
	}
	return logdir.Range{First: base, Next: l.EndOffset()}
}
