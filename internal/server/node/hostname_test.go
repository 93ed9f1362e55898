package node

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/disk/vfs"
)

func TestFailedLookupKeepsThePreviousFullName(t *testing.T) {
	n := &Node{fs: vfs.NewMem(), cfg: &config.Server{MetadataLogDir: "/"}, log: slog.New(slog.DiscardHandler)}
	const fails = ""
	for i, start := range []struct{ host, full, want string }{
		{"k1", fails, "k1"},
		{"k1", "k1.old.test", "k1.old.test"},
		{"k1", fails, "k1.old.test"},
		{"k2", fails, "k2"}, // The disk is in another machine.
		{"k1", "k1.new.test", "k1.new.test"},
		{"k1", fails, "k1.new.test"},
		{"k1", "k1", "k1"},
		{"k1", fails, "k1"},
	} {
		var err error
		if start.full == fails {
			err = errors.New("no name server")
		}
		if got := n.rememberFullName(start.host, start.full, err); got != start.want {
			t.Errorf("start %d: got %q, want %q", i, got, start.want)
		}
	}
}
