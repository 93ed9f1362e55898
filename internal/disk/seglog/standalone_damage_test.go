package seglog

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// standaloneLog returns a disk with a standalone log of 40 batches that was flushed but not closed, and those
// batches.
func standaloneLog(t *testing.T) (m *vfs.Mem, spec Spec, want []byte) {
	t.Helper()
	m = vfs.NewMem()
	spec = Spec{Topic: "t", ID: testID, Config: testConfig()}
	l, err := OpenStandalone(m, "/data", spec, quietOptions)
	if err != nil {
		t.Fatal(err)
	}
	appendBatches(t, l, 40)
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	return m.AfterKill(), spec, readAll(t, l)
}

// readLogFile returns the path and the content of the log file of the segment that begins at base.
func readLogFile(t *testing.T, fsys vfs.FS, base batch.Offset) (name string, raw []byte) {
	t.Helper()
	name = "/data/t-0/" + logdir.SegmentName(base) + logdir.SuffixLog
	raw, err := vfs.ReadFile(fsys, name)
	if err != nil {
		t.Fatal(err)
	}
	return name, raw
}

func batchPositions(t *testing.T, raw []byte) (at []int) {
	t.Helper()
	for rest := raw; len(rest) > 0; {
		at = append(at, len(raw)-len(rest))
		var err error
		if _, rest, err = batch.Next(rest); err != nil {
			t.Fatal(err)
		}
	}
	return at
}

func readLogFiles(t *testing.T, m vfs.FS) map[string]string {
	t.Helper()
	return readFiles(t, m, logdir.SuffixLog)
}

// If intact batches follow the damage, in the same segment or a later one, a standalone log refuses to open.
// The error names the file and the position, and no log file changes, however often it is tried.
func TestStandaloneLogRefusesToOpenWithDamage(t *testing.T) {
	t.Parallel()
	m, spec, _ := standaloneLog(t)
	bases := segmentBases(t, m)
	if len(bases) < 3 {
		t.Fatalf("the segments start at %v; want at least 3", bases)
	}
	for k, base := range bases {
		name, raw := readLogFile(t, m, base)
		at := batchPositions(t, raw)
		if k == len(bases)-1 { // No batch follows the very last one.
			at = at[:len(at)-1]
		}
		for _, pos := range at {
			for _, byteInBatch := range []int{0, 8, 11, 16, 17, 23, 60, 70} {
				checkRefusesToOpen(t, m.AfterKill(), spec, name, pos, byteInBatch)
			}
		}
	}
}

// checkRefusesToOpen flips a bit in the batch at pos, and checks that the log neither opens nor changes.
func checkRefusesToOpen(t *testing.T, m *vfs.Mem, spec Spec, name string, pos, byteInBatch int) {
	t.Helper()
	raw, err := vfs.ReadFile(m, name)
	if err != nil {
		t.Fatal(err)
	}
	raw[pos+byteInBatch] ^= 0x10
	if err := vfs.WriteInPlace(m, name, raw, true); err != nil {
		t.Fatal(err)
	}
	before := fmt.Sprint(readLogFiles(t, m))
	for range 2 {
		_, err = OpenStandalone(m, "/data", spec, quietOptions)
		if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), name) ||
			!strings.Contains(err.Error(), fmt.Sprintf("at position %d,", pos)) {
			t.Fatalf("byte %d of the batch at %d of %s: OpenStandalone() = %v; want ErrCorrupt with the file and the position",
				byteInBatch, pos, name, err)
		}
		if fmt.Sprint(readLogFiles(t, m)) != before {
			t.Fatalf("byte %d of the batch at %d of %s: a log file was changed", byteInBatch, pos, name)
		}
	}
}

// Damage that no intact batch follows is an interrupted write. It is truncated, and all earlier batches stay.
func TestStandaloneLogTruncatesATornTail(t *testing.T) {
	t.Parallel()
	m, spec, want := standaloneLog(t)
	bases := segmentBases(t, m)
	name, raw := readLogFile(t, m, bases[len(bases)-1])
	at := batchPositions(t, raw)
	last := at[len(at)-1]
	kept := want[:len(want)-(len(raw)-last)]
	for n := last + 1; n < len(raw); n++ {
		for _, zeros := range []int{0, len(raw) - n} { // The file is short, or only its size reached the disk.
			torn := m.AfterKill()
			b := append(bytes.Clone(raw[:n]), make([]byte, zeros)...)
			if bytes.Equal(b, raw) {
				continue
			}
			if err := vfs.WriteInPlace(torn, name, b, true); err != nil {
				t.Fatal(err)
			}
			l, err := OpenStandalone(torn, "/data", spec, quietOptions)
			if err != nil {
				t.Fatalf("torn after %v bytes: OpenStandalone() = %v; want nil", n, err)
			}
			if got := readAll(t, l); !bytes.Equal(got, kept) {
				t.Fatalf("torn after %d of %d: %d bytes, want %d", n, len(raw), len(got), len(kept))
			}
		}
	}
}
