// Command node measures one node of Kalda and one of Apache Kafka in turns. It needs Linux, Java and Maven.
//
//	go run ./bench/node [FLAGS] transactions   1 and 16 producers, with 1 and 100 records in a transaction
//	go run ./bench/node [FLAGS] rebalance      a group of 200 members and 400 partitions
//	go run ./bench/node [FLAGS] compaction     a topic with ten records for each key, uncompressed and with lz4
//	go run ./bench/node [FLAGS] perf-tools     Apache's performance tools, the start time and the idle memory
//
// The first three follow the method of bench/README.md, and share their nodes if several are named.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/kalda/kalda/bench/compare"
	"github.com/kalda/kalda/test/launch"
)

var (
	rounds   = flag.Int("rounds", compare.DefaultRounds, "measurements of each server")
	duration = flag.Duration("duration", compare.DefaultDuration, "length of a measurement")
	warmup   = flag.Duration("warmup", compare.DefaultWarmUpLimit, "upper bound of each warm-up; 0 for none")
	size     = flag.Int("size", 0, "compaction: MiB in a topic (256); perf-tools: MB in a case (100)")
	cases    = flag.String("cases", "1:100:none 1:1024:none all:100:none all:1024:none all:100:lz4 all:1024:lz4",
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
	if err := run(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "node:", err)
		os.Exit(1)
	}
}

func run(names []string) error {
	benchmark := measurePerfTools
	if !slices.Equal(names, []string{"perf-tools"}) {
		rows := selectRows(names)
		if rows == nil {
			return errors.New("usage: node [FLAGS] perf-tools, or any of transactions, rebalance and compaction")
		}
		benchmark = func(env *launch.Env) error { return measureRows(env, rows) }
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
func startNodes(env *launch.Env, properties string) (nodes []*launch.Kafka, _ error) {
	for _, kind := range kinds {
		n := env.NewKafka(kind, kind, 1)
		n.JVM = launch.FullJVM
		err := n.ConfigureSingle(properties)
		began := time.Now()
		if err := errors.Join(err, n.Start()); err != nil {
			return nil, err
		}
		report(0, n, "start", time.Since(began).Seconds()*1e3, "ms")
		nodes = append(nodes, n)
	}
	return nodes, nil
}
