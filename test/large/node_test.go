//go:build processes

package large

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/operator"
	"github.com/kalda/kalda/test/suite"
)

// A node's address is hostPrefix and its id. The ports are those of kalda init.
const (
	hostPrefix  = "127.0.0."
	clientPort  = "9092"
	consolePort = "9404"
)

// node is a server that runs in its folder of kalda init.
type node struct {
	*launch.Process
	cluster    *cluster
	id         int
	host, rack string

	peakKiB    int64         // the highest resident memory that measure has seen in any of its processes
	cpu        time.Duration // of the latest process, when it was last measured
	earlierCPU time.Duration // of the processes before
}

func rackOf(id int) string { return fmt.Sprint("rack", (id-1)%racks+1) }

func (c *cluster) newNode(id int) *node {
	n := &node{Process: c.NewProcess(fmt.Sprint("node", id)), cluster: c, id: id, rack: rackOf(id)}
	n.host = fmt.Sprint(hostPrefix, id)
	n.Wrapper = []string{"env", "-C", c.Path(n.host)}
	return n
}

// running returns the members that are not stopped.
func (c *cluster) running() []*node {
	return slices.DeleteFunc(slices.Clone(c.members), func(n *node) bool { return !n.Running() })
}

func (n *node) address(port string) string { return net.JoinHostPort(n.host, port) }

func (n *node) format() {
	c := n.cluster
	suite.Must(c.T, c.Run(c.Path(n.host), nil, c.Shell(n.Name, operator.FormatNode)...))
}

func (n *node) launch() {
	n.earlierCPU += n.cpu
	n.cpu = 0
	suite.Must(n.cluster.T, n.Spawn(nil, n.cluster.Shell(n.Name, operator.StartNode)...))
}

func (n *node) awaitReady() {
	n.cluster.Await(func() error { return n.AwaitPort(n.address(consolePort)) }) // Its own limit is shorter.
	n.cluster.Do(operator.AwaitReadiness.Set("ID", n.id).Naming("//kafka", "//"+hostPrefix))
}

// measure reads the peak memory and the CPU time of the running process.
func (n *node) measure() error {
	peak, errPeak := n.PeakResidentKiB()
	cpu, errCPU := n.CPU()
	if err := errors.Join(errPeak, errCPU); err != nil {
		return fmt.Errorf("measuring %s: %w", n.Name, err)
	}
	n.peakKiB = max(n.peakKiB, peak)
	n.cpu = cpu
	return nil
}

// stop sends SIGTERM, and measures the process until it has exited, because VmHWM vanishes with it. The peak that
// wait4 reports is no substitute: it starts from that of the parent, which holds all clients.
func (n *node) stop() {
	t := n.cluster.T
	n.ExitExpected = true
	suite.Must(t, n.measure(), n.Signal(syscall.SIGTERM))
	for began := time.Now(); n.Running(); time.Sleep(10 * time.Millisecond) {
		_ = n.measure() // It fails once the process is exiting.
		suite.Must(t, n.cluster.Ctx.Err())
		if time.Since(began) > waitLimit {
			// SIGQUIT writes the goroutines to the log.
			suite.Must(t, fmt.Errorf("%s does not exit after SIGTERM", n.Name), n.Stop(syscall.SIGQUIT))
		}
	}
	if err := n.ExitError(); err != nil {
		t.Fatalf("FAIL %s after SIGTERM: %v\n%s", n.Name, err, n.LogTail())
	}
}

// kill pauses the process first, so that it does not grow after the last measurement.
func (n *node) kill() error {
	return errors.Join(n.Signal(syscall.SIGSTOP), n.measure(), n.Kill())
}
