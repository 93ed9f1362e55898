//go:build linux

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/kalda/kalda/test/launch"
)

// groupPartitions is the size of the topic that the consumer group reads.
const groupPartitions = 12

// javaClients is a JVM that runs Clients.java. It serves all sides and rounds of a row, because the clients
// need a warm-up as much as Apache's servers do.
type javaClients struct {
	process  *exec.Cmd
	commands io.WriteCloser
	replies  *bufio.Reader
}

func startJavaClients(ctx context.Context, env *launch.Env) (*javaClients, error) {
	libs, err := env.Jars(launch.LatestKafka)
	if err != nil {
		return nil, err
	}
	cmd := launch.Command(ctx, env.Work, []string{"LIBS=" + libs, "HEAP=" + launch.FullJVM}, os.Stderr,
		env.ApacheScript(), "run", filepath.Join(env.Root, "bench", "cluster", "Clients.java"))
	cmd.Stdout = nil
	commands, errIn := cmd.StdinPipe()
	replies, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut); err != nil {
		return nil, err
	}
	return &javaClients{cmd, commands, bufio.NewReader(replies)}, cmd.Start()
}

// close ends the JVM, which exits at the end of its input.
func (j *javaClients) close() {
	_ = j.commands.Close()
	_ = j.process.Wait() // A failure has already ended a measurement.
}

// ask sends a command, and returns the number of records that the clients have completed.
func (j *javaClients) ask(words ...any) (records int64, err error) {
	if _, err = fmt.Fprintln(j.commands, words...); err == nil {
		_, err = fmt.Fscanln(j.replies, &records)
	}
	if err != nil {
		return 0, fmt.Errorf("the Java clients did not answer %q: %w", words[0], err)
	}
	return records, nil
}

func measureJavaProducer(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	return c.withTopic(ctx, loadPartitions, func(l *load) ([]figure, error) {
		return c.javaThroughput(l, d, "produce")
	})
}

func measureJavaGroup(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	return c.withTopic(ctx, groupPartitions, func(l *load) ([]figure, error) {
		if _, err := c.newBacklog(l, consumeBatches); err != nil {
			return nil, err
		}
		return c.javaThroughput(l, d, "consume")
	})
}

func (c *cluster) javaThroughput(l *load, d time.Duration, command string) ([]figure, error) {
	if _, err := c.java.ask(command, c.nodes[0].addr, l.name); err != nil {
		return nil, err
	}
	figures, err := c.throughput(l, d, func() int64 {
		records, err := c.java.ask("count")
		if err != nil {
			l.cancel(err)
		}
		return records
	}, 1)
	_, errStop := c.java.ask("stop")
	return figures, errors.Join(err, errStop)
}

// javaSteadyClients are the clients of a fixedRate in the JVM.
type javaSteadyClients struct {
	*javaClients
	load *load
}

func (f fixedRate) startJavaClients(c *cluster, l *load) (steadyClients, error) {
	_, err := c.java.ask("steady", c.nodes[0].addr, l.name, f.producers, steadyConsumers, f.rate)
	return javaSteadyClients{c.java, l}, err
}

func (j javaSteadyClients) received() int64 {
	records, err := j.ask("count")
	if err != nil {
		j.load.cancel(err)
	}
	return records
}

func (j javaSteadyClients) openWindow(d time.Duration) error {
	_, err := j.ask("open", d.Nanoseconds())
	return err
}

func (j javaSteadyClients) closeWindow() (times steadyTimes, err error) {
	records, err := j.ask("close", deliveryLimit.Nanoseconds())
	for i := int64(0); i < records && err == nil; i++ {
		var offered, consumed int64
		_, err = fmt.Fscanln(j.replies, &offered, &consumed)
		times.offered = append(times.offered, time.Duration(offered))
		times.consumed = append(times.consumed, time.Duration(consumed))
	}
	return times, err
}

func (j javaSteadyClients) stop() error {
	_, err := j.ask("stop")
	return err
}
