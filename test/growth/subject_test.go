//go:build processes

package growth

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// subject is the processes of one dimension at one size. Its methods end the test if they fail.
type subject struct {
	*suite.Env
	size  int
	nodes []*node // by id, from 1. The first is the only controller, and also a broker.

	measured    *launch.Process // the process whose costs count
	httpAddress string          // of that process

	toolMilliseconds, toolKilobytes float64 // what the tools have used so far
	names                           int     // how many newName has returned
}

func newSubject(t *testing.T, size int) *subject { return &subject{Env: suite.New(t), size: size} }

func (s *subject) must(errs ...error) {
	s.T.Helper()
	if err := errors.Join(errs...); err != nil {
		suite.Must(s.T, fmt.Errorf("at size %d: %w", s.size, err))
	}
}

// await calls try until it succeeds. It pauses long, because a question adds to the cost that is measured.
func (s *subject) await(try func() error) {
	s.T.Helper()
	s.must(launch.Poll(s.Ctx, launch.WaitLimit, 50*time.Millisecond, try, s.Processes()...))
}

// newName returns another name at each call. All have the same length at both sizes.
func (s *subject) newName(prefix string) string {
	s.names++
	return numbered(prefix, s.names)
}

func numbered(prefix string, n int) string { return fmt.Sprintf("%s-%06d", prefix, n) }

func numberedNames(prefix string, count int) (names []string) {
	for n := range count {
		names = append(names, numbered(prefix, n))
	}
	return names
}

// withoutHeapSamples leaves only the totals in a server's heap profile, so that reading it costs little.
var withoutHeapSamples = []string{"env", "GODEBUG=memprofilerate=0"}

// nodeSettings keep every session alive on a busy machine, and put all groups on one partition.
const nodeSettings = `kalda.http.pprof.enable=true
broker.session.timeout.ms=600000
group.consumer.session.timeout.ms=1200000
group.consumer.max.session.timeout.ms=1200000
offsets.topic.num.partitions=1
`

// newNode formats a node, and does not start it.
func (s *subject) newNode(name string, id int, controller *node, settings string) *node {
	k := s.NewKafka(name, launch.Kalda, id)
	k.Wrapper = withoutHeapSamples
	settings = nodeSettings + "kalda.http.listener=" + k.HTTPAddress() + "\n" + settings
	if controller == nil {
		s.must(k.ConfigureSingle(settings))
	} else {
		role := "process.roles=broker\nlisteners=PLAINTEXT://" + k.Address() + "\n"
		s.must(k.ConfigureKRaft(launch.StaticQuorum(controller.Kafka)+launch.OneReplica+role+settings), k.Format())
	}
	return &node{Kafka: k, conn: s.connect(k.Address(), nil)}
}

// addNode starts a further node of the subject's cluster, which becomes the measured process.
func (s *subject) addNode(settings string) *node {
	var controller *node
	if len(s.nodes) > 0 {
		controller = s.nodes[0]
	}
	id := len(s.nodes) + 1
	n := s.newNode(fmt.Sprint("node", id), id, controller, settings)
	s.nodes = append(s.nodes, n)
	n.start()
	return n
}

// node is a Kafka node, with a connection to it.
type node struct {
	*launch.Kafka
	*conn
}

// measure makes the node the measured process.
func (n *node) measure() { n.s.measured, n.s.httpAddress = n.Process, n.HTTPAddress() }

// start makes the node the measured process, and waits until it is ready.
func (n *node) start() {
	n.measure()
	n.s.must(n.Launch())
	n.s.awaitQuiet()
	n.s.await(func() error {
		_, err := n.s.tryGet("/health/ready")
		return err
	})
}

func (n *node) stop() { n.s.must(n.Stop(syscall.SIGTERM)) }

func (n *node) restart() {
	n.stop()
	n.start()
}

// httpClient keeps no connection, which a restart would break, and leaves out the cost of compression.
var httpClient = &http.Client{
	Timeout:   launch.WaitLimit,
	Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true},
}

func (s *subject) tryGet(path string) (string, error) {
	resp, err := httpClient.Get("http://" + s.httpAddress + path)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("GET %s: %s: %.500s", path, resp.Status, body)
	}
	return string(body), err
}

// get returns a page of the measured process.
func (s *subject) get(path string) string {
	s.T.Helper()
	body, err := s.tryGet(path)
	s.must(err)
	return body
}

// page returns the work of loading a page of the measured process.
func (s *subject) page(path string) func() { return func() { s.get(path) } }

// expireFindings waits until a node no longer answers a scrape or a page with its last findings.
func expireFindings() { time.Sleep(2100 * time.Millisecond) }

// runTool runs one of Kalda's tools, and adds its costs to the subject's.
func (s *subject) runTool(args ...string) (output string, err error) {
	s.T.Helper()
	// A process's counters of I/O pass to its parent when it exits.
	const script = `"$@"; code=$?; cat /proc/$$/io >tool-io; exit $code`
	var out strings.Builder
	cmd := launch.Command(s.Ctx, s.Work, nil, &out, append([]string{"sh", "-c", script, "sh", s.Kalda}, args...)...)
	if err = cmd.Run(); err != nil {
		err = fmt.Errorf("kalda %s: %w\n%.2000s", strings.Join(args, " "), err, out.String())
	}
	if cmd.ProcessState == nil {
		s.must(err)
	}
	read, errRead := launch.ProcNumber(filepath.Join(s.Work, "tool-io"), "rchar:", 0)
	written, errWritten := launch.ProcNumber(filepath.Join(s.Work, "tool-io"), "wchar:", 0)
	s.must(errRead, errWritten)
	s.toolKilobytes += float64(read+written) / kB
	s.toolMilliseconds += 1000 * (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
	return out.String(), err
}

// tool returns the work of running a tool on the subject's cluster. Its output must contain a text, which
// shows that it has done all of its work.
func (s *subject) tool(want string, args ...string) func() {
	return func() {
		output, err := s.runTool(append(args, "--bootstrap-server", s.nodes[0].Address())...)
		s.must(err)
		if !strings.Contains(output, want) {
			s.must(fmt.Errorf("kalda %s printed no %q:\n%.2000s", args[0], want, output))
		}
	}
}

// doctor runs the doctor, which may warn of the small clusters of this suite.
func (s *subject) doctor() {
	const exitWarnings = 1
	_, err := s.runTool("doctor", "--bootstrap-server", s.nodes[0].Address())
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != exitWarnings {
		s.must(err)
	}
}
