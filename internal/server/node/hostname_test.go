package node

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// qualifyWith qualifies host on fsys. The lookup fails if canonical is empty.
func qualifyWith(fsys vfs.FS, host, canonical string) string {
	lookup := func(context.Context, string) (string, error) {
		if canonical == "" {
			return "", errors.New("no name server")
		}
		return canonical, nil
	}
	q := hostQualifier{lookup: lookup, fs: fsys, file: "/" + hostNameFile, log: slog.New(slog.DiscardHandler)}
	return q.qualify(host)
}

func TestQualifyOnlyAddsADomain(t *testing.T) {
	for canonical, want := range map[string]string{
		"k1.kafka.test.": "k1.kafka.test", "k1.": "k1", "localhost.": "k1", "k10.kafka.test.": "k1", "": "k1",
	} {
		if got := qualifyWith(vfs.NewMem(), "k1", canonical); got != want {
			t.Errorf("%q: got %q, want %q", canonical, got, want)
		}
	}
}

func TestFailedLookupKeepsThePreviousDomain(t *testing.T) {
	fsys := vfs.NewMem()
	for i, start := range []struct{ host, canonical, want string }{
		{"k1", "k1.old.test.", "k1.old.test"},
		{"k1", "", "k1.old.test"},
		{"k2", "", "k2"}, // The disk is in another machine.
		{"k1", "k1.new.test.", "k1.new.test"},
		{"k1", "", "k1.new.test"},
		{"k1", "k1.", "k1"},
		{"k1", "", "k1"},
	} {
		if got := qualifyWith(fsys, start.host, start.canonical); got != start.want {
			t.Errorf("start %d: got %q, want %q", i, got, start.want)
		}
	}
}
