package main

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

// Kafka Streams counts words, exactly once, in two processes that share the work and keep their counts in a
// store with a changelog. The node and the processes are killed: a process that comes back doesn't trust what
// it had on disk, and reads the changelog. Every count comes out once, in order.

const (
	linesARound        = 4000
	wordCountInstances = 2
)

func (e *env) streams(out io.Writer) error {
	p := &pipeline{checks: &checks{out: out}, e: e, noise: rand.New(rand.NewPCG(uint64(e.seed), 0))}
	fmt.Fprintf(out, "%d rounds, -seed %d\n", e.rounds, e.seed)
	libs, err1 := e.jars("streams")
	tool, err2 := e.goTool("exactly")
	n, err3 := e.newNode(e.node, filepath.Join(e.work, "streams"))
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	p.tool, p.n = tool, n
	if !p.check("the node starts", n.start) {
		return p.finish()
	}
	defer func() { _ = n.stop(syscall.SIGKILL) }()
	p.check("topics", func() error { return p.topics("lines", "4", "counts", "4") })
	if err := p.startWordCount(libs, "streams"); err != nil {
		return err
	}
	for round := range e.rounds {
		if !p.check(fmt.Sprintf("round %d", round+1), func() error { return p.countingRound(round) }) {
			break
		}
	}
	last := strconv.Itoa(e.rounds * linesARound)
	p.check("the last counts come", func() error {
		return p.until(func() error { _, err := p.exactly("counts", "counts", last); return err })
	})
	p.rest()
	p.check("every count came once", func() error { return p.show("counts", "counts", last) })
	p.check("the node ends", func() error { return n.stop(syscall.SIGTERM) })
	return p.finish()
}

// startWordCount starts two instances with further settings (key=value). Their logs and stores are in the
// given folder of the run.
func (p *pipeline) startWordCount(libs, folder string, settings ...string) error {
	for i := range wordCountInstances {
		name := filepath.Join(folder, fmt.Sprint("wordcount-", i))
		stores := filepath.Join(p.e.work, name)
		args := []string{p.e.here("java", "tool"), "run", "WordCount.java", p.n.address(), stores}
		h := &hand{e: p.e, name: name, env: []string{"LIBS=" + libs}, args: append(args, settings...)}
		if err := h.work(); err != nil {
			return err
		}
		p.crew = append(p.crew, h)
	}
	return nil
}

// countDuring writes a round's lines during a fault, and waits until all lines so far are counted.
func (p *pipeline) countDuring(round int, fault func() error) error {
	first, end := strconv.Itoa(round*linesARound), strconv.Itoa((round+1)*linesARound)
	written := make(chan error, 1)
	go func() {
		_, err := p.exactly("lines", "lines", first, end)
		written <- err
	}()
	p.pause(4 * time.Second)
	if err := fault(); err != nil {
		return err
	}
	return errors.Join(<-written, p.until(func() error {
		_, err := p.exactly("counts", "counts", end)
		return err
	}))
}

// countingRound writes lines while the node and one of the processes die.
func (p *pipeline) countingRound(round int) error {
	return p.countDuring(round, func() error {
		p.crew[round%len(p.crew)].kill()
		p.pause(2 * time.Second)
		if err := p.n.stop(syscall.SIGKILL); err != nil {
			return err
		}
		p.pause(time.Second)
		return p.n.start()
	})
}
