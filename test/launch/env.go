// Package launch runs Kalda's and Apache's servers as real processes, for tests and benchmarks. It works on
// Unix systems.
//
// An [Env] owns a temporary folder, reserved ports and every process that was started through it. A [Kafka] or a
// [ZooKeeper] is one server with its own subfolder, which holds its configuration, its data and its log:
//
//	env, err := launch.New(ctx, "")
//	defer env.Close()
//	node := env.NewKafka("node1", launch.Apache, 1)
//	err = node.ConfigureSingle("num.partitions=3\n")
//	err = node.Start()
//	err = node.Stop(syscall.SIGTERM)
//	node.Kind = launch.Kalda // The next start runs Kalda on the same folder.
//
// Any number of Envs may be in use at once, in one process or in several.
package launch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kalda/kalda/internal/transport"
)

// The kinds of server.
const (
	Kalda    = "kalda"
	Apache   = "apache"
	Previous = "previous" // Kalda's PreviousRelease
)

// Env is what the processes of one test or benchmark share.
type Env struct {
	Ctx   context.Context // ends commands and waits, but not servers
	Root  string          // the repository
	Work  string          // the temporary folder
	Kalda string          // the binary under test
	Keep  bool            // Close does not remove Work

	mu        sync.Mutex
	processes []*Process
	ports     []*transport.Reservation
}

// New creates an Env for a Kalda binary. If kalda is empty, it builds bin/kalda from the repository.
func New(ctx context.Context, kalda string) (_ *Env, err error) {
	e := &Env{Ctx: ctx}
	if e.Root, err = Root(); err != nil {
		return nil, err
	}
	if kalda == "" {
		kalda = filepath.Join(e.Root, "bin", "kalda")
		err = e.Build(kalda)
	}
	if err == nil {
		e.Kalda, err = filepath.Abs(kalda)
	}
	if err == nil {
		e.Work, err = os.MkdirTemp("", "kalda-test-")
	}
	return e, err
}

// Root returns the repository that holds the current folder.
func Root() (string, error) {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		text, _ := os.ReadFile(filepath.Join(dir, "go.mod"))
		if strings.HasPrefix(string(text), "module github.com/kalda/kalda\n") {
			return dir, nil
		}
	}
	return "", errors.Join(errors.New("the current folder is not in Kalda's repository"), err)
}

// Build compiles Kalda as make build does, with further flags of go build.
func (e *Env) Build(binary string, flags ...string) error {
	args := append([]string{"go", "build", "-trimpath", "-ldflags=-s -w", "-o", binary}, flags...)
	return e.Run(e.Root, []string{"CGO_ENABLED=0"}, append(args, "./cmd/kalda")...)
}

// Close kills the processes that still run, releases the ports and removes the temporary folder. It also
// reports each process that exited when it should not have.
func (e *Env) Close() (err error) {
	for _, p := range e.Processes() {
		if p.Running() {
			err = errors.Join(err, p.Kill())
		}
		err = errors.Join(err, p.Crashed())
	}
	for _, port := range e.ports {
		_ = port.Close()
	}
	if !e.Keep {
		err = errors.Join(err, os.RemoveAll(e.Work))
	}
	return err
}

// Processes returns all processes in the order of their creation.
func (e *Env) Processes() []*Process {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.processes
}

// Port reserves a loopback port until Close. The system gives it to nobody else, even while its server is
// down. Port panics if the loopback interface does not work.
func (e *Env) Port() int {
	reserved, err := transport.ReservePort(context.WithoutCancel(e.Ctx))
	if err != nil {
		panic(fmt.Errorf("reserving a loopback port: %w", err))
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ports = append(e.ports, reserved)
	return reserved.Port
}

// Path returns the absolute path of a file below the repository's folder test.
func (e *Env) Path(relative string) string { return filepath.Join(e.Root, "test", relative) }

// Command prepares a command with further environment variables. It runs in a process group of its own, which
// gets SIGTERM when ctx ends.
func Command(ctx context.Context, dir string, env []string, out io.Writer, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = childAttributes()
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

// Output runs a command and returns what it wrote to standard output and error. An error includes that text.
func (e *Env) Output(dir string, env []string, args ...string) (string, error) {
	var out strings.Builder
	err := Command(e.Ctx, dir, env, &out, args...).Run()
	if err != nil {
		err = fmt.Errorf("%.500s: %w\n%s", strings.Join(args, " "), err, out.String())
	}
	return out.String(), err
}

// Run runs a command whose output matters only if it fails.
func (e *Env) Run(dir string, env []string, args ...string) error {
	_, err := e.Output(dir, env, args...)
	return err
}

// Each applies an action to all items at the same time.
func Each[T any](items []T, action func(T) error) error {
	errs := make([]error, len(items))
	var running sync.WaitGroup
	for i, item := range items {
		running.Go(func() { errs[i] = action(item) })
	}
	running.Wait()
	return errors.Join(errs...)
}

// WaitLimit is the usual limit of a wait. It allows for JVMs that start on an overloaded machine.
const WaitLimit = 4 * time.Minute

// Poll calls try until it succeeds, and returns its last error after limit. The pause between calls grows by
// 2% of the time waited. Poll gives up at once if ctx ends or a watched process crashes.
func Poll(ctx context.Context, limit, pause time.Duration, try func() error, watched ...*Process) error {
	for began := time.Now(); ; time.Sleep(pause + time.Since(began)/50) {
		for _, p := range watched {
			if err := p.Crashed(); err != nil {
				return err
			}
		}
		if err := try(); err == nil || ctx.Err() != nil || time.Since(began) > limit {
			return errors.Join(err, ctx.Err())
		}
	}
}
