//go:build linux

// Command cluster measures replicated clusters of Kalda and of Apache Kafka on this machine, in turns, and
// prints the ratios. bench/cluster.sh runs it with both; without -apache it measures Kalda alone.
// bench/README.md defines the rows.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kalda/kalda/test/launch"
)

// The sides of a comparison. The control is Apache's cluster measured a second time in each round.
const (
	kalda   = "kalda"
	apache  = "apache"
	control = "control"

	// In ZooKeeper mode.
	kaldaZK  = "kalda-zk"
	apacheZK = "apache-zk"
)

type options struct {
	kalda, apache    string
	baseline         string
	properties       string
	env              *launch.Env
	rounds           int
	duration, warmup time.Duration
	fillCache        bool
}

func main() {
	var o options
	flag.StringVar(&o.kalda, "kalda", "", "Kalda's `binary` (default: built from the repository)")
	flag.StringVar(&o.apache, "apache", "", "the `release` of Apache Kafka to compare with, such as kafka-4.4 (default: Kalda alone)")
	flag.StringVar(&o.baseline, "baseline", "", "a Kalda `binary` to compare with, in place of Apache")
	flag.IntVar(&o.rounds, "rounds", 0, "measurements of each side (default: the row's own)")
	flag.DurationVar(&o.duration, "duration", 0, "length of a measurement (default: the row's own)")
	flag.DurationVar(&o.warmup, "warmup", 15*time.Second, "unmeasured load before a row, for the JVM's compiler")
	flag.BoolVar(&o.fillCache, "fill-cache", true, "fill free memory with page cache before bulk writes")
	flag.Func("set", "`key=value` for every server.properties; may be repeated", func(line string) error {
		o.properties += line + "\n"
		return nil
	})
	flag.Usage = func() {
		fmt.Fprintf(os.Stderr, "usage: cluster [FLAGS] [ROW...]\nrows: %s\n", strings.Join(defaultRows, " "))
		fmt.Fprintln(os.Stderr, "also: consume slow-consumers moves moves-10mb produce-one produce-100b produce-lz4")
		fmt.Fprintln(os.Stderr, "start-1 start-10000 growth-groups growth-offsets growth-producers growth-aborts")
		fmt.Fprintln(os.Stderr, "a row may have the prefix tls- or acls-, and then single-")
		flag.PrintDefaults()
	}
	flag.Parse()
	if err := run(&o, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "cluster:", err)
		os.Exit(1)
	}
}

func run(o *options, names []string) error {
	rows, err := selectRows(names)
	if err != nil {
		return err
	}
	base := "Apache"
	if o.baseline != "" {
		base, o.apache, o.warmup = "baseline", o.baseline, 0
		if o.baseline, err = filepath.Abs(o.baseline); err != nil {
			return err
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if o.env, err = launch.New(ctx, o.kalda); err != nil {
		return err
	}
	b := &benchmark{options: o, clusters: map[string]*cluster{}, cache: pageCache{dir: o.env.Work}}
	var failures []error
	for _, r := range rows {
		if err := b.runRow(ctx, r); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", r.name, err))
			b.stopClusters()
		}
		if ctx.Err() != nil {
			break
		}
	}
	b.stopClusters()
	b.results.print(os.Stdout, base)
	if o.env.Keep = len(failures) > 0; o.env.Keep {
		failures = append(failures, errors.New("the servers' logs are in "+o.env.Work))
	}
	return errors.Join(append(failures, o.env.Close())...)
}

// benchmark is one run. Clusters stay up from row to row, so that Apache's stays warm.
type benchmark struct {
	*options
	clusters map[string]*cluster // by kalda and apache
	cache    pageCache
	results  results
}

func (b *benchmark) runRow(ctx context.Context, r row) error {
	sides := b.sides(r)
	if r.steadyLoad && slices.Contains(sides, apache) && b.warmup > 0 {
		if _, err := b.measure(ctx, r, apache, b.warmup); err != nil {
			return fmt.Errorf("warming up: %w", err)
		}
	}
	for round := range cmp.Or(b.rounds, r.rounds) {
		for turn := range sides {
			side := sides[(round+turn)%len(sides)]
			figures, err := b.measure(ctx, r, side, cmp.Or(b.duration, r.duration))
			if err != nil {
				return fmt.Errorf("%s: %w", side, err)
			}
			for _, f := range figures {
				fmt.Printf("%d %s %s %.2f %s\n", round+1, side, r.name, f.value, f.name)
				b.results.add(r.name, side, f)
			}
		}
	}
	return nil
}

func (b *benchmark) sides(r row) []string {
	ours, theirs := kalda, apache
	if r.zooKeeper {
		ours, theirs = kaldaZK, apacheZK
	}
	if r.zooKeeper && r.steadyLoad {
		return []string{kaldaZK, kalda}
	}
	if b.apache == "" {
		return []string{ours}
	}
	if err := checkApacheLimits(r.partitions); err != nil {
		fmt.Printf("# %s: Apache is not run: %v\n", r.name, err)
		return []string{ours}
	}
	if r.steadyLoad {
		return []string{kalda, apache, control}
	}
	return []string{ours, theirs}
}

func (b *benchmark) measure(ctx context.Context, r row, side string, d time.Duration) ([]figure, error) {
	ctx, cancel := context.WithTimeout(ctx, d+10*time.Minute)
	defer cancel()
	if side == control {
		side = apache
	}
	if r.partitions > 0 { // memory is measured on nodes that have done nothing else
		b.stopClusters()
		defer b.stopClusters()
	}
	c, err := b.cluster(ctx, side, r)
	if err != nil {
		return nil, err
	}
	syscall.Sync() // nobody waits for the writeback of an earlier measurement
	if r.bulk && b.fillCache {
		if err := b.cache.fill(); err != nil {
			return nil, err
		}
	}
	return r.measure(ctx, c, d)
}

// cluster returns a running cluster of that kind for a row.
func (b *benchmark) cluster(ctx context.Context, kind string, r row) (*cluster, error) {
	for _, c := range b.clusters {
		if len(c.nodes) != r.nodes || c.security != r.security {
			b.stopClusters()
		}
	}
	if b.clusters[kind] == nil {
		c, err := newCluster(b.options, kind, r)
		if err != nil {
			return nil, err
		}
		b.clusters[kind] = c
		if c.hasACLs {
			return c, errors.Join(c.start(ctx), c.createACLs(ctx))
		}
	}
	return b.clusters[kind], b.clusters[kind].start(ctx)
}

func (b *benchmark) stopClusters() {
	for _, c := range b.clusters {
		c.remove()
	}
	clear(b.clusters)
}
