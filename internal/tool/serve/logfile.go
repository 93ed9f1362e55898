package serve

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/platform"
	"github.com/kalda/kalda/internal/tool/startscript"
)

// A log file is rotated when it reaches maxLogSize. The older files are kept as NAME.1 (the newest) to
// NAME.9. A logging configuration can raise both limits.
const (
	maxLogSize = 32 << 20
	keptLogs   = 9
)

// logFile appends to a file and rotates it by size. Several processes may write to the same file, as the
// nodes that are started from one installation do, and logrotate may rename the file.
type logFile struct {
	path           string
	maxSize        int64
	kept           int  // older files, if more than keptLogs
	redirectStderr bool // keep standard error pointed at the current file, for panics

	mu   sync.Mutex
	file *os.File
}

func (l *logFile) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	size, current := l.stat()
	if current && size >= l.maxSize {
		// Of the processes that find the file full, the first to get the lock rotates it. If locking or renaming
		// fails, writing continues in the full file, so that no line is lost.
		platform.WithFileLock(l.file, func() {
			_, current = l.stat()
			if current {
				current = rotate(l.path, max(l.kept, keptLogs)) != nil
			}
		})
	}
	if !current {
		if err := l.reopen(); err != nil && l.file == nil {
			return 0, err
		}
	}
	return l.file.Write(line)
}

// keepAtLeast raises the limits to those of Apache's configuration, so that no log is deleted sooner.
func (l *logFile) keepAtLeast(f startscript.LogFile) {
	l.maxSize = max(l.maxSize, f.MaxSize)
	l.kept = max(l.kept, f.Kept)
}

// stat returns the size of the open file. current reports whether that is still the file at l.path.
func (l *logFile) stat() (size int64, current bool) {
	open, openErr := l.file.Stat()
	named, namedErr := os.Stat(l.path)
	if openErr != nil || namedErr != nil {
		return 0, false
	}
	return open.Size(), os.SameFile(open, named)
}

func (l *logFile) reopen() error {
	f, err := openLog(l.path)
	if err != nil {
		return err
	}
	if l.file != nil {
		_ = l.file.Close() // nothing is buffered
	}
	l.file = f
	if l.redirectStderr {
		return platform.RedirectOutput(f)
	}
	return nil
}

func openLog(path string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	return os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o644)
}

// rotate renames a log to NAME.1, after shifting the older ones up by one. It leaves alone an empty file and
// anything that is not a regular file, such as a link to /dev/null.
func rotate(path string, kept int) error {
	if info, _ := os.Lstat(path); info == nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return nil
	}
	for n := numberToFill(path, kept) - 1; n > 0; n-- {
		err := os.Rename(fmt.Sprintf("%s.%d", path, n), fmt.Sprintf("%s.%d", path, n+1))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return os.Rename(path, path+".1")
}

// numberToFill returns the first free number up to kept, or else that of the oldest file. The files may come
// from logrotate, which can keep more, or from Log4j 2, which gives the newest the highest number.
func numberToFill(path string, kept int) int {
	oldest, oldestTime := 0, time.Time{}
	for n := 1; ; n++ {
		info, err := os.Lstat(fmt.Sprintf("%s.%d", path, n))
		switch {
		case err != nil && n <= kept:
			return n
		case err != nil:
			return oldest
		case n == 1 || !info.ModTime().After(oldestTime):
			oldest, oldestTime = n, info.ModTime()
		}
	}
}
