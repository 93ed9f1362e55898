package seglog

import (
	"bytes"
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/logdir"
)

// A new log inherits neither the recovery point, the start offset nor the cleaned offset of a deleted log of
// the same name, even if the process is killed before the next checkpoint.
func TestRecreatedLogInheritsNoCheckpoints(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	d := openDir(t, m)
	old := openLog(t, d)
	appendBatches(t, old, 40)
	if err := errors.Join(old.SetStart(100), setCleaned(old, 110), d.Checkpoint(1), old.Delete()); err != nil {
		t.Fatal(err)
	}
	id := [16]byte{9}
	l, err := d.Open(Spec{Topic: "t", ID: id, Config: testConfig()})
	if err != nil {
		t.Fatal(err)
	}
	appendBatches(t, l, 4)
	want := readAll(t, l)
	for torn := range 2 { // The second kill interrupts an append.
		m := m.AfterKill()
		name := "/data/t-0/" + logdir.SegmentName(0) + logdir.SuffixLog
		raw := bytes.Clone(want)
		if torn == 1 {
			raw = append(raw, oneBatch(t, 12, 3, 5000, 0)[:70]...)
		}
		if err := vfs.WriteInPlace(m, name, raw, true); err != nil {
			t.Fatal(err)
		}
		l, err := openDir(t, m).Open(Spec{Topic: "t", ID: id, Config: testConfig()})
		if err != nil {
			t.Fatal(err)
		}
		if l.LocalStart() != 0 || l.EndOffset() != 12 || l.CleanedOffset() > 0 || !bytes.Equal(readAll(t, l), want) {
			t.Errorf("the log has offsets %d to %d and is compacted up to %d, want a fresh log with its own records", l.LocalStart(), l.EndOffset(), l.CleanedOffset())
		}
	}
}
