//go:build unix

package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestWritePrivateFile(t *testing.T) {
	errRefused := errors.New("refused")
	for name, c := range map[string]struct {
		durability Durability
		setAccess  func(*os.File) error
		wantErr    error
		wantText   string
		wantMode   fs.FileMode
	}{
		"private": {SyncNothing, nil, nil, "new", 0o600},
		"shared":  {SyncContentAndName, func(f *os.File) error { return f.Chmod(0o640) }, nil, "new", 0o640},
		"failure": {SyncContent, func(*os.File) error { return errRefused }, errRefused, "old", 0o644},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, "secret")
			if err := errors.Join(os.WriteFile(path, []byte("old"), 0o644), os.Chmod(path, 0o644)); err != nil {
				t.Fatal(err)
			}
			if err := WritePrivateFile(path, []byte("new"), c.durability, c.setAccess); !errors.Is(err, c.wantErr) {
				t.Fatalf("got the error %v, want %v", err, c.wantErr)
			}
			text, readErr := os.ReadFile(path)
			info, statErr := os.Stat(path)
			entries, listErr := os.ReadDir(dir)
			if err := errors.Join(readErr, statErr, listErr); err != nil {
				t.Fatal(err)
			}
			if string(text) != c.wantText || info.Mode() != c.wantMode || len(entries) != 1 {
				t.Errorf("got %q with the mode %v, among the files %v", text, info.Mode(), entries)
			}
		})
	}
}
