package vfstest

import (
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

func TestHaltWhenStopsAtTheOperationAndOutlastsClearRules(t *testing.T) {
	f := NewFaults(vfs.NewMem())
	f.HaltWhen(func(_ Op, name string) bool { return name == "/second" })
	for _, tc := range []struct {
		dir  string
		want error
	}{{"/first", nil}, {"/second", ErrHalted}, {"/third", ErrHalted}} {
		if err := f.MkdirAll(tc.dir, 0o755); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.dir, err, tc.want)
		}
		f.ClearRules()
	}
}
