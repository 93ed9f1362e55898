package node

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/disk/vfs"
)

// oneName is a name service in which everything has one address with this name. The empty one is down.
type oneName string

func (o oneName) LookupHost(context.Context, string) ([]string, error) {
	if o == "" {
		return nil, errors.New("no name server")
	}
	return []string{"10.0.0.1"}, nil
}

func (o oneName) LookupAddr(context.Context, string) ([]string, error) {
	return []string{string(o)}, nil
}
func (o oneName) LookupCNAME(context.Context, string) (string, error) { return string(o), nil }

func TestFailedLookupKeepsThePreviousFullName(t *testing.T) {
	n := &Node{
		fs: vfs.NewMem(), cfg: &config.Server{MetadataLogDir: "/"}, log: slog.New(slog.DiscardHandler),
		running: t.Context(),
	}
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
		if got := n.findFullName(oneName(start.full), start.host); got != start.want {
			t.Errorf("start %d: got %q, want %q", i, got, start.want)
		}
	}
}
