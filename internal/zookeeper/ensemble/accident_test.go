package ensemble

import (
	"errors"
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/kalda/kalda/internal/format/jute"
)

func noErrors(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// startIn starts a server on root/data and root/log.
func startIn(t *testing.T, root string) (*Server, error) {
	cfg := testConfig(t, root+"/data", "dataLogDir="+root+"/log", "preAllocSize=4", "txnLogSizeLimitInKb=1")
	return Start(t.Context(), Options{Config: cfg, Log: logTo(io.Discard)})
}

func copyOf(t *testing.T, dir string) string {
	root := t.TempDir()
	noErrors(t, os.CopyFS(root, os.DirFS(dir)))
	return root
}

func TestFolderOfRelease957038b(t *testing.T) {
	root := copyOf(t, "testdata/957038b")
	for range 2 {
		s, err := startIn(t, root)
		noErrors(t, err)
		c := open(t, s)
		want := map[string]string{"/guarded": "secret", "/ephemeral": ""}
		for i := range 60 {
			want[fmt.Sprint("/nodes/", i)] = fmt.Sprint("value-", i)
		}
		for path, value := range want {
			if got, _, code := c.get(path, false); code != jute.OK || got != value {
				t.Errorf("get(%s) = %q, %v; want %q, OK", path, got, code, value)
			}
		}
		for path, code := range map[string]jute.Code{"/guarded": jute.NoAuth, "/deleted": jute.NoNode, "/nodes": jute.OK} {
			if h := c.call(jute.OpSetData, &jute.SetDataRequest{Path: path, Version: -1}, nil); h.Err != code {
				t.Errorf("writing %s: %v, want %v", path, h.Err, code)
			}
		}
		if n := s.metrics.DigestMismatches.Load(); n > 0 {
			t.Errorf("%d digest mismatches", n)
		}
		noErrors(t, s.Stop())
	}
}

func movePath(t *testing.T, from, to string) (undo func() error) {
	noErrors(t, os.Rename(from, to))
	return func() error { return os.Rename(to, from) }
}

// fullFolder returns a folder with several snapshots and logs, and the digest of its tree.
func fullFolder(t *testing.T) (root string, digest uint64) {
	root = t.TempDir()
	s, err := startIn(t, root)
	noErrors(t, err)
	c := open(t, s)
	for i := range 50 {
		if c.create(fmt.Sprint("/node-", i), "some data", 0); i == 10 || i == 20 {
			_, _, err := s.TakeSnapshot()
			noErrors(t, err)
		}
	}
	c.must(jute.OpCloseSession, nil, nil)
	noErrors(t, s.Stop())
	return root, s.View().Digest()
}
