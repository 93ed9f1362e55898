package obs

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Changing the folder's owner does not open a file in it, and another folder would start without the data.
func TestAdviceForAFileOfAnotherUser(t *testing.T) {
	lock := filepath.Join(t.TempDir(), ".lock")
	denied := fmt.Errorf("data directory: %w", &fs.PathError{Op: "open", Path: lock, Err: fs.ErrPermission})
	if got := Advice(denied); !strings.Contains(got, "another folder") {
		t.Errorf("for a file that cannot be created: %q", got)
	}
	if err := os.WriteFile(lock, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	got := Advice(denied)
	if !strings.Contains(got, lock) || !strings.Contains(got, "chown -R") || strings.Contains(got, "another") {
		t.Errorf("for a file that exists: %q", got)
	}
}
