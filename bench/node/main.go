// Command node measures one node of Kalda and one of Apache Kafka in turns. It prints one line for each measurement:
// round, server, case, value and unit. It needs Linux, Java and Maven.
//
//	go run ./bench/node [FLAGS] transactions   1 and 16 producers, with 1 and 100 records in a transaction
//	go run ./bench/node [FLAGS] rebalance      a group of 200 members and 400 partitions
//	go run ./bench/node [FLAGS] compaction     copies of one log directory, uncompressed and with lz4
//	go run ./bench/node [FLAGS] perf-tools     Apache's performance tools, the start time and the idle memory
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/launch"
)

var (
	rounds = flag.Int("rounds", 5, "measurements of each server")
	size   = flag.Int("size", 0, "transactions: seconds (5); rebalance: repetitions (5); compaction: MiB in a topic (256); perf-tools: MB in a case (100)")
	cases  = flag.String("cases", "1:100:none 1:1024:none all:100:none all:1024:none all:100:lz4 all:1024:lz4",
		"perf-tools: acks, record size and codec of each case")
	settings string
)

var kinds = []string{launch.Kalda, launch.Apache}

func main() {
	flag.Func("set", "`key=value` for every server.properties; may be repeated", func(line string) error {
		settings += line + "\n"
		return nil
	})
	flag.Parse()
	if err := run(flag.Arg(0)); err != nil {
		fmt.Fprintln(os.Stderr, "node:", err)
		os.Exit(1)
	}
}

func run(name string) error {
	benchmark := map[string]func(*launch.Env) error{
		"transactions": onCoordinators(func(l *load) error { return l.transactions(time.Duration(cmp.Or(*size, 5)) * time.Second) }),
		"rebalance":    onCoordinators(func(l *load) error { return l.rebalance(cmp.Or(*size, 5)) }),
		"compaction":   measureCompaction,
		"perf-tools":   measurePerfTools,
	}[name]
	if benchmark == nil || flag.NArg() != 1 {
		return errors.New("usage: node [FLAGS] transactions|rebalance|compaction|perf-tools")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	env, err := launch.New(ctx, "")
	if err != nil {
		return err
	}
	return errors.Join(benchmark(env), env.Close())
}

func report(round int, n *launch.Kafka, name string, value float64, unit string) {
	fmt.Printf("%d %s %s %.1f %s\n", round, n.Kind, name, value, unit)
}

// startNodes starts a node of each kind, and reports how long it takes to accept connections.
func startNodes(env *launch.Env) (nodes []*launch.Kafka, _ error) {
	for _, kind := range kinds {
		n := env.NewKafka(kind, kind, 1)
		n.JVM = launch.FullJVM
		err := n.ConfigureSingle(settings)
		began := time.Now()
		if err := errors.Join(err, n.Start()); err != nil {
			return nil, err
		}
		report(0, n, "start", time.Since(began).Seconds()*1e3, "ms")
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// onCoordinators returns a benchmark that runs a load on each node in each round.
func onCoordinators(measure func(*load) error) func(*launch.Env) error {
	return func(env *launch.Env) error {
		nodes, err := startNodes(env)
		for i := 0; err == nil && i < *rounds*len(nodes); i++ {
			ctx, cancel := context.WithTimeout(env.Ctx, 10*time.Minute)
			err = measure(&load{ctx: ctx, node: nodes[i%len(nodes)], round: 1 + i/len(nodes), name: fmt.Sprint("load-", i)})
			cancel()
		}
		return err
	}
}

// load is one measurement on one node.
type load struct {
	ctx     context.Context
	node    *launch.Kafka
	round   int
	name    string       // of the topic, the group and the transactional ids
	settled atomic.Int32 // members that have their partitions, in a rebalance
}

func (l *load) client(opts ...kgo.Opt) (*kgo.Client, error) {
	return l.node.NewClient(append(opts, kgo.DisableClientMetrics())...)
}

func (l *load) topic(partitions int32) error {
	cl, err := l.client()
	if err != nil {
		return err
	}
	defer cl.Close()
	_, err = kadm.NewClient(cl).CreateTopic(l.ctx, partitions, 1, nil, l.name)
	return err
}

func median(all []time.Duration) time.Duration {
	slices.Sort(all)
	return all[len(all)/2]
}
