//go:build linux

// Command mirror measures kalda mirror beside MirrorMaker 2, and what kalda backup reads. bench/README.md
// describes the method.
//
//	go run ./bench/mirror [FLAGS] [backup] [loopback] [rtt50] [partitions]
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
	"github.com/kalda/kalda/bench/slow"
	"github.com/kalda/kalda/test/launch"
)

var (
	kalda      = flag.String("kalda", "", "the `binary` to measure (default: built from the repository)")
	rounds     = flag.Int("rounds", compare.DefaultRounds, "measurements of each tool")
	warmup     = flag.Duration("warmup", 150*time.Second, "upper bound of MirrorMaker's warm-up; 0 for none")
	size       = flag.Float64("size", 600, "compressed `MB` in a measurement")
	partitions = flag.Int("partitions", 10_000, "in the row of that name; rounded up to hundreds")
	keep       = flag.Bool("keep", false, "keep logs and data")
)

// benchmark is what the rows share.
type benchmark struct {
	*launch.Env
	machine             *slow.Machine
	jars                string
	source, destination *node
	toolPort            int                        // of the source's listener for the two tools
	tools               map[string]*launch.Process // by side, which is also the name of its topic
	results             compare.Results
}

func main() {
	flag.Parse()
	if err := run(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "mirror:", err)
		os.Exit(1)
	}
}

func run(names []string) (err error) {
	b := &benchmark{results: compare.Results{Out: os.Stdout}}
	order := []string{"backup", "loopback", "rtt50", "partitions"}
	rows := []func() error{b.measureBackups, b.measureLoopback, b.measureDistance, b.measurePartitions}
	for _, name := range names {
		if !slices.Contains(order, name) {
			return fmt.Errorf("there is no row %q, only %v", name, order)
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := b.enterNamespace(ctx); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	if err := b.startNodes(); err != nil {
		return err
	}
	defer b.results.Print(compare.Table{
		Ours: compare.Column{Side: ours, Title: "Kalda"},
		Base: compare.Column{Side: mirrorMaker, Title: "MirrorMaker 2"},
	})
	for i, name := range order {
		if len(names) > 0 && !slices.Contains(names, name) {
			continue
		}
		if err := rows[i](); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// enterNamespace downloads first, since the namespace has no network. It may start the program again.
func (b *benchmark) enterNamespace(ctx context.Context) error {
	outside, err := launch.New(ctx, *kalda)
	if err != nil {
		return err
	}
	b.jars, err = outside.Jars("mirrormaker")
	if err := errors.Join(err, outside.Close()); err != nil {
		return err
	}
	if b.machine, err = slow.New(false); err != nil {
		return err
	}
	if b.Env, err = launch.New(ctx, outside.Kalda); err != nil {
		return err
	}
	b.Keep = *keep
	return nil
}
