package tool

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/transport/porttest"
)

func TestZooKeeperTools_ReportARefusal(t *testing.T) {
	addr := porttest.Addr(t) + "," + porttest.Addr(t)
	_, errs, code := runKalda(t, "", "kalda", "zkCli", "-server", addr, "ls", "/")
	if code != 1 || !strings.HasPrefix(errs, "WARN Connection to ZooKeeper ("+addr+") could not be established: connection refused.\n") {
		t.Errorf("exit code %d: %s", code, errs)
	}
}

func TestZKServerStatus_ReportsARefusal(t *testing.T) {
	dir, port := t.TempDir(), porttest.Port(t)
	file := filepath.Join(dir, "zoo.cfg")
	text := fmt.Sprintf("clientPortAddress=127.0.0.1\nclientPort=%d\ndataDir=%s\n", port, filepath.ToSlash(dir))
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	_, errs, code := runKalda(t, "", "kalda", "zkServer", "status", file)
	if want := fmt.Sprintf("(127.0.0.1:%d) could not be established: connection refused", port); code != 1 ||
		!strings.Contains(errs, want) {
		t.Errorf("exit code %d: %s", code, errs)
	}
}
