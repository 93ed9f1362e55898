//go:build processes

package packages

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// machine is a throwaway copy of this machine, which boot.sh starts.
type machine struct {
	*suite.Env
	namespaces *launch.Process
}

// boot starts a machine on which a folder appears as /mnt. The machine ends with the test.
func boot(e *suite.Env, shared string) *machine {
	cgroup := newCgroup(e)
	m := &machine{e, e.NewProcess("machine")}
	suite.Must(e.T, m.namespaces.Spawn(nil, e.Path("packages/boot.sh"), cgroup, shared))
	e.T.Cleanup(func() {
		if e.T.Failed() {
			journal, _ := m.shell("journalctl --lines 40")
			e.T.Log(journal)
		}
		suite.Must(e.T, m.namespaces.Kill())
	})
	// An earlier nsenter could become process 1 of the namespace, and its exit would end the machine.
	suite.Must(e.T, m.namespaces.Await(func() error {
		if !strings.Contains(m.namespaces.Log(), "process 1 has started") {
			return errors.New("boot.sh has not entered its namespaces")
		}
		return nil
	}))
	m.await("systemctl is-active multi-user.target")
	return m
}

// newCgroup creates a child of this process's cgroup of version 2, and removes it when the test ends.
func newCgroup(e *suite.Env) string {
	mount, err := e.Output("", nil, "findmnt", "--types=cgroup2", "--first-only", "--noheadings", "-oTARGET")
	suite.Must(e.T, err)
	memberships, err := os.ReadFile("/proc/self/cgroup")
	suite.Must(e.T, err)
	_, own, _ := strings.Cut(string(memberships), "0::") // the last line
	cgroup := filepath.Join(strings.TrimSpace(mount), strings.TrimSpace(own), filepath.Base(e.Work))
	suite.Must(e.T, os.Mkdir(cgroup, 0o755))
	e.T.Cleanup(func() {
		// This fails until the last process has exited.
		remove := func() error { return exec.Command("find", cgroup, "-type", "d", "-delete").Run() }
		suite.Must(e.T, launch.Poll(context.Background(), time.Minute, 50*time.Millisecond, remove))
	})
	return cgroup
}

// shell runs a script as root, and stops it at the first command that fails.
func (m *machine) shell(script string) (string, error) {
	// Until boot.sh has changed the root, nsenter still leads to the real machine.
	const guard = "test -e /run/throwaway-machine\n"
	pid := fmt.Sprint(m.namespaces.Pid())
	return m.Output("", nil, "nsenter", "--target", pid, "--mount", "--net", "--uts", "--ipc", "--cgroup",
		"--pid=/proc/"+pid+"/ns/pid_for_children", "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root",
		"timeout", "10m", "bash", "-euo", "pipefail", "-c", guard+script)
}

// run returns the output of a script, and ends the test if the script fails.
func (m *machine) run(script string) string {
	m.T.Helper()
	output, err := m.shell(script)
	suite.Must(m.T, err)
	return strings.TrimSpace(output)
}

// expect ends the test unless the whole output of a script matches a regular expression.
func (m *machine) expect(script, pattern string) {
	m.T.Helper()
	output := m.run(script)
	if !regexp.MustCompile("(?s)^" + pattern + "$").MatchString(output) {
		m.T.Fatalf("%s\nprinted %q, which does not match %q", script, output, pattern)
	}
}

// await repeats a script until it succeeds.
func (m *machine) await(script string) {
	m.T.Helper()
	suite.Must(m.T, launch.Poll(m.Ctx, launch.WaitLimit, 200*time.Millisecond, func() error {
		_, err := m.shell(script)
		return err
	}, m.namespaces))
}
