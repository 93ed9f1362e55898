package logdirs

import (
	"io"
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
			FS: slowLocks{vfs.NewMem()}, Paths: []string{"/d1", "/d2", "/d3"},
			Log: slog.New(slog.DiscardHandler), Metrics: new(Metrics), Now: time.Now,
			Settings: func() config.Scope { return defaultServerConfig().With(config.Dynamic{}) },
		})
		if err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took != time.Second {
			t.Errorf("Open() took %v; want 1s, as one disk does", took)
		}
		if err := s.Abandon(); err != nil {
			t.Fatal(err)
		}
	})
}
