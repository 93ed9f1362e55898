package storage

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// slowDisks delays the listing of some directories, and then fails it if errs has an entry.
type slowDisks struct {
	vfs.FS
	delays map[string]time.Duration
	errs   map[string]error
}

func (s slowDisks) ReadDir(name string) ([]fs.DirEntry, error) {
	time.Sleep(s.delays[name])
	if err := s.errs[name]; err != nil {
		return nil, err
	}
	return s.FS.ReadDir(name)
}

// The clock is virtual. The first directory answers last.
func TestInspectReadsDisksSideBySideAndKeepsTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &Node{ID: 1, LogDirs: []string{"/d1", "/d2", "/d3", "/d4"}, ZooKeeper: true}
		disks := slowDisks{vfs.NewMem(), map[string]time.Duration{}, map[string]error{"/d2": syscall.EIO}}
		for i, dir := range node.LogDirs {
			folder := filepath.Join(dir, "t-0")
			wantNoErrors(t, disks.MkdirAll(folder, 0o755))
			disks.delays[folder] = time.Duration(4-i) * time.Second
		}
		began := time.Now()
		in, err := Inspect(disks, node)
		wantNoErrors(t, err)
		if took := time.Since(began); took != 4*time.Second {
			t.Errorf("Inspect() took %v; want 4s, as the slowest disk does", took)
		}
		var paths []string
		for _, d := range in.dirs {
			paths = append(paths, d.Path)
		}
		if want := []string{"/d1", "/d3", "/d4"}; !slices.Equal(paths, want) || in.failed["/d2"] == nil {
			t.Errorf("Inspect() read %v, and failed in %v; want %v, and /d2", paths, in.failed, want)
		}

		disks.errs["/d1/t-0"], disks.errs["/d4/t-0"] = syscall.EMFILE, syscall.EMFILE
		if _, err := Inspect(disks, node); err == nil || !strings.Contains(err.Error(), "inspect /d1") {
			t.Errorf("Inspect() = %v; want the error of /d1", err)
		}
	})
}
