package launch

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Process is a long-running program with its own folder and log. It can be started again after it has exited.
// Only one goroutine at a time may start or stop it.
type Process struct {
	Env       *Env
	Name      string
	Dir       string        // its working folder
	Wrapper   []string      // a command that runs the program, such as ip netns exec
	Stdin     *os.File      // nil for no input
	StopLimit time.Duration // how long Stop waits
	// ExitExpected says that an exit is no crash. Stop and Wait set it, and Spawn clears it.
	ExitExpected bool

	run *run // the latest; nil before the first
}

// run is one execution of a Process.
type run struct {
	*os.Process
	logStart int           // where its output begins in the log file
	exited   chan struct{} // closed when it has exited
	err      error         // how it exited, once exited is closed
}

// NewProcess describes a process whose folder is the subfolder name of Work. It starts nothing.
func (e *Env) NewProcess(name string) *Process {
	p := &Process{Env: e, Name: name, Dir: filepath.Join(e.Work, name), StopLimit: time.Minute}
	_ = os.MkdirAll(p.Dir, 0o755) // If this fails, so does the first write.
	e.mu.Lock()
	defer e.mu.Unlock()
	e.processes = append(e.processes, p)
	return p
}

// Spawn starts a command with further environment variables, and appends its output to the log. The process
// outlives Env.Ctx, so that servers can be stopped after their clients.
func (p *Process) Spawn(env []string, args ...string) error {
	log, err := os.OpenFile(p.LogFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	info, err := log.Stat()
	if err != nil {
		return err
	}
	cmd := Command(context.WithoutCancel(p.Env.Ctx), p.Dir, env, log, slices.Concat(p.Wrapper, args)...)
	if p.Stdin != nil {
		cmd.Stdin = p.Stdin
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	r := &run{Process: cmd.Process, logStart: int(info.Size()), exited: make(chan struct{})}
	p.run, p.ExitExpected = r, false
	go func() {
		r.err = cmd.Wait()
		_ = syscall.Kill(-r.Pid, syscall.SIGKILL) // the children that it left behind
		close(r.exited)
	}()
	return nil
}

// Pid returns the id of the latest run.
func (p *Process) Pid() int { return p.run.Pid }

// Running reports whether the process was started and has not exited.
func (p *Process) Running() bool {
	if p.run == nil {
		return false
	}
	select {
	case <-p.run.exited:
		return false
	default:
		return true
	}
}

// ExitError returns the error of a process that has exited: nil for exit code 0.
func (p *Process) ExitError() error { return p.run.err }

// Crashed returns an error if the process has exited and that was not expected.
func (p *Process) Crashed() error {
	if p.run == nil || p.Running() || p.ExitExpected {
		return nil
	}
	return errors.Join(fmt.Errorf("%s exited by itself:\n%s", p.Name, p.LogTail()), p.run.err)
}

// Signal sends a signal and does not wait.
func (p *Process) Signal(signal syscall.Signal) error {
	if !p.Running() {
		return fmt.Errorf("%s is not running:\n%s", p.Name, p.LogTail())
	}
	return p.run.Signal(signal)
}

// Stop sends a signal and waits for the exit. It is an error if the process was not running.
func (p *Process) Stop(signal syscall.Signal) error {
	p.ExitExpected = true
	if err := p.Signal(signal); err != nil {
		return err
	}
	return p.Wait(p.StopLimit)
}

// Kill is Stop with SIGKILL.
func (p *Process) Kill() error { return p.Stop(syscall.SIGKILL) }

// Wait waits for the exit, whatever its code. After limit, it kills the process and returns an error.
func (p *Process) Wait(limit time.Duration) error {
	p.ExitExpected = true
	select {
	case <-p.run.exited:
		return nil
	case <-time.After(limit):
		return errors.Join(fmt.Errorf("%s did not exit within %v:\n%s", p.Name, limit, p.LogTail()), p.run.Kill())
	}
}

// Await calls try until it succeeds, the process crashes, or WaitLimit has passed.
func (p *Process) Await(try func() error) error {
	return Poll(p.Env.Ctx, WaitLimit, 2*time.Millisecond, try, p)
}

// AwaitPort waits until the process accepts connections at an address.
func (p *Process) AwaitPort(address string) error {
	return p.Await(func() error {
		conn, err := net.DialTimeout("tcp", address, time.Second)
		if err != nil {
			return fmt.Errorf("%s accepts no connection: %w", p.Name, err)
		}
		return conn.Close()
	})
}

// LogFile returns the file with the output of all runs.
func (p *Process) LogFile() string { return filepath.Join(p.Dir, "output.log") }

// Log returns the output of the latest run.
func (p *Process) Log() string {
	text, _ := os.ReadFile(p.LogFile())
	if p.run == nil || len(text) < p.run.logStart {
		return ""
	}
	return string(text[p.run.logStart:])
}

// LogTail returns the last lines of the log file, indented, without the frames of Java's stack traces.
func (p *Process) LogTail() string {
	const maxLines, maxLineBytes = 20, 300
	text, _ := os.ReadFile(p.LogFile())
	var lines []string
	for line := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n") {
		if !strings.HasPrefix(line, "\tat ") {
			lines = append(lines, line[:min(len(line), maxLineBytes)])
		}
	}
	return "    " + strings.Join(lines[max(0, len(lines)-maxLines):], "\n    ")
}

// ProcNumber reads a number from a file in Linux's /proc: the field with that index after the label.
func ProcNumber(path, label string, index int) (n int64, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), label)
	fields := strings.Fields(rest)
	if index >= len(fields) {
		return 0, fmt.Errorf("%s has no field %d after %q", path, index, label)
	}
	_, err = fmt.Sscan(fields[index], &n)
	return n, err
}

// ResidentKiB returns the resident memory of the process, on Linux.
func (p *Process) ResidentKiB() (int64, error) {
	return ProcNumber(fmt.Sprintf("/proc/%d/status", p.Pid()), "VmRSS:", 0)
}

// PeakResidentKiB returns the highest resident memory so far, on Linux.
func (p *Process) PeakResidentKiB() (int64, error) {
	return ProcNumber(fmt.Sprintf("/proc/%d/status", p.Pid()), "VmHWM:", 0)
}

// CPU returns the user and system time so far in ticks of 10 ms, on Linux.
func (p *Process) CPU() (time.Duration, error) {
	stat := fmt.Sprintf("/proc/%d/stat", p.Pid())
	user, errUser := ProcNumber(stat, ") ", 11)
	system, err := ProcNumber(stat, ") ", 12)
	return time.Duration(user+system) * 10 * time.Millisecond, errors.Join(errUser, err)
}
