package serve

import (
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// Changing the folder's owner does not open a file in it, and another folder would start without the data.
func TestAdviceForAFileOfAnotherUser(t *testing.T) {
	lock := filepath.Join(t.TempDir(), ".lock")
	denied := fmt.Errorf("data directory: %w", &fs.PathError{Op: "open", Path: lock, Err: fs.ErrPermission})
	if got := adviceFor(denied); !strings.Contains(got, "another folder") {
		t.Errorf("for a file that cannot be created: %q", got)
	}
	if err := os.WriteFile(lock, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	got := adviceFor(denied)
	if !strings.Contains(got, lock) || !strings.Contains(got, "chown -R") || strings.Contains(got, "another") {
		t.Errorf("for a file that exists: %q", got)
	}
}

func TestAdvice(t *testing.T) {
	first, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	_, taken := net.Listen("tcp", first.Addr().String())
	for err, want := range map[error]string{
		taken:                                 "ss -ltnp",
		&fs.PathError{Err: syscall.EROFS}:     "another folder",
		fmt.Errorf("x: %w", fs.ErrPermission): "another folder",
	} {
		if got := adviceFor(err); !strings.Contains(got, want) {
			t.Errorf("%v: %q, want %q", err, got, want)
		}
	}
	if got := adviceFor(fs.ErrNotExist); got != "" {
		t.Errorf("unexpected advice: %q", got)
	}
}

func TestCommandForArgv0(t *testing.T) {
	for called, want := range map[string]string{
		"./kalda": "./kalda", "dist/kalda/bin/kalda": "dist/kalda/bin/kalda",
		"/tmp/go-build12/b001/exe/kalda": "go run ./cmd/kalda",
		"/my tools/kalda":                "kalda", "kafka-server-start.sh": "kalda",
	} {
		if got := commandForArgv0(called); got != want {
			t.Errorf("%s: %q, want %q", called, got, want)
		}
	}
}
