//go:build processes

package manual

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// blockLimit allows for a block that compiles Kalda on an overloaded machine.
const blockLimit = 20 * time.Minute

// network is the namespaces of one page. When its first process ends, the kernel ends all others.
type network struct {
	*suite.Env
	manual    edition
	first     *shell
	variables []string // the whole environment of a machine, so that no proxy or credential reaches a block
	machines  map[string]*shell
}

func newNetwork(e *suite.Env, manual edition) *network {
	n := &network{Env: e, manual: manual, machines: map[string]*shell{}}
	bin := filepath.Join(e.Work, "bin")
	suite.Must(e.T, e.Run(e.Work, nil, "install", "-D", e.Kalda, filepath.Join(bin, "kalda")))
	n.variables = []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "WORK=" + e.Work, "REPO=" + e.Root, "GOPROXY=off"}
	tree, err := filepath.Abs(string(manual))
	suite.Must(e.T, err)
	n.variables = append(n.variables, "MANUAL="+tree)
	names := []string{"GOROOT", "GOCACHE", "GOMODCACHE", "GOFLAGS", "CGO_ENABLED"}
	values, err := e.Output(e.Root, nil, append([]string{"go", "env"}, names...)...)
	suite.Must(e.T, err)
	for i, value := range strings.Split(values, "\n")[:len(names)] {
		n.variables = append(n.variables, names[i]+"="+value)
	}
	n.first = n.startShell("network", "set_up_network",
		"unshare", "--net", "--pid", "--uts", "--mount-proc", "--kill-child")
	return n
}

// machine returns the shell of a machine, and starts it on first use.
func (n *network) machine(name string) *shell {
	if n.machines[name] == nil {
		pid := fmt.Sprint(n.first.Pid())
		n.machines[name] = n.startShell(name, "set_up_machine "+name,
			"nsenter", "--target", pid, "--net", "--mount", "--pid=/proc/"+pid+"/ns/pid_for_children",
			"unshare", "--mount", "--uts")
	}
	return n.machines[name]
}

// shell is one bash that runs all steps of a machine, so that variables and jobs last as in a terminal.
type shell struct {
	*launch.Process
	input *os.File
	steps int
}

func (n *network) startShell(name, setUp string, wrapper ...string) *shell {
	reader, writer, err := os.Pipe()
	suite.Must(n.T, err)
	defer reader.Close()
	s := &shell{Process: n.NewProcess(name), input: writer}
	s.Stdin = reader
	command := slices.Concat(wrapper, []string{"env", "-i", "HOME=" + s.Dir}, n.variables, []string{"bash"})
	suite.Must(n.T, s.Spawn(nil, command...))
	n.T.Cleanup(func() { _ = errors.Join(s.Kill(), writer.Close()) })
	// With -e, a shell that could not be isolated exits before it gets a block.
	fmt.Fprintf(writer, "set -e; . \"$REPO/test/manual/testdata/reader.sh\"; %s; set +e\n", setUp)
	_, err = s.run("paste_block", "true")
	suite.Must(n.T, err)
	return s
}

// run passes a text to a function of reader.sh, and returns the output when that has finished.
func (s *shell) run(function, text string) (string, error) {
	s.steps++
	file := filepath.Join(s.Dir, fmt.Sprint("step", s.steps))
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		return "", err
	}
	fmt.Fprintf(s.input, "%s '%s' </dev/null >'%[2]s.out' 2>&1\n: >'%[2]s.done'\n", function, file)
	finished := func() error {
		_, err := os.Stat(file + ".done")
		return err
	}
	err := launch.Poll(s.Env.Ctx, blockLimit, 10*time.Millisecond, finished, s.Process)
	output, errRead := os.ReadFile(file + ".out")
	return string(output), errors.Join(err, errRead)
}
