//go:build processes

package exactlyonce

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

const (
	perfRecords = 4000
	perfRate    = 1000 // a second
)

// pipeline is a node with clients that process records in transactions.
type pipeline struct {
	*suite.Env
	n       *launch.Kafka
	libs    string
	tool    string // clients/go/exactly
	clients []*cluster.Client
	runs    []string // how the producer's runs ended: "whole" or "killed"
	random  *rand.Rand
}

func newPipeline(e *suite.Env, n *launch.Kafka) *pipeline {
	tool, err := e.BuildGoClient("exactlyonce")
	suite.Must(e.T, err)
	fmt.Fprintln(e.Out, "-seed", suite.Seed())
	return &pipeline{Env: e, n: n, tool: tool, random: rand.New(rand.NewPCG(uint64(suite.Seed()), 0))}
}

// TestPipeline has Apache's kafka-producer-perf-test write transactions to a topic. Two clients on librdkafka copy
// it to a second topic, and two on franz-go copy that to a third. The node and all clients are killed repeatedly.
// In the end, every record of a topic must be in the next one exactly once.
func TestPipeline(t *testing.T) {
	e := suite.New(t)
	libs, errJars := e.Jars(launch.LatestKafka)
	python, errPython := e.Python()
	n, err := e.SingleKafka("node", *suite.Node, "")
	suite.Must(t, errJars, errPython, err, n.Start())
	p := newPipeline(e, n)
	p.libs = libs
	suite.Must(t, p.createTopics("source", "1", "middle", "3", "target", "3"))
	env, script := []string{"BOOTSTRAP=" + n.Address()}, e.Path("clients/python/transactional_copy.py")
	for i := range 2 {
		rd, franz := fmt.Sprint("librdkafka-", i), fmt.Sprint("franz-", i)
		p.clients = append(p.clients,
			cluster.StartClient(e, rd, env, python, "-B", "-W", "ignore", script, "source", "middle", rd),
			cluster.StartClient(e, franz, env, p.tool, "copy", "middle", "target", franz))
	}
	for round := range suite.Rounds(3, 1) {
		if !p.Check(fmt.Sprintf("round %d", round+1), p.round) {
			break
		}
	}
	p.Check("all records are copied", p.awaitAllCopied)
	p.stopClients()
	p.Check("the producer's runs are complete, or complete up to the kill", func() error {
		return p.runClientAndLog(append([]string{"runs", "source", strconv.Itoa(perfRecords)}, p.runs...)...)
	})
	p.Check("librdkafka copied every record once", func() error { return p.runClientAndLog("check", "source", "middle") })
	p.Check("franz-go copied every record once", func() error { return p.runClientAndLog("check", "middle", "target") })
	p.Check("a hanging transaction is found and aborted", p.abortHangingTransaction)
	p.Check("the node stops", func() error { return p.n.Stop(syscall.SIGTERM) })
}

// runTool runs one of Kalda's tools against the node.
func (p *pipeline) runTool(tool string, args ...string) (string, error) {
	return p.Output(p.Work, nil, append([]string{p.Kalda, tool, "--bootstrap-server", p.n.Address()}, args...)...)
}

// createTopics takes pairs of a name and a number of partitions.
func (p *pipeline) createTopics(list ...string) error {
	for i := 0; i < len(list); i += 2 {
		if _, err := p.runTool("kafka-topics", "--create", "--topic", list[i], "--partitions", list[i+1]); err != nil {
			return err
		}
	}
	return nil
}

func (p *pipeline) stopClients() {
	for _, client := range p.clients {
		client.Stop()
		fmt.Fprintln(p.Out, client)
	}
}

func (p *pipeline) until(try func() error) error {
	return launch.Poll(p.Ctx, 3*time.Minute, time.Second, try)
}

// runClient runs a command of clients/go/exactlyonce.
func (p *pipeline) runClient(args ...string) (string, error) {
	out, err := p.Output(p.Work, []string{"BOOTSTRAP=" + p.n.Address()}, append([]string{p.tool}, args...)...)
	return strings.TrimSpace(out), err
}

func (p *pipeline) runClientAndLog(args ...string) error {
	text, err := p.runClient(args...)
	fmt.Fprintln(p.Out, text)
	return err
}

func (p *pipeline) randomPause(most time.Duration) {
	time.Sleep(time.Duration(p.random.Int64N(int64(most))))
}

// round is one run of the producer, during which the node and one client of each kind are killed. Every third
// run of the producer is killed too.
func (p *pipeline) round() error {
	perf := p.NewProcess(fmt.Sprint("producer-", len(p.runs)))
	err := perf.Spawn([]string{"LIBS=" + p.libs}, p.ApacheScript(), "kafka-producer-perf-test",
		"--bootstrap-server", p.n.Address(), "--topic", "source", "--num-records", strconv.Itoa(perfRecords),
		"--payload-monotonic", "--throughput", strconv.Itoa(perfRate), "--transactional-id", "perf",
		"--transaction-duration-ms", "100")
	if err != nil {
		return err
	}
	time.Sleep(time.Second) // for the JVM to start
	p.randomPause(4 * time.Second)
	if err := p.n.Stop(syscall.SIGKILL); err != nil {
		return err
	}
	p.clients[p.random.IntN(2)*2].Kill()
	p.randomPause(500 * time.Millisecond)
	if err := p.n.Start(); err != nil {
		return err
	}
	p.randomPause(time.Second)
	p.clients[p.random.IntN(2)*2+1].Kill()
	if len(p.runs)%3 == 2 {
		p.randomPause(time.Second)
		_ = perf.Signal(syscall.SIGKILL) // It may have finished.
	}
	if err := perf.Wait(launch.WaitLimit); err != nil {
		return err
	}
	switch err := perf.ExitError(); {
	case err == nil:
		p.runs = append(p.runs, "whole")
	case len(p.runs)%3 == 2:
		p.runs = append(p.runs, "killed")
	default:
		return fmt.Errorf("kafka-producer-perf-test: %w", err)
	}
	return nil
}

// awaitAllCopied waits until both copies have caught up.
func (p *pipeline) awaitAllCopied() error {
	return p.until(func() error {
		if _, err := p.runClient("check", "source", "middle"); err != nil {
			return err
		}
		_, err := p.runClient("check", "middle", "target")
		return err
	})
}

// abortHangingTransaction opens a transaction that no coordinator knows, and finds and aborts it with kafka-
// transactions.
func (p *pipeline) abortHangingTransaction() error {
	if err := p.createTopics("hung", "1"); err != nil {
		return err
	}
	at, err := p.runClient("hang", "hung")
	if err != nil {
		return err
	}
	find := func() (string, error) { return p.runTool("kafka-transactions", "find-hanging", "--broker-id", "1") }
	text, err := find()
	if err != nil {
		return err
	}
	lines := strings.Split(strings.TrimSpace(text), "\n")
	if len(lines) != 2 || strings.Fields(lines[1])[0] != "hung" || strings.Fields(lines[1])[5] != at {
		return fmt.Errorf("the transaction began at offset %s, but the tool found\n%s", at, text)
	}
	if _, err := p.runTool("kafka-transactions", "abort", "--topic", "hung", "--partition", "0", "--start-offset", at); err != nil {
		return err
	}
	if text, err = find(); err != nil || strings.Count(text, "\n") != 1 {
		return fmt.Errorf("after the abort, %w:\n%s", err, text)
	}
	return nil
}
