package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/bench/compare"
	"github.com/kalda/kalda/test/launch"
)

// rowSettings shorten the timers that a row would otherwise measure. The sessions are long, so that one
// measurement's members do not expire during the next.
const rowSettings = `log.cleaner.backoff.ms=100
log.segment.delete.delay.ms=100
add.partitions.to.txn.retry.backoff.ms=1
group.initial.rebalance.delay.ms=0
group.consumer.assignment.interval.ms=50
group.consumer.session.timeout.ms=1800000
group.consumer.max.session.timeout.ms=1800000
`

// row is one case of the benchmark. run repeats its work for at least d.
type row struct {
	name, unit string
	run        func(l *load, d time.Duration) (sample, error)
}

// sample is an amount of work in a row's unit, with the time and the server's CPU time that it took.
type sample struct {
	count     float64
	took, cpu time.Duration
}

func (s *sample) rate() float64 { return s.count / s.took.Seconds() }

// time adds the cost of work to s.
func (s *sample) time(n *launch.Kafka, work func() error) error {
	before, errBefore := n.CPU()
	began := time.Now()
	err := work()
	s.took += time.Since(began)
	after, errAfter := n.CPU()
	s.cpu += after - before
	return errors.Join(errBefore, err, errAfter)
}

// selectRows returns nil if a name is unknown.
func selectRows(names []string) (rows []row) {
	for _, name := range names {
		switch name {
		case "transactions":
			rows = append(rows, transactions(16, 1), transactions(16, 100), transactions(1, 1), transactions(1, 100))
		case "rebalance":
			rows = append(rows, rebalance("classic", (*member).rejoin), rebalance("consumer", (*member).reconcile))
		case "compaction":
			rows = append(rows, compaction("none"), compaction("lz4"))
		default:
			return nil
		}
	}
	return rows
}

func measureRows(env *launch.Env, rows []row) error {
	nodes, err := startNodes(env, rowSettings+settings)
	if err != nil {
		return err
	}
	bySide := map[string]*launch.Kafka{launch.Kalda: nodes[0], launch.Apache: nodes[1], compare.Control: nodes[1]}
	results := compare.Results{Out: os.Stdout}
	defer results.Print(compare.Table{
		Ours: compare.Column{Side: launch.Kalda, Title: "Kalda"},
		Base: compare.Column{Side: launch.Apache, Title: "Apache"},
	})
	for i, r := range rows {
		w, err := compare.WarmUntilLevel(compare.ShortestWarmUp(1, i > 0), *warmup,
			func(window time.Duration) (float64, error) {
				s, err := r.measure(bySide[launch.Apache], window)
				return s.rate(), err
			})
		if err != nil {
			return err
		}
		results.AddWarmUp(r.name, launch.Apache, w)
		for _, side := range compare.Turns([]string{launch.Kalda, launch.Apache, compare.Control}, *rounds) {
			s, err := r.measure(bySide[side], *duration)
			if err != nil {
				return err
			}
			results.Add(r.name, r.unit+"/s", side, s.rate())
			results.Add(r.name, "CPU µs for each", side, float64(s.cpu.Microseconds())/s.count)
		}
	}
	return nil
}

func (r row) measure(n *launch.Kafka, d time.Duration) (sample, error) {
	ctx, cancel := context.WithTimeout(n.Env.Ctx, 10*time.Minute+d)
	defer cancel()
	s, err := r.run(&load{ctx: ctx, node: n}, d)
	if err != nil {
		return s, fmt.Errorf("%s on %s: %w", r.name, n.Kind, err)
	}
	return s, nil
}

// load is one measurement on one node.
type load struct {
	ctx     context.Context
	node    *launch.Kafka
	name    string       // of the topic, the group and the transactional ids
	settled atomic.Int32 // members that have their partitions, in a rebalance
}

func (l *load) client(opts ...kgo.Opt) (*kgo.Client, error) {
	return l.node.NewClient(append(opts, kgo.DisableClientMetrics())...)
}

// withTopic calls use while a new topic exists, whose name is then l.name.
func (l *load) withTopic(partitions int32, configs map[string]*string, use func() error) error {
	cl, err := l.client()
	if err != nil {
		return err
	}
	defer cl.Close()
	admin := kadm.NewClient(cl)
	l.name = "load-" + newID()
	if _, err := admin.CreateTopic(l.ctx, partitions, 1, configs, l.name); err != nil {
		return err
	}
	if err := use(); err != nil {
		return err
	}
	_, err = admin.DeleteTopic(l.ctx, l.name)
	return err
}
