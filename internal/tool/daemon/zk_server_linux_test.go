package daemon

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// startZombie returns the id of a process that has exited but was not reaped.
func startZombie(t *testing.T) int {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "true")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	if err := unix.Waitid(unix.P_PID, cmd.Process.Pid, nil, unix.WEXITED|unix.WNOWAIT, nil); err != nil {
		t.Fatal(err)
	}
	return cmd.Process.Pid
}

// A killed server that was not reaped counts as stopped, although signalling it succeeds.
func TestZkServer_TreatsAZombieAsStopped(t *testing.T) {
	t.Setenv(asServer, "1")
	vars, data := zkServerEnv(t)
	dead := strconv.Itoa(startZombie(t))
	pidFile := filepath.Join(data, "zookeeper_server.pid")
	t.Cleanup(func() { runZkServer(vars, "stop") })
	for _, c := range []struct{ action, want string }{
		{"stop", "Stopping zookeeper ... STOPPED\n"},
		{"start", "Starting zookeeper ... STARTED\n"},
	} {
		if err := os.WriteFile(pidFile, []byte(dead), 0o644); err != nil {
			t.Fatal(err)
		}
		if code, out, errs := runZkServer(vars, c.action); code != 0 || out != c.want {
			t.Errorf("%s: %d %s%s", c.action, code, out, errs)
		}
	}
}
