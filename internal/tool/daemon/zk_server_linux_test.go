package daemon

import (
	"errors"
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
			t.Errorf("%s exited with %d and printed %q, %q; want 0 and %q", c.action, code, out, errs, c.want)
		}
	}
}

// After a crash or a reboot, the id in the pid file can be that of any process or thread.
func TestZkServer_IgnoresAnotherProgramInThePidFile(t *testing.T) {
	t.Setenv(asServer, "1")
	vars, data := zkServerEnv(t)
	other := exec.CommandContext(t.Context(), "sleep", "600")
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = other.Wait() })
	pidFile := filepath.Join(data, "zookeeper_server.pid")
	t.Cleanup(func() { runZkServer(vars, "stop") })
	for _, action := range []string{"stop", "start"} {
		if err := writePid(pidFile, other.Process.Pid); err != nil {
			t.Fatal(err)
		}
		if code, out, errs := runZkServer(vars, action); code != 0 || !isRunning(other.Process.Pid) {
			t.Fatalf("%s = %d, %q, %q; want 0, with the other program still running", action, code, out, errs)
		}
	}
	server, _ := readPidFile(pidFile)
	threads, err := os.ReadDir("/proc/" + strconv.Itoa(server) + "/task")
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if got := isAnotherProgram(id); got != (id != server) && isRunning(id) {
			t.Errorf("isAnotherProgram(%d) = %t for a thread of the server %d", id, got, server)
		}
	}
}

func TestReadPidFile_AcceptsAServerInTheForeground(t *testing.T) {
	server := exec.CommandContext(t.Context(), "sh", "-c", "echo; read line", "zkServer.sh", "start-foreground")
	_, inErr := server.StdinPipe()
	out, outErr := server.StdoutPipe()
	if err := errors.Join(inErr, outErr, server.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() })
	_, err := out.Read(make([]byte, 1)) // Until it runs, its command line can be empty.
	file := filepath.Join(t.TempDir(), "pid")
	if err := errors.Join(err, writePid(file, server.Process.Pid)); err != nil {
		t.Fatal(err)
	}
	if _, alive := readPidFile(file); !alive {
		t.Errorf("readPidFile disregards %q", server.Args)
	}
}
