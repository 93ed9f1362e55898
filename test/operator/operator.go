//go:build processes

package operator

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/test/hosts"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// Operator works in the test's folder, and can run only the manual's commands.
type Operator struct {
	*suite.Env
	Limit time.Duration // of a command or a wait
	Pause time.Duration // between the checks of a wait
}

// New is the first step of a test that hosts.Rerun has started.
func New(e *suite.Env) *Operator {
	suite.Must(e.T, hosts.CreateNetwork(e))
	suite.Must(e.T, hosts.Script(e.Work, "mkdir bin; ln -s '%s' bin/kalda", e.Kalda))
	path := filepath.Join(e.Work, "bin") + ":" + os.Getenv("PATH")
	os.Clearenv() // No proxy, profile or credential may reach a command. This process runs only this test.
	e.T.Setenv("PATH", path)
	e.T.Setenv("HOME", e.Work)
	return &Operator{Env: e, Limit: launch.WaitLimit, Pause: 500 * time.Millisecond}
}

// Logf writes a line with the time to the test's log.
func (o *Operator) Logf(format string, args ...any) {
	fmt.Fprintln(o.Out, timestamp(), fmt.Sprintf(format, args...))
}

// Shell logs a command, and returns the arguments that run it.
func (o *Operator) Shell(machine string, c Command) []string {
	text, err := c.Text()
	suite.Must(o.T, err)
	variables := strings.ReplaceAll(strings.Join(c.variables, " "), o.Work+"/", "")
	o.Logf("%s$ %s  # %s", machine, text, variables)
	return slices.Concat([]string{"env"}, c.variables, []string{"bash", "-c", "exec " + text})
}

// Try runs a command, and returns its output.
func (o *Operator) Try(c Command) (string, error) {
	ctx, cancel := context.WithTimeout(o.Ctx, o.Limit)
	defer cancel()
	return (&launch.Env{Ctx: ctx}).Output(o.Work, nil, o.Shell("", c)...)
}

// Do ends the test unless the command succeeds at the first attempt.
func (o *Operator) Do(c Command) string {
	output, err := o.Try(c)
	suite.Must(o.T, err)
	return output
}

// Serve starts a command that keeps running.
func (o *Operator) Serve(name string, c Command) *launch.Process {
	p := o.NewProcess(name)
	p.Wrapper = []string{"env", "-C", o.Work}
	suite.Must(o.T, p.Spawn(nil, o.Shell("", c)...))
	return p
}

// Await ends the test unless a check passes before the limit, and before any process crashes.
func (o *Operator) Await(check func() error) {
	o.T.Helper()
	suite.Must(o.T, o.Poll(o.Limit, check))
}

// Poll repeats a check until it passes, the limit is over or a process crashes. It logs what it waits for.
func (o *Operator) Poll(limit time.Duration, check func() error) error {
	reported := time.Now()
	return launch.Poll(o.Ctx, limit, o.Pause, func() error {
		err := check()
		if err != nil && time.Since(reported) > 20*time.Second {
			o.Logf("waiting: %v", err)
			reported = time.Now()
		}
		return err
	}, o.Processes()...)
}
