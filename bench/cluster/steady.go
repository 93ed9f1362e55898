//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fixedRate is a load that offers the same number of records in each second, whatever the servers do. A
// record is timed from the moment at which it was due until a consumer group has it, so a stall counts for
// every record that it delays.
type fixedRate struct {
	producers, partitions int
	keyed                 bool // Each record has a random key, so nearly each is a request of its own.
	java                  bool // The clients are Apache's.
	background            background
	rate                  int // records a second
}

// background is what else the nodes do during a fixedRate. It is part of the row's name.
type background string

const (
	whileDeleting   background = "retention-"
	whileCatchingUp background = "backlog-"
)

const (
	steadyPrefix      = "steady-"
	steadyRecordBytes = 1024
	steadyConsumers   = 4
	// Ten rounds of 30 s pool five minutes for each side. The p99.9 of one round varies severalfold.
	steadyRounds = 10
	// steadyBacklogBytes is what each new group reads.
	steadyBacklogBytes = 512 << 20
)

// fixedRates has the loads by the start of their names.
var fixedRates = map[string]fixedRate{
	"keyed-": {producers: 50, partitions: 96, keyed: true},
	"bulk-":  {producers: 4, partitions: 12},
	"java-":  {producers: 50, partitions: 96, keyed: true, java: true},
}

// deletingSettings make each log roll about every 10 s, and lose a segment at each check of retention.
var deletingSettings = map[string]string{
	"segment.ms": "12000", "segment.jitter.ms": "4000", "retention.ms": "5000",
}

// chooseFixedRate sets the measure function of a row named steady-LOAD-[BACKGROUND-]RATE.
func (r *row) chooseFixedRate() {
	for name, f := range fixedRates {
		rest, ok := strings.CutPrefix(r.load, steadyPrefix+name)
		if !ok {
			continue
		}
		f.background = cutPrefix(&rest, whileDeleting, whileCatchingUp)
		if f.rate = numberAfter(rest, ""); f.rate <= 0 {
			return
		}
		r.measure, r.rounds, r.javaClients = f.measure, steadyRounds, f.java
		r.load = steadyPrefix + strings.TrimSuffix(name, "-") // All rates and backgrounds share a warm-up.
	}
}

// steadyClients are the running producers and consumers of a fixedRate.
type steadyClients interface {
	// received counts the records that the consumers have had so far.
	received() int64
	// openWindow selects the records that are due in the next d.
	openWindow(d time.Duration) error
	// closeWindow waits until the consumers have all of those records.
	closeWindow() (steadyTimes, error)
	stop() error
}

// steadyTimes has an element for each record of a window. Both times begin when the record was due.
type steadyTimes struct {
	consumed []time.Duration
	offered  []time.Duration // until the load generator gave it to a producer; its own share of consumed
}

func (f fixedRate) measure(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	if err := c.retry(ctx, func() error { return c.findCoordinator(ctx) }); err != nil {
		return nil, err
	}
	return c.withTopic(ctx, int32(f.partitions), func(l *load) ([]figure, error) {
		if err := f.startBackground(c, l); err != nil {
			return nil, err
		}
		start := f.startGoClients
		if f.java {
			start = f.startJavaClients
		}
		clients, err := start(c, l)
		if err != nil {
			return nil, err
		}
		figures, err := c.timeRecords(l, d, clients)
		return figures, errors.Join(err, clients.stop())
	})
}

func (f fixedRate) startBackground(c *cluster, l *load) error {
	switch f.background {
	case whileDeleting:
		return c.setTopicSettings(l.ctx, l.name, deletingSettings)
	case whileCatchingUp:
		batches := steadyBacklogBytes / (f.partitions * consumeBatchRecords * steadyRecordBytes)
		if _, err := c.newBacklog(l, batches); err != nil {
			return err
		}
		records := f.partitions * batches * consumeBatchRecords
		l.clients.Go(func() { l.cancel(c.repeatNewGroups(l, records)) })
	}
	return nil
}

func (c *cluster) setTopicSettings(ctx context.Context, topic string, settings map[string]string) error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
	}
	for name, value := range settings {
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	var resp kmsg.IncrementalAlterConfigsResponse
	if err := c.callAdmin(ctx, req, &resp); err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

// timeRecords measures running clients for d.
func (c *cluster) timeRecords(l *load, d time.Duration, clients steadyClients) ([]figure, error) {
	if err := c.runUnmeasured(l.ctx, d, progress{count: clients.received, paced: true}); err != nil {
		return nil, err
	}
	if err := clients.openWindow(d); err != nil {
		return nil, err
	}
	idleBefore, errBefore := idleTime()
	cpu, errCPU := c.cpuDuring(l.ctx, d)
	idle, errAfter := idleTime()
	times, err := clients.closeWindow()
	if err := errors.Join(errBefore, errCPU, errAfter, err); err != nil {
		return nil, err
	}
	if len(times.consumed) == 0 {
		return nil, fmt.Errorf("no record was due in %v", d)
	}
	c.lastTimes = times
	slices.Sort(times.consumed)
	slices.Sort(times.offered)
	return []figure{
		{"CPU µs/record", float64(cpu.Microseconds()) / float64(len(times.consumed))},
		{"idle cores", float64(idle-idleBefore) / float64(d)},
		{"p50 ms", percentile(times.consumed, 50)},
		{"p99 ms", percentile(times.consumed, 99)},
		{"p99.9 ms", percentile(times.consumed, 99.9)},
		{"generator's p99.9 ms", percentile(times.offered, 99.9)},
	}, nil
}

// percentile returns the milliseconds within which that percentage of the sorted times lie.
func percentile(sorted []time.Duration, percent float64) float64 {
	return milliseconds(sorted[int(float64(len(sorted)-1)*percent/100)])
}

// add pools the times of another round.
func (t *steadyTimes) add(round steadyTimes) {
	t.consumed = append(t.consumed, round.consumed...)
	t.offered = append(t.offered, round.offered...)
}

// pooledFigures returns the percentiles of all rounds together, or nothing for a row of another kind.
func (t *steadyTimes) pooledFigures() (figures []figure) {
	if len(t.consumed) == 0 {
		return nil
	}
	slices.Sort(t.consumed)
	slices.Sort(t.offered)
	for _, percent := range []float64{50, 75, 90, 95, 99, 99.5, 99.9, 99.99} {
		figures = append(figures, figure{fmt.Sprintf("pooled p%g ms", percent), percentile(t.consumed, percent)})
	}
	return append(figures, figure{"generator's pooled p99.9 ms", percentile(t.offered, 99.9)})
}
