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

	"github.com/kalda/kalda/bench/compare"
	"github.com/kalda/kalda/bench/slow"
	"github.com/kalda/kalda/test/launch"
)

// The sides of a comparison, besides compare.Control.
const (
	kalda  = "kalda"
	apache = "apache"

	earlier = "earlier" // The binary of -earlier.

	// In ZooKeeper mode.
	kaldaZK  = "kalda-zk"
	apacheZK = "apache-zk"
)

type options struct {
	kalda, apache      string
	baseline, earlier  string
	properties         string
	syncSetting        string
	env                *launch.Env
	rounds             int
	duration, warmup   time.Duration
	fillCache, control bool
	retainedGB         float64
	machine            *slow.Machine
}

func main() {
	var o options
	flag.StringVar(&o.kalda, "kalda", "", "Kalda's `binary` (default: built from the repository)")
	flag.StringVar(&o.apache, "apache", "", "the `release` of Apache Kafka to compare with, such as kafka-4.4 (default: Kalda alone)")
	flag.StringVar(&o.baseline, "baseline", "", "a Kalda `binary` to compare with, in place of Apache")
	flag.StringVar(&o.earlier, "earlier", "", "a Kalda `binary` to measure in each round too, as a third side")
	flag.IntVar(&o.rounds, "rounds", 0, "measurements of each side (default: the row's own)")
	flag.DurationVar(&o.duration, "duration", 0, "length of a measurement (default: the row's own)")
	flag.DurationVar(&o.warmup, "warmup", compare.DefaultWarmUpLimit,
		"upper bound of a JVM's warm-up, which ends earlier if the rate is level; 0 for none")
	flag.StringVar(&o.syncSetting, "sync-setting", "kalda.durability=sync",
		"`key=value` for Kalda's nodes in the synced- and both-synced- rows")
	flag.BoolVar(&o.fillCache, "fill-cache", true, "fill free memory with page cache before bulk writes")
	flag.BoolVar(&o.control, "control", true, "measure the other side once more, to show the noise")
	flag.Float64Var(&o.retainedGB, "retain", defaultRetainedGB, "`GB` that retention keeps of a bulk load")
	flag.Func("set", "`key=value` for every server.properties; may be repeated", func(line string) error {
		o.properties += line + "\n"
		return nil
	})
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "usage: cluster [FLAGS] [ROW...]")
		fmt.Fprintf(os.Stderr, "default rows: %s\n%s\n", strings.Join(defaultRows, " "), rowsHelp)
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
		base, o.apache = "baseline", o.baseline
		if o.baseline, err = filepath.Abs(o.baseline); err != nil {
			return err
		}
	}
	if o.earlier != "" {
		if o.earlier, err = filepath.Abs(o.earlier); err != nil {
			return err
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if o.machine, err = newMachine(ctx, o, rows); err != nil {
		return err
	}
	if o.env, err = launch.New(ctx, o.kalda); err != nil {
		return err
	}
	b := &benchmark{options: o, clusters: map[string]*cluster{}, cache: pageCache{dir: o.env.Work}}
	b.fleetMix = newFleetMix(rows)
	b.results.Out = os.Stdout
	var failures []error
	for _, r := range rows {
		if err := b.runRow(ctx, r); err != nil {
			fmt.Fprintf(os.Stderr, "# %s failed: %v\n", r.name, err)
			failures = append(failures, fmt.Errorf("%s: %w", r.name, err))
			b.stopClusters()
		}
		if ctx.Err() != nil {
			break
		}
	}
	b.stopClusters()
	b.results.Print(tables(base)...)
	o.env.Keep = len(failures) > 0
	if o.env.Keep {
		failures = append(failures, errors.New("the servers' logs are in "+o.env.Work))
	}
	return errors.Join(append(failures, o.env.Close())...)
}

// benchmark is one run. Clusters stay up from row to row, so that Apache's stays warm.
type benchmark struct {
	*options
	clusters map[string]*cluster // by side
	cache    pageCache
	results  compare.Results
	java     *javaClients // while a row needs them
	fleetMix fleetMix
}

func (b *benchmark) runRow(ctx context.Context, r row) (err error) {
	if r.javaClients {
		if b.java, err = startJavaClients(ctx, b.env); err != nil {
			return err
		}
		defer b.java.close()
	}
	if err := b.noteLimit(ctx, r); err != nil {
		return err
	}
	sides := b.sides(r)
	if !r.brief {
		r.rounds, r.duration = cmp.Or(b.rounds, r.rounds), cmp.Or(b.duration, r.duration)
		if b.earlier != "" && !r.zooKeeper {
			sides = slices.Insert(sides, 1, earlier)
		}
	}
	// Apache comes first: its long warm-up also warms the Java clients.
	for _, side := range slices.Backward(sides) {
		if err := b.warmUp(ctx, r, side); err != nil {
			return err
		}
	}
	pooled := map[string]*steadyTimes{kalda: {}, earlier: {}, apache: {}}
	for _, side := range compare.Turns(sides, r.rounds) {
		figures, err := b.measure(ctx, r, side, r.duration)
		if err != nil {
			return fmt.Errorf("%s: %w", side, err)
		}
		b.record(r, side, figures)
		if c := b.clusters[side]; c != nil && pooled[side] != nil {
			pooled[side].add(c.lastTimes)
		}
	}
	for _, side := range []string{kalda, earlier, apache} {
		b.record(r, side, pooled[side].pooledFigures())
	}
	return nil
}

func (b *benchmark) record(r row, side string, figures []figure) {
	for _, f := range figures {
		b.results.Add(r.name, f.name, side, f.value)
	}
}

func (b *benchmark) sides(r row) []string {
	ours, theirs := kalda, apache
	if r.zooKeeper {
		ours, theirs = kaldaZK, apacheZK
	}
	if r.zooKeeper && r.steadyLoad {
		return []string{kaldaZK, kalda, compare.Control}
	}
	if b.apache == "" {
		return []string{ours}
	}
	if err := checkApacheLimits(r.partitions + r.fleetPartitions()); err != nil {
		b.results.Note("%s: Apache is not run: %v", r.name, err)
		return []string{ours}
	}
	if r.steadyLoad && b.control && !r.brief {
		return []string{kalda, apache, compare.Control}
	}
	return []string{ours, theirs}
}

func (b *benchmark) measure(ctx context.Context, r row, side string, d time.Duration) ([]figure, error) {
	setUpLimit := 10*time.Minute + time.Duration(r.partitions+r.fleetPartitions())*20*time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, setUpLimit+b.warmup+2*d)
	defer cancel()
	if side == compare.Control {
		side = b.sides(r)[1]
	}
	if r.partitions > 0 { // memory is measured on nodes that have done nothing else
		b.stopClusters()
		defer b.stopClusters()
	}
	c, err := b.cluster(ctx, side, r)
	if err != nil {
		return nil, err
	}
	if err := c.growFleet(ctx, r.fleetTopics); err != nil {
		return nil, err
	}
	syscall.Sync() // nobody waits for the writeback of an earlier measurement
	if r.bulk && b.fillCache {
		if err := b.cache.fill(); err != nil {
			return nil, err
		}
	}
	isWarmUp, start := c.pendingWarmUp != nil, time.Now()
	idleBefore, errBefore := b.cpuOfOthers(c)
	c.conditions, c.lastTimes = r.conditions, steadyTimes{}
	restore := b.machine.Apply(r.conditions)
	figures, err := r.measure(ctx, c, d)
	restore()
	idle, errAfter := b.cpuOfOthers(c)
	if !isWarmUp {
		b.results.NoteIdleLoad(r.name, side, float64(idle-idleBefore)/float64(time.Since(start)))
	}
	return figures, errors.Join(err, errBefore, errAfter)
}

// cpuOfOthers is the processor time so far of the clusters that await their turn.
func (b *benchmark) cpuOfOthers(measured *cluster) (sum time.Duration, _ error) {
	for _, c := range b.clusters {
		if c == measured {
			continue
		}
		used, err := c.cpu()
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}

// cluster returns a running cluster of that kind, set up for a row. It replaces only nodes whose
// configuration does not fit, so Apache's stay warm when Kalda's change their durability.
func (b *benchmark) cluster(ctx context.Context, kind string, r row) (c *cluster, err error) {
	for k, c := range b.clusters {
		sameNetwork := len(c.nodes) == r.nodes && c.security == r.security && c.delayed == r.delayed
		if !sameNetwork || c.settings != b.settings(k, r) || c.fleetTopics > r.fleetTopics {
			c.remove()
			delete(b.clusters, k)
		}
	}
	c, existed := b.clusters[kind]
	if !existed {
		if c, err = newCluster(b.options, kind, r); err != nil {
			return nil, err
		}
		b.clusters[kind] = c
	}
	c.java, c.flushEveryWrite = b.java, r.durability == bothSynced && b.isApache(kind)
	if err := c.start(ctx); err != nil || existed {
		return c, err
	}
	switch {
	case c.hasACLs:
		err = c.createACLs(ctx)
	case c.security == withInit:
		err = c.useOrdinaryUser(ctx)
	}
	return c, err
}

// isApache reports whether that side runs Apache's servers, and not a Kalda binary.
func (o *options) isApache(kind string) bool {
	return (kind == apache || kind == apacheZK) && o.baseline == ""
}

// settings returns the lines of server.properties that the row and the flags add.
func (o *options) settings(kind string, r row) (lines string) {
	if r.partitions == 0 { // By default retention begins after 30 s, in which a load can fill the disk.
		lines = "log.initial.task.delay.ms=1000\n"
	}
	if r.load == "saturated" {
		lines += "log.retention.check.interval.ms=1000\n"
	}
	if r.delayed && o.isApache(kind) {
		_, sendBuffer, _ := slow.LargestSendBuffer() // After an error, the kernel sizes it.
		lines += fmt.Sprintf(apacheTuning, sendBuffer)
	}
	if r.durability != "" && !o.isApache(kind) {
		lines += o.syncSetting + "\n"
	}
	return lines + o.properties
}

func (b *benchmark) stopClusters() {
	for _, c := range b.clusters {
		c.remove()
	}
	clear(b.clusters)
}
