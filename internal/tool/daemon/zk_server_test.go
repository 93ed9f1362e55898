package daemon

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/apachescript"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/serve"
	"github.com/kalda/kalda/internal/transport/porttest"
)

// asServer is the environment variable that makes the test binary act as the kalda command.
const asServer = "KALDA_TEST_AS_SERVER"

func TestMain(m *testing.M) {
	if os.Getenv(asServer) == "" {
		os.Exit(m.Run())
	}
	env := &cli.Env{
		Name: os.Args[1], Out: os.Stdout, Err: os.Stderr, Getenv: os.Getenv,
		Servers: cli.Servers{RunKafka: serve.Kafka, RunZooKeeper: serve.ZooKeeper},
	}
	args, _ := apachescript.CutLabel(os.Args[2:])
	os.Exit(map[string]func(*cli.Env, []string) int{
		"server": Serve, "zookeeper": ServeZooKeeper, "printenv": WithZKEnv(printenv),
	}[env.Name](env, args))
}

// zkServerEnv writes a zoo.cfg with a free port, and returns zkServer's variables and the data directory.
func zkServerEnv(t *testing.T) (vars map[string]string, data string) {
	t.Helper()
	port := porttest.Port(t)
	dir, data := t.TempDir(), t.TempDir()
	text := fmt.Sprintf("tickTime=2000\nclientPort=%d\nadmin.enableServer=false\ndataDir=%s\n", port, data)
	if err := os.WriteFile(filepath.Join(dir, "zoo.cfg"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return map[string]string{"ZOOCFGDIR": dir, "ZOO_LOG_DIR": t.TempDir()}, data
}

func runZkServer(vars map[string]string, args ...string) (code int, out, errs string) {
	var o, e strings.Builder
	env := &cli.Env{Name: "zkServer", Out: &o, Err: &e, Getenv: func(name string) string { return vars[name] }}
	code = WithZKEnv(ZKServer)(env, args)
	return code, o.String(), e.String()
}

func TestZkServer_StartStatusRestartAndStop(t *testing.T) {
	t.Setenv(asServer, "1")
	vars, data := zkServerEnv(t)
	pidFile := filepath.Join(data, "zookeeper_server.pid")
	t.Cleanup(func() { runZkServer(vars, "stop") })

	code, out, errs := runZkServer(vars, "start")
	if code != 0 || out != "Starting zookeeper ... STARTED\n" {
		t.Fatalf("start: %d %s%s", code, out, errs)
	}
	want := "ZooKeeper JMX enabled by default\nUsing config: " + vars["ZOOCFGDIR"] + "/zoo.cfg\n"
	if errs != want {
		t.Errorf("start says %q", errs)
	}
	pid, alive := readPidFile(pidFile)
	if !alive {
		t.Fatal("the process in the pid file is not running")
	}
	code, out, _ = runZkServer(vars, "start")
	if code != 1 || out != fmt.Sprintf("Starting zookeeper ... already running as process %d.\n", pid) {
		t.Errorf("start again: %d %s", code, out)
	}
	code, out, _ = runZkServer(vars, "status")
	if code != 0 || !strings.HasPrefix(out, "Client port found: ") ||
		!strings.HasSuffix(out, ". Client address: localhost. Client SSL: false.\nMode: standalone\n") {
		t.Errorf("status: %d %s", code, out)
	}
	code, out, _ = runZkServer(vars, "restart")
	if code != 0 || out != "Stopping zookeeper ... STOPPED\nStarting zookeeper ... STARTED\n" {
		t.Errorf("restart: %d %s", code, out)
	}
	if again, _ := readPidFile(pidFile); again == pid {
		t.Error("restart left the old process")
	}
	code, out, _ = runZkServer(vars, "stop")
	if code != 0 || out != "Stopping zookeeper ... STOPPED\n" {
		t.Errorf("stop: %d %s", code, out)
	}
	code, out, _ = runZkServer(vars, "stop")
	if code != 0 || out != "Stopping zookeeper ... no zookeeper to stop (could not find file "+pidFile+")\n" {
		t.Errorf("stop again: %d %s", code, out)
	}
	code, out, _ = runZkServer(vars, "status")
	if code != 1 || !strings.HasSuffix(out, "\nError contacting service. It is probably not running.\n") {
		t.Errorf("status without a server: %d %s", code, out)
	}
}

func TestZkServer_ErrorsAndSimpleActions(t *testing.T) {
	t.Setenv(asServer, "1")
	vars, data := zkServerEnv(t)
	bad := filepath.Join(vars["ZOOCFGDIR"], "bad.cfg")
	if err := os.WriteFile(bad, []byte("dataDir="+data+"\ntickTime=0\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{nil, 1, "Usage: zkServer [--config <conf-dir>] {start|"},
		{[]string{"dance"}, 1, "Usage: zkServer [--config <conf-dir>] {start|"},
		{[]string{"start", "bad.cfg"}, 1, "tickTime"},
		{[]string{"start", "none.cfg"}, 1, "none.cfg"},
		{[]string{"version"}, 0, "Apache ZooKeeper, version 3.9.5"},
		{[]string{"--config", "/somewhere", "print-cmd"}, 0, "zookeeper \"/somewhere/zoo.cfg\""},
		{[]string{"print-cmd", "./else.cfg"}, 0, "zookeeper \"./else.cfg\""},
	} {
		code, out, errs := runZkServer(vars, c.args...)
		if code != c.code || !strings.Contains(out+errs, c.want) {
			t.Errorf("%v exited with %d and printed %q, %q; want %d, and %q in the output",
				c.args, code, out, errs, c.code, c.want)
		}
	}
}

func TestZkServer_StatusWithoutQuorum(t *testing.T) {
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		if c, err := l.Accept(); err == nil {
			_, _ = c.Read(make([]byte, 4))
			_, _ = c.Write([]byte("This ZooKeeper instance is not currently serving requests\n"))
			_ = c.Close()
		}
	}()
	vars, data := zkServerEnv(t)
	_, port, _ := net.SplitHostPort(l.Addr().String())
	file := filepath.Join(vars["ZOOCFGDIR"], "looking.cfg")
	if err := os.WriteFile(file, []byte("dataDir="+data+"\nclientPort="+port), 0o644); err != nil {
		t.Fatal(err)
	}
	code, _, stderr := runZkServer(vars, "status", file)
	if code != 1 || !strings.Contains(stderr, "is not part of a quorum") {
		t.Errorf("status: %d %s", code, stderr)
	}
}
