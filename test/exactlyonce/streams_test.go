//go:build processes

package exactlyonce

import (
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/suite"
)

const (
	linesPerRound      = 4000
	wordCountInstances = 2
)

// TestStreams has two instances of Kafka Streams count words, with exactly_once_v2 and a store with a changelog. The
// node and the instances are killed, so that they must restore the store. Every count must be written once, in order.
func TestStreams(t *testing.T) {
	e, rounds := suite.New(t), suite.Rounds(3, 1)
	libs, errJars := e.Jars("streams")
	n, err := e.SingleKafka("node", *suite.Node, "")
	suite.Must(t, errJars, err, n.Start())
	p := newPipeline(e, n)
	suite.Must(t, p.createTopics("lines", "4", "counts", "4"))
	p.startWordCount(libs)
	for round := range rounds {
		if !p.Check(fmt.Sprintf("round %d", round+1), func() error { return p.countingRound(round) }) {
			break
		}
	}
	last := strconv.Itoa(rounds * linesPerRound)
	p.Check("the last counts are written", func() error {
		return p.until(func() error { _, err := p.runClient("counts", "counts", last); return err })
	})
	p.stopClients()
	p.Check("every count was written once", func() error { return p.runClientAndLog("counts", "counts", last) })
	p.Check("the node stops", func() error { return n.Stop(syscall.SIGTERM) })
}

// startWordCount starts the instances with further settings (key=value).
func (p *pipeline) startWordCount(libs string, settings ...string) {
	for i := range wordCountInstances {
		name := fmt.Sprint("wordcount-", i)
		args := []string{p.ApacheScript(), "run", p.Path("clients/java/WordCount.java"), p.n.Address(), filepath.Join(p.Work, name, "stores")}
		p.clients = append(p.clients, cluster.StartClient(p.Env, name, []string{"LIBS=" + libs}, append(args, settings...)...))
	}
}

// countDuring writes a round's lines during a fault, and waits until all lines so far are counted.
func (p *pipeline) countDuring(round int, fault func() error) error {
	first, end := strconv.Itoa(round*linesPerRound), strconv.Itoa((round+1)*linesPerRound)
	written := make(chan error, 1)
	go func() {
		_, err := p.runClient("lines", "lines", first, end)
		written <- err
	}()
	p.randomPause(4 * time.Second)
	if err := fault(); err != nil {
		return err
	}
	return errors.Join(<-written, p.until(func() error {
		_, err := p.runClient("counts", "counts", end)
		return err
	}))
}

// countingRound writes lines while the node and one instance are killed.
func (p *pipeline) countingRound(round int) error {
	return p.countDuring(round, func() error {
		p.clients[round%len(p.clients)].Kill()
		p.randomPause(2 * time.Second)
		if err := p.n.Stop(syscall.SIGKILL); err != nil {
			return err
		}
		p.randomPause(time.Second)
		return p.n.Start()
	})
}
