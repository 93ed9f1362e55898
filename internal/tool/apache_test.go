package tool

import (
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/node"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/serve"
	"github.com/kalda/kalda/internal/transport/porttest"
)

// asTool is the environment variable that makes the test binary act as the kalda command.
const asTool = "KALDA_TEST_AS_TOOL"

// startDefaultNode starts a node for the test and returns its address.
func startDefaultNode(t *testing.T) string {
	t.Helper()
	return startNodeAt(t, "127.0.0.1:0")
}

func startNodeAt(t *testing.T, clients string) string {
	t.Helper()
	return startNode(t, clients).Addr("PLAINTEXT").String()
}

func startNode(t *testing.T, clients string, overrides ...string) *node.Node {
	t.Helper()
	controller := porttest.Addr(t)
	cfg, _, err := config.BuiltIn(t.TempDir(), append([]string{
		"listeners=PLAINTEXT://" + clients + ",CONTROLLER://" + controller,
		"controller.quorum.bootstrap.servers=" + controller, "kalda.http.listener=",
		"group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=3",
		"group.share.min.heartbeat.interval.ms=100", "group.share.heartbeat.interval.ms=200",
	}, overrides...))
	if err != nil {
		t.Fatal(err)
	}
	n, err := node.Start(t.Context(), node.Options{Config: cfg, Logs: obs.NewLogs(io.Discard, 8)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if err := n.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	return n
}

// writeNotifier discards its input, and closes written at the first write.
type writeNotifier struct {
	once    sync.Once
	written chan struct{}
}

func (w *writeNotifier) Write(b []byte) (int, error) {
	w.once.Do(func() { close(w.written) })
	return len(b), nil
}

func pressCtrlC(t *testing.T) {
	t.Helper()
	self, err := os.FindProcess(os.Getpid())
	if err == nil {
		err = self.Signal(os.Interrupt)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// What was typed before Ctrl-C is sent, and the exit code is a JVM's.
func TestConsoleProducer_Interrupted(t *testing.T) {
	addr := startDefaultNode(t)
	in, typed := io.Pipe()
	var out, errs bytes.Buffer
	env := &cli.Env{In: in, Out: &out, Err: &errs, Getenv: os.Getenv}
	code := make(chan int, 1)
	go func() {
		code <- Dispatch(env, []string{"kalda", "console-producer", "--bootstrap-server", addr, "--topic", "t"})
	}()
	for _, line := range []string{"three\n", "four\n"} { // Once the second is read, the first was sent.
		if _, err := io.WriteString(typed, line); err != nil {
			t.Fatal(err)
		}
	}
	pressCtrlC(t)
	if c := <-code; c != 130 {
		t.Errorf("exit code %d: %s", c, &errs)
	}
	out.Reset()
	env.In = strings.NewReader("")
	Dispatch(env, []string{"kalda", "get-offsets", "--bootstrap-server", addr, "--topic", "t"})
	if got := out.String(); got != "t:0:1\n" && got != "t:0:2\n" {
		t.Errorf("get-offsets printed %q; want t:0:1 or t:0:2", got)
	}
}

// Scripts run a tool right after starting a server, and rely on it to wait as Apache's tools do.
func TestTools_WaitForAServer(t *testing.T) {
	for _, args := range [][]string{
		{"kafka-topics", "--create", "--topic", "t", "--bootstrap-server"},
		{"kafka-console-producer", "--topic", "t", "--sync", "--bootstrap-server"},
	} {
		t.Run(args[0], func(t *testing.T) {
			addr := porttest.Addr(t)
			var out bytes.Buffer
			refused := &writeNotifier{written: make(chan struct{})}
			env := &cli.Env{In: strings.NewReader("hello\n"), Out: &out, Err: refused, Getenv: os.Getenv}
			code := make(chan int, 1)
			go func() { code <- Dispatch(env, append([]string{"kalda"}, append(args, addr)...)) }()
			<-refused.written
			startNodeAt(t, addr)
			if c := <-code; c != 0 {
				t.Errorf("exit code %d: %s", c, &out)
			}
		})
	}
}

func TestMain(m *testing.M) {
	// The recorded outputs are in UTC. A test cannot set this, because every timer that fires reads it.
	time.Local = time.UTC
	if os.Getenv(asTool) != "" {
		servers := cli.Servers{RunKafka: serve.Kafka, RunZooKeeper: serve.ZooKeeper}
		os.Exit(Main(append([]string{"kalda"}, os.Args[1:]...), servers))
	}
	// The first Notify starts a goroutine for the whole process, which must not belong to a synctest bubble.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt)
	signal.Stop(signals)
	os.Exit(m.Run())
}

// kaldaCommand returns a command that runs this test binary as kalda, in a process of its own.
func kaldaCommand(t *testing.T, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env = append(os.Environ(), asTool+"=1", "SERVER_JVMFLAGS=", "JVMFLAGS=")
	return cmd
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
