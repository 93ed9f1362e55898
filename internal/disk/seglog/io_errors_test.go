package seglog

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/logdir"
)

// A compaction that fails at any file operation leaves each key's newest record, in a log that takes appends
// and can be compacted again. Only the failed sync of a producer snapshot stops the log.
func TestCleaningFailsAnywhere(t *testing.T) {
	t.Parallel()
	for n := 1; ; n += faultStride {
		m := vfs.NewMem()
		f := vfstest.NewFaults(m)
		l := openLog(t, openDir(t, f))
		if err := appendKeyed(t, l, 90, 7); err != nil {
			t.Fatal(err)
		}
		want, err := latestByKey(l)
		noErrors(t, err, l.Flush()) // A failed sync of the log itself would end its use.
		f.Fail(vfstest.OpAny, "", n, vfstest.Fault{Err: syscall.EIO})
		err = compact(l, 2)
		if met := len(f.Hits()) > 0; err != nil && !errors.Is(err, syscall.EIO) || !met && err != nil {
			t.Fatalf("with the faults %v: the error is %v; want nil, or EIO after a fault", f.Hits(), err)
		} else if !met {
			return
		}
		if got, err := latestByKey(l); err != nil || !maps.Equal(got, want) {
			t.Fatalf("%v: got %v, %v; want %v", f.Hits(), got, err, want)
		}
		end := l.EndOffset()
		appendErr := l.Append(5000, oneBatch(t, end, 1, 5000, 0))
		if appendErr == nil {
			appendErr = l.TruncateTo(end)
		}
		// The sync of a snapshot is followed by one of its folder, which is not the compaction's only such sync.
		hit := fmt.Sprint(f.Hits()[0])
		mustStop := strings.HasPrefix(hit, "sync ") && strings.HasSuffix(hit, logdir.SuffixSnapshot)
		mayStop := mustStop || errors.Is(err, ErrSync) && strings.HasSuffix(hit, l.Path())
		if stopped := errors.Is(appendErr, ErrSync); mustStop && !stopped || appendErr != nil && (!stopped || !mayStop) {
			t.Fatalf("%v: an append returned %v; want nil or ErrSync (must stop: %t, may stop: %t)",
				hit, appendErr, mustStop, mayStop)
		}
		checkCompactedLog(t, m.AfterKill(), want, end, fmt.Sprint(f.Hits()))
	}
}
