package daemon

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/startscript"
)

func printenv(env *cli.Env, names []string) int {
	for _, name := range names {
		fmt.Fprintln(env.Out, env.Getenv(name))
	}
	return 0
}

func command(t *testing.T, argv ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), asServer+"=1", "SERVER_JVMFLAGS=", "JVMFLAGS=")
	return cmd
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestZKEnv(t *testing.T) {
	for text, want := range map[string]string{
		`SERVER_JVMFLAGS+=" -Db=2"`:                "-Da=1 -Db=2\n",
		`f=(-Db=2); [[ 1 ]] && JVMFLAGS="${f[*]}"`: "-Da=1\n-Db=2\n",
		`SERVER_JVMFLAGS=$(basename "$ZOOCFGDIR")`: "my conf\n",
		"\ufeffSERVER_JVMFLAGS=x":                  "java.env: a shell cannot read UTF-16 or a byte order mark",
		"\nSERVER_JVMFLAGS=\"-Db=2":                "java.env: line 2",
	} {
		dir := filepath.Join(t.TempDir(), "my conf")
		check(t, os.Mkdir(dir, 0o700))
		check(t, os.WriteFile(filepath.Join(dir, "zookeeper-env.sh"), []byte("SERVER_JVMFLAGS=-Da=1"), 0o600))
		check(t, os.WriteFile(filepath.Join(dir, "java.env"), []byte(text), 0o600))
		out, err := command(t, startscript.Executable(), "printenv", "--config", dir, "SERVER_JVMFLAGS", "JVMFLAGS").CombinedOutput()
		if !strings.Contains(string(out), want) || (err != nil) != strings.HasPrefix(want, "java.env") {
			t.Errorf("%q: %v, %q; want %q", text, err, out, want)
		}
	}
}

// nodeArgs configure a node in dir on ports that the system chooses.
func nodeArgs(dir string) []string {
	return []string{
		"--override=log.dirs=" + dir, "--override=kalda.http.listener=",
		"--override=listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
	}
}

func awaitLine(t *testing.T, lines *bufio.Scanner, text string) {
	t.Helper()
	for lines.Scan() {
		if strings.Contains(lines.Text(), text) {
			return
		}
	}
	t.Fatalf("the log ended without %q", text)
}

func TestSignals(t *testing.T) {
	// A child inherits an ignored SIGHUP but not a handled one, so this holds under nohup too.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	for _, c := range []struct {
		name, launcher string
		signals        []os.Signal
		cause          string // empty if the log's reader closes its pipe first
	}{
		{"hangup", "env", []os.Signal{syscall.SIGHUP}, "hangup"},
		{"nohup", "nohup", []os.Signal{syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGINT}, "interrupt"},
		{"twice at once", "env", []os.Signal{syscall.SIGTERM, syscall.SIGTERM}, "terminated"},
		{"closed output", "env", []os.Signal{syscall.SIGTERM}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			cmd := command(t, append([]string{c.launcher, startscript.Executable(), "server"}, nodeArgs(dir)...)...)
			out, err := cmd.StdoutPipe()
			check(t, errors.Join(err, cmd.Start()))
			lines := bufio.NewScanner(out)
			awaitLine(t, lines, "Kafka listens on 127.0.0.1:")
			if c.cause == "" {
				check(t, out.Close())
			}
			for _, s := range c.signals {
				check(t, cmd.Process.Signal(s))
				if s == syscall.SIGQUIT {
					awaitLine(t, lines, "goroutine 1 ")
				}
			}
			if c.cause != "" {
				awaitLine(t, lines, "signal: "+c.cause)
				awaitLine(t, lines, "] shut down")
			}
			check(t, cmd.Wait())
			_, err = os.Stat(filepath.Join(dir, ".kafka_cleanshutdown"))
			check(t, err)
		})
	}
}

func TestDaemon_KeepsLogsAndReportsFailure(t *testing.T) {
	t.Setenv(asServer, "1")
	data, logs := t.TempDir(), t.TempDir()
	t.Setenv("LOG_DIR", logs)
	start := func() (int, string) {
		var out strings.Builder
		code := Serve(&cli.Env{Out: &out, Err: &out, Getenv: os.Getenv}, append(nodeArgs(data), "-daemon"))
		return code, out.String()
	}
	for range 2 {
		var pid int
		code, out := start()
		if _, err := fmt.Sscanf(out, "Started with process id %d", &pid); code != 0 || err != nil {
			t.Fatalf(`-daemon exited with %d and printed %q; want 0 and "Started with process id N"`,
				code, out)
		}
		if code, out = start(); code != 1 || !strings.Contains(out, ".lock") {
			t.Errorf("a second node on the folder: %d: %s", code, out)
		}
		check(t, syscall.Kill(pid, syscall.SIGKILL))
		for syscall.Kill(pid, 0) == nil {
			time.Sleep(5 * time.Millisecond)
		}
	}
	text, err := os.ReadFile(filepath.Join(logs, "server.log"))
	if n := bytes.Count(text, []byte("[node] Kafka Server started")); err != nil || n != 2 {
		t.Errorf("%d starts in the log: %v\n%s", n, err, text)
	}
}

func TestDev_Nodes(t *testing.T) {
	for line, want := range map[string]int{
		"": 101, "--nodes 3": 103, "--override a=b --nodes=5": 105, "--nodes": 1, "--nodes 0": 1, "--nodes x": 1,
	} {
		env := &cli.Env{Err: io.Discard, Servers: cli.Servers{RunDev: func(n int, _ []string) int { return 100 + n }}}
		if got := Dev(env, strings.Fields(line)); got != want {
			t.Errorf("%q: %d, want %d", line, got, want)
		}
	}
}
