//go:build processes

package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kalda/kalda/test/hosts"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// operator works in the test's folder, and can run only the manual's commands.
type operator struct{ *suite.Env }

func newOperator(e *suite.Env) *operator {
	suite.Must(e.T, hosts.CreateNetwork(e))
	names := []byte("127.0.0.1 localhost\n")
	for _, machine := range machineNames {
		names = fmt.Appendln(names, addressOf(machine), machine)
	}
	suite.Must(e.T, os.WriteFile(filepath.Join(e.Work, "hosts"), names, 0o644))
	suite.Must(e.T, hosts.Script(e.Work, `mkdir bin backups; ln -s '%s' bin/kalda
		mount --bind hosts /etc/hosts
		mount --bind backups /var/backups`, e.Kalda))
	path := filepath.Join(e.Work, "bin") + ":" + os.Getenv("PATH")
	os.Clearenv() // No proxy, profile or credential may reach a command. This process runs only this test.
	e.T.Setenv("PATH", path)
	e.T.Setenv("HOME", e.Work)
	// Many processes share the cores. With one thread and fewer collections each, they need less CPU time.
	e.T.Setenv("GOMAXPROCS", "1")
	e.T.Setenv("GOGC", "400")
	return &operator{e}
}

func timestamp() string { return time.Now().Format("15:04:05.000") }

func (o *operator) logf(format string, args ...any) {
	fmt.Fprintln(o.Out, timestamp(), fmt.Sprintf(format, args...))
}

// shell logs a command, and returns the arguments that run it.
func (o *operator) shell(machine string, c command) []string {
	text, err := c.text()
	suite.Must(o.T, err)
	variables := strings.ReplaceAll(strings.Join(c.variables, " "), o.Work+"/", "")
	o.logf("%s$ %s  # %s", machine, text, variables)
	return slices.Concat([]string{"env"}, c.variables, []string{"bash", "-c", "exec " + text})
}

func (o *operator) try(c command) (string, error) {
	ctx, cancel := context.WithTimeout(o.Ctx, launch.WaitLimit)
	defer cancel()
	return (&launch.Env{Ctx: ctx}).Output(o.Work, nil, o.shell("", c)...)
}

// run ends the test unless the command succeeds at the first attempt.
func (o *operator) run(c command) string {
	output, err := o.try(c)
	suite.Must(o.T, err)
	return output
}

// serve starts a command that keeps running.
func (o *operator) serve(name string, c command) *launch.Process {
	p := o.NewProcess(name)
	p.Wrapper = []string{"env", "-C", o.Work}
	suite.Must(o.T, p.Spawn(nil, o.shell("", c)...))
	return p
}

// await ends the test unless a check passes before the limit, and before any process crashes.
func (o *operator) await(check func() error) {
	o.T.Helper()
	reported := time.Now()
	suite.Must(o.T, launch.Poll(o.Ctx, launch.WaitLimit, 500*time.Millisecond, func() error {
		err := check()
		if err != nil && time.Since(reported) > 20*time.Second {
			o.logf("waiting: %v", err)
			reported = time.Now()
		}
		return err
	}, o.Processes()...))
}

func sleep(ctx context.Context, pause time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(pause):
	}
}

// complaints collects the first errors of goroutines.
type complaints struct {
	mu     sync.Mutex
	errors []error
}

func (c *complaints) add(who string, err error) {
	const kept = 20
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil && len(c.errors) < kept {
		c.errors = append(c.errors, fmt.Errorf("%s %s: %w", timestamp(), who, err))
	}
}

// take returns the errors since the last call.
func (c *complaints) take() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := errors.Join(c.errors...)
	c.errors = nil
	return err
}
