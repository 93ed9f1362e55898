package logdirs

import (
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/disk/vfs"
)

// slowLocks takes a second to lock a directory.
type slowLocks struct{ vfs.FS }

func (s slowLocks) Lock(name string) (io.Closer, error) {
	time.Sleep(time.Second)
	return s.FS.Lock(name)
}

// The clock is virtual.
func TestDirectoriesOpenSideBySide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		s, err := Open(Config{
			FS: slowLocks{vfs.NewMem()}, Paths: []string{"/d1", "/d2", "/d3", "/d4"},
			Log: slog.New(slog.DiscardHandler), Metrics: new(Metrics), Now: time.Now,
			Settings: func() config.Scope { return defaultServerConfig().With(config.Dynamic{}) },
		})
		if err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took != 2*time.Second {
			t.Errorf("Open() took %v; want 2s: one for the first disk, and one for the others", took)
		}
		if err := s.Abandon(); err != nil {
			t.Fatal(err)
		}
	})
}

func TestALockedFirstDirectoryLeavesTheOthersAlone(t *testing.T) {
	disk := vfs.NewMem()
	cfg := Config{
		FS: disk, Paths: []string{"/d1"},
		Log: slog.New(slog.DiscardHandler), Metrics: new(Metrics), Now: time.Now,
		Settings: func() config.Scope { return defaultServerConfig().With(config.Dynamic{}) },
	}
	other, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Paths = []string{"/d1", "/d2"}
	if _, err := Open(cfg); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("Open() = %v; want %v", err, vfs.ErrLocked)
	}
	if _, err := disk.Stat("/d2"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Stat(/d2) = %v; want that nothing has opened it", err)
	}
	if err := other.Abandon(); err != nil {
		t.Fatal(err)
	}
}
