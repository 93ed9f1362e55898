package zklog

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// Any input is either refused or read. What was read can be written and read again, with the same digest.
func FuzzSnapshot(f *testing.F) {
	for _, name := range []string{"snapshot.0", "snapshot.23"} {
		b, err := os.ReadFile(filepath.Join(goldenDir, versionDir, name))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		k := &recorder{}
		info, err := ReadSnapshot(bytes.NewReader(b), k)
		if err != nil {
			return
		}
		var out bytes.Buffer
		k.info = info
		if err := k.snapshot().Encode(&out); err != nil {
			t.Fatal(err)
		}
		again := &recorder{}
		if _, err := ReadSnapshot(&out, again); err != nil || again.digest() != k.digest() {
			t.Fatalf("the rewritten snapshot is unreadable or has another digest: %v", err)
		}
	})
}

// Any content of the newest log is read, truncated or refused. A second recovery ends at the same zxid.
func FuzzLog(f *testing.F) {
	b, err := os.ReadFile(filepath.Join(goldenDir, versionDir, "log.24"))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Add(b[:200])
	f.Add(append(bytes.Clone(b[:80]), b[100:700]...))
	f.Fuzz(func(t *testing.T, b []byte) {
		fsys := vfs.NewMem()
		s, err := Open(Options{FS: fsys, DataDir: "/d", TrustEmpty: true})
		if err != nil {
			t.Fatal(err)
		}
		if err := vfs.WriteInPlace(fsys, "/d/version-2/log.24", b, false); err != nil {
			t.Fatal(err)
		}
		_, _, err = s.SaveSnapshot((&fakeTree{last: 0x23}).snapshot())
		must(t, err)
		k := &recorder{}
		rec, err := s.Recover(k)
		if err != nil {
			return
		}
		n := len(k.txns)
		if again, err := s.Recover(k); err != nil || again.LastZxid != rec.LastZxid || len(k.txns) != n {
			t.Fatalf("%+v, then %+v: %v", rec, again, err)
		}
	})
}
