package seglog

import (
	"bytes"
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// damagedStandaloneLog returns a standalone log that refuses to open, because one byte in the second batch of
// the given segment is wrong. good holds the batches before that one.
func damagedStandaloneLog(t *testing.T, segment int) (m *vfs.Mem, spec Spec, good []byte) {
	t.Helper()
	m, spec, all := standaloneLog(t)
	base := segmentBases(t, m)[segment]
	name, raw := readLogFile(t, m, base)
	at := batchPositions(t, raw)[1]
	good = all[:bytes.Index(all, raw[at:at+8])]
	raw[at+70] ^= 1
	if err := vfs.WriteInPlace(m, name, raw, true); err != nil {
		t.Fatal(err)
	}
	return m, spec, good
}

// TruncateAtDamage leaves the batches before the damage in the log, and keeps all other bytes in .damaged
// files. If it fails or is killed at any step, a second call completes it.
func TestTruncateAtDamage(t *testing.T) {
	t.Parallel()
	tp := ident.TopicPartition{Topic: "t", Partition: 0}
	for segment := range 3 {
		for n := 1; ; n++ {
			m, spec, good := damagedStandaloneLog(t, segment)
			before := readFiles(t, m, logdir.SuffixLog)
			f := vfstest.NewFaults(m)
			f.Fail(vfstest.OpAny, "", n, vfstest.Fault{Err: syscall.EIO, Short: 10, Forever: true})
			_, _, err := TruncateAtDamage(f, "/data", tp)
			if err != nil && !errors.Is(err, syscall.EIO) {
				t.Fatalf("operation %d fails: TruncateAtDamage() = %v; want nil or EIO", n, err)
			}
			m = m.AfterKill()
			done := err == nil
			if _, ok, err := TruncateAtDamage(m, "/data", tp); err != nil || ok && done {
				t.Fatalf("after operation %d failed: the second TruncateAtDamage() = %t, %v; want no error, and no second truncation",
					n, ok, err)
			}
			l, err := OpenStandalone(m, "/data", spec, quietOptions)
			if err != nil {
				t.Fatalf("after operation %d failed: OpenStandalone() = %v; want nil", n, err)
			}
			if got := readAll(t, l); !bytes.Equal(got, good) {
				t.Fatalf("operation %d: %d bytes, want %d", n, len(got), len(good))
			}
			kept := readFiles(t, m, "")
			for name, content := range before {
				there := false
				for other, b := range kept {
					there = there || strings.HasPrefix(other, name) && b == content
				}
				if !there {
					t.Fatalf("operation %d: the content of %s is lost", n, name)
				}
			}
			mustAppend(t, l, oneBatch(t, l.EndOffset(), 1, 1, 9))
			if done {
				break
			}
		}
	}
	m, _, _ := standaloneLog(t)
	if _, ok, err := TruncateAtDamage(m, "/data", tp); ok || err != nil {
		t.Fatal("an intact log was truncated", err)
	}
}
