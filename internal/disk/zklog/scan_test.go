package zklog

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/jute"
)

// writeLogFile writes a log of the transactions 1 to n to the real file system, and returns its path.
func writeLogFile(t *testing.T, n jute.Zxid) string {
	t.Helper()
	b := appendFileHeader(nil)
	for zxid := jute.Zxid(1); zxid <= n; zxid++ {
		b = appendRecord(b, testTxn(zxid, 10*int(zxid)))
	}
	path := filepath.Join(t.TempDir(), "log.1")
	if err := os.WriteFile(path, append(b, make([]byte, 100)...), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func scanAll(path string) (out []Record, err error) {
	err = Scan(path, func(r Record) error {
		r.Data = bytes.Clone(r.Data)
		out = append(out, r)
		return nil
	})
	return out, err
}

// Scan reports records with a wrong checksum too, and Rewrite corrects their checksums.
func TestScan_ReportsRecordsWithWrongChecksums(t *testing.T) {
	path := writeLogFile(t, 5)
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	intact, err := scanAll(path)
	if err != nil || len(intact) != 5 || intact[0].Offset != fileHeaderSize || intact[4].Zxid != 5 || intact[4].End() != int64(len(b)-100) {
		t.Fatalf("scanAll() = %+v, %v; want 5 records from offset %d to %d, the last with zxid 0x5",
			intact, err, fileHeaderSize, len(b)-100)
	}
	b[intact[2].Offset+recordHeaderSize+txnHeaderSize] ^= 1
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := scanAll(path)
	if err != nil || len(got) != 5 {
		t.Fatal(got, err)
	}
	for i, r := range got {
		if r.ChecksumMatches != (i != 2) || i > 0 && r.Offset != got[i-1].End() {
			t.Errorf("%v at %d is valid: %v", r.Zxid, r.Offset, r.ChecksumMatches)
		}
	}
	to := path + ".fixed"
	if err := Rewrite(path, to); err != nil {
		t.Fatal(err)
	}
	fixed, err := scanAll(to)
	if err != nil || len(fixed) != 5 || !fixed[2].ChecksumMatches || !bytes.Equal(fixed[2].Data, got[2].Data) {
		t.Errorf("scanAll() after Rewrite() = %+v, %v; want 5 records, the third with the same data and a matching checksum",
			fixed, err)
	}
	if info, err := os.Stat(to); err != nil || info.Size() != fixed[4].End() {
		t.Errorf("the rewritten file has %v bytes, more than its records", info.Size())
	}
	if err := Rewrite(path, to); !errors.Is(err, fs.ErrExist) {
		t.Errorf("over an existing file: %v", err)
	}
}

// Scan stops at an incomplete last record. It returns an error only if the file header is invalid.
func TestScan_StopsAtIncompleteRecord(t *testing.T) {
	path := writeLogFile(t, 3)
	intact, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	records, err := scanAll(path)
	if err != nil {
		t.Fatal(err)
	}
	last := records[2]
	for name, c := range map[string]struct {
		change func(b []byte) []byte
		want   int
		bad    bool
	}{
		"empty":              {func([]byte) []byte { return nil }, 0, true},
		"zeros":              {func([]byte) []byte { return make([]byte, 50) }, 0, true},
		"wrong magic number": {func(b []byte) []byte { return append([]byte("ZKSN"), b[4:]...) }, 0, true},
		"header alone":       {func(b []byte) []byte { return b[:fileHeaderSize] }, 0, false},
		"no trailing zeros":  {func(b []byte) []byte { return b[:last.End()] }, 3, false},
		"torn":               {func(b []byte) []byte { return b[:last.End()-1] }, 2, false},
		"torn header":        {func(b []byte) []byte { return b[:last.Offset+5] }, 2, false},
		"no end mark":        {func(b []byte) []byte { b[last.End()-1] = 0; return b }, 2, false},
		"a negative length":  {func(b []byte) []byte { b[last.Offset+8] = 0xff; return b }, 2, false},
		"a length too large": {func(b []byte) []byte { b[last.Offset+9] = 0xff; return b }, 2, false},
	} {
		if err := os.WriteFile(path, c.change(bytes.Clone(intact)), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := scanAll(path)
		if len(got) != c.want || errors.Is(err, ErrCorrupt) != c.bad || err != nil && !c.bad {
			t.Errorf("%s: %d records, %v", name, len(got), err)
		}
		if err := Rewrite(path, path+name); (err != nil) != c.bad {
			t.Errorf("%s, rewritten: %v", name, err)
		}
	}
	if _, err := scanAll(path + "-"); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
	if err := os.WriteFile(path, intact, 0o600); err != nil {
		t.Fatal(err)
	}
	enough := errors.New("enough")
	if err := Scan(path, func(Record) error { return enough }); !errors.Is(err, enough) {
		t.Error(err)
	}
}

// A purge keeps the logs that a start from the oldest retained snapshot needs. Unreadable snapshots do not
// count as retained.
func TestPurgeDirs(t *testing.T) {
	dir := t.TempDir()
	snaps, logs := filepath.Join(dir, "s"), filepath.Join(dir, "l")
	write := func(root, name string, b []byte) {
		t.Helper()
		path := filepath.Join(root, versionDir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var intact bytes.Buffer
	if err := (&fakeTree{last: 0x50}).snapshot().Encode(&intact); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"snapshot.5", "snapshot.20", "snapshot.30", "snapshot.50"} {
		write(snaps, name, intact.Bytes())
	}
	write(snaps, "snapshot.60", intact.Bytes()[:intact.Len()-3]) // torn
	write(snaps, "snapshot.70", nil)
	write(snaps, "snapshot.80", intact.Bytes()) // renamed
	write(snaps, "snapshot.40", append(make([]byte, 8), intact.Bytes()[8:]...))
	write(snaps, "snapshot.35.gz", []byte("no such compression"))
	write(snaps, "snapshot.xyz", intact.Bytes())
	for _, name := range []string{"log.1", "log.6", "log.1f", "log.21", "log.51"} {
		write(logs, name, appendFileHeader(nil))
	}
	var removed []string
	removing := func(path string) { removed = append(removed, filepath.Base(path)) }
	if err := PurgeDirs(snaps, logs, 2, removing); err == nil || removed != nil {
		t.Errorf("fewer than three kept: %v %q", err, removed)
	}
	if err := PurgeDirs(snaps, logs, 3, removing); err != nil {
		t.Fatal(err)
	}
	if want := []string{"log.1", "log.6", "snapshot.5"}; !slices.Equal(removed, want) {
		t.Errorf("removed %q, want %q", removed, want)
	}
	for _, name := range removed {
		for _, root := range []string{snaps, logs} {
			if _, err := os.Stat(filepath.Join(root, versionDir, name)); err == nil {
				t.Errorf("%s still exists", name)
			}
		}
	}
	removed = nil
	for _, dir := range []string{snaps, filepath.Join(dir, "nothing")} {
		if err := PurgeDirs(dir, logs, 3, removing); err != nil || removed != nil {
			t.Errorf("%s again: %v %q", dir, err, removed)
		}
	}
}

// Snapshots lists only the files that look complete, and Sizes counts the bytes of all files.
func TestSnapshotsAndSizes(t *testing.T) {
	fsys := vfs.NewMem()
	s, err := Open(Options{FS: fsys, DataDir: "/d", LogDir: "/l", PreAlloc: -1})
	if err != nil {
		t.Fatal(err)
	}
	k := fakeTree{}
	if _, err := s.Recover(&k); err != nil {
		t.Fatal(err)
	}
	sizes := map[string]int64{}
	for zxid := jute.Zxid(1); zxid <= 3; zxid++ {
		if err := errors.Join(s.Append(testTxn(zxid, 5)), s.Sync()); err != nil {
			t.Fatal(err)
		}
		k.apply(zxid)
		path, size, err := s.SaveSnapshot(k.snapshot())
		if err != nil {
			t.Fatal(err)
		}
		sizes[path] = size
	}
	if err := vfs.WriteInPlace(fsys, "/d/version-2/snapshot.9", []byte("half of one"), true); err != nil {
		t.Fatal(err)
	}
	newest, err := s.NewestSnapshotSize()
	if err != nil || newest != sizes["/d/version-2/snapshot.3"] {
		t.Fatal(newest, err)
	}
	manifest, err := fsys.Stat(s.manifestPath())
	must(t, err)
	sum := int64(len("half of one")) + manifest.Size()
	for _, size := range sizes {
		sum += size
	}
	snapshots, logs, err := s.Sizes()
	if want := fileHeaderSize + 3*recordSize(testTxn(1, 5)) + syncMarkerPadding + syncMarkerSize; err != nil || snapshots != sum || logs != want {
		t.Errorf("%d of %d, %d of %d: %v", snapshots, sum, logs, want, err)
	}
	if s.snapDir != "/d/version-2" || s.logDir != "/l/version-2" || s.LastLoggedZxid() != 3 {
		t.Errorf("snapshots in %s, logs in %s, LastLoggedZxid() = %v; want /d/version-2, /l/version-2, 0x3",
			s.snapDir, s.logDir, s.LastLoggedZxid())
	}
	if n := s.FileSize(); n != fileHeaderSize+3*recordSize(testTxn(1, 5)) {
		t.Errorf("%d bytes of records", n)
	}
	if err := errors.Join(s.Roll(), s.Sync(), s.Roll(), s.Sync()); err != nil || s.FileSize() != 0 {
		t.Errorf("%d bytes after a roll: %v", s.FileSize(), err)
	}
}

func TestChop_CopiesWhatPrecedesDamage(t *testing.T) {
	path := writeLogFile(t, 5)
	records, scanErr := scanAll(path)
	b, err := os.ReadFile(path)
	must(t, scanErr, err)
	clear(b[records[2].Offset:records[3].Offset])
	must(t, os.WriteFile(path, b, 0o600))
	if _, err := Chop(path, path+".new", 5); !errors.Is(err, ErrCorrupt) {
		t.Errorf("beyond the damage: %v", err)
	}
	n, err := Chop(path, path+".new", 2)
	if chopped, _ := os.ReadFile(path + ".new"); err != nil || n != 2 || !bytes.Equal(chopped, b[:records[2].Offset]) {
		t.Errorf("%d records in %d bytes: %v", n, len(chopped), err)
	}
	if _, err := Chop(path, path+".new", 1); !errors.Is(err, fs.ErrExist) {
		t.Errorf("over an existing file: %v", err)
	}
}
