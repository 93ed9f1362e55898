package vfs

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"
)

// ReadAt keeps the contract of io.ReaderAt.
func TestReadAt(t *testing.T) {
	name := filepath.Join(t.TempDir(), "f")
	if err := WriteInPlace(OS(), name, []byte("0123456789"), false); err != nil {
		t.Fatal(err)
	}
	f, err := OS().OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range []struct {
		off  int64
		size int
		want string
		err  error
	}{
		{0, 10, "0123456789", nil},
		{3, 4, "3456", nil},
		{3, 0, "", nil},
		{8, 4, "89", io.EOF},
		{10, 1, "", io.EOF},
		{99, 1, "", io.EOF},
	} {
		b := make([]byte, k.size)
		n, err := f.ReadAt(b, k.off)
		if string(b[:n]) != k.want || !errors.Is(err, k.err) {
			t.Errorf("%d bytes at %d: %q, %v; want %q, %v", k.size, k.off, b[:n], err, k.want, k.err)
		}
	}
	if _, err := f.ReadAt(make([]byte, 1), -1); err == nil {
		t.Error("a negative offset was accepted")
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := f.ReadAt(make([]byte, 1), 0); !errors.Is(err, os.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

// A file that is opened with Direct accepts aligned writes, and unaligned ones too.
func TestDirect(t *testing.T) {
	name := filepath.Join(t.TempDir(), "f")
	f, err := OS().OpenFile(name, os.O_RDWR|os.O_CREATE|Direct, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	block := AlignedBuffer(2 * BlockSize)
	for i := range block {
		block[i] = byte(i>>8) + 1
	}
	if err := WriteSync(f, block, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(block[:BlockSize], 2*BlockSize); err != nil {
		t.Fatal(err)
	}
	if err := WriteSync(f, []byte("odd"), 1); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("odder"), 3*BlockSize+7); err != nil {
		t.Fatal(err)
	}
	want := slices.Concat(block, block[:BlockSize], make([]byte, 7), []byte("odder"))
	copy(want[1:], "odd")
	if got, err := ReadFile(OS(), name); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
}

// WriteAt keeps the contract of io.WriterAt, for small and large writes, with and without pauses between
// them.
func TestWriteAt(t *testing.T) {
	name := filepath.Join(t.TempDir(), "f")
	f, err := OS().OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	var want []byte
	for i := range 60 {
		b := bytes.Repeat([]byte{byte(i + 1)}, []int{1, 5000, 200 << 10, 0}[i%4])
		n, err := f.WriteAt(b, int64(len(want)))
		if n != len(b) || err != nil {
			t.Fatalf("%d bytes: %d, %v", len(b), n, err)
		}
		want = append(want, b...)
		if i%3 == 0 {
			time.Sleep(2 * time.Millisecond)
		}
	}
	if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%d bytes, want %d; %v", len(got), len(want), err)
	}
	if _, err := f.WriteAt([]byte("x"), -1); err == nil {
		t.Error("a negative offset was accepted")
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	readOnly, err := OS().OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer readOnly.Close()
	for range 3 {
		time.Sleep(time.Millisecond)
		if _, err := f.WriteAt([]byte("x"), 0); !errors.Is(err, os.ErrClosed) {
			t.Errorf("after Close: %v", err)
		}
		if n, err := readOnly.WriteAt([]byte("x"), 0); n != 0 || !errors.Is(err, syscall.EBADF) {
			t.Errorf("opened for reading: %d, %v", n, err)
		}
	}
}

func TestReadDirFollowsLinks(t *testing.T) {
	dir := t.TempDir()
	err := errors.Join(os.Symlink(t.TempDir(), dir+"/a"), os.Symlink(dir+"/gone", dir+"/b"),
		os.Mkdir(dir+"/c", 0o755))
	if err != nil {
		t.Fatal(err)
	}
	entries, err := OS().ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range [][3]bool{{true, true, false}, {false, true, true}, {true, false, false}} {
		e := entries[i]
		if got := [3]bool{e.IsDir(), IsLink(e), IsBrokenLink(e)}; got != want {
			t.Errorf("%s: directory, link, broken = %v, want %v", e.Name(), got, want)
		}
	}
}

func TestCreateNeverTruncates(t *testing.T) {
	name := filepath.Join(t.TempDir(), "f")
	for _, content := range []string{"", "data"} {
		f, err := Create(OS(), name)
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.WriteAt([]byte(content), 0)
		DropCache(f)
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := Create(OS(), name); !errors.Is(err, os.ErrExist) {
		t.Errorf("creating over data: %v", err)
	}
	if b, _ := os.ReadFile(name); string(b) != "data" {
		t.Errorf("the file holds %q", b)
	}
}
