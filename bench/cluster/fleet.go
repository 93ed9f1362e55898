//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/bench/compare"
)

// The fleet is a company's ordinary traffic: many clients of a real library, with little load from each.
// Its rows share their topics, which stay on the cluster, and one warm-up.
const (
	fleetPrefix   = "app-" // of its topics and groups
	fleetTopics   = 60     // of widePartitions each, unless a row asks for more
	fleetDuration = 8 * time.Second
)

// fleetCase is one kind of traffic.
type fleetCase struct {
	name  string
	start func(*fleetClients)
	// allPartitions says that each operation covers every partition, and that a row may name their number.
	allPartitions bool
}

var fleetCases = []fleetCase{
	{name: "apps", start: (*fleetClients).startApps},
	{name: "wide", start: (*fleetClients).startWide},
	{name: "fanout", start: (*fleetClients).startFanout},
	{name: "connect", start: (*fleetClients).startConnect},
	{name: "commit", start: (*fleetClients).startCommit},
	{name: "by-time", start: (*fleetClients).startByTime, allPartitions: true},
	{name: "metadata", start: (*fleetClients).startMetadata, allPartitions: true},
	{name: "ends", start: (*fleetClients).startEnds, allPartitions: true},
}

// expandFleet replaces each name that ends in "fleet" with the rows of all cases.
func expandFleet(names []string) (expanded []string) {
	for _, name := range names {
		if !strings.HasSuffix(name, "fleet") {
			expanded = append(expanded, name)
			continue
		}
		for _, fc := range fleetCases {
			expanded = append(expanded, name+"-"+fc.name)
		}
	}
	return expanded
}

// chooseFleetCase sets the measure function of a row named fleet-CASE or fleet-CASE-PARTITIONS.
func (r *row) chooseFleetCase() {
	for _, fc := range fleetCases {
		name := "fleet-" + fc.name
		partitions := numberAfter(r.load, name+"-")
		switch {
		case r.load == name:
			r.fleetTopics = fleetTopics
		case fc.allPartitions && partitions >= fleetTopics*widePartitions && partitions%widePartitions == 0:
			r.fleetTopics = partitions / widePartitions
		default:
			continue
		}
		r.fleetCase, r.measure, r.duration = fc.name, fc.measure, fleetDuration
	}
}

func (r *row) fleetPartitions() int { return r.fleetTopics * widePartitions }

func (fc fleetCase) measure(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	l := newLoad(ctx, nil)
	clients := c.startFleetClients(l, fc)
	figures, err := c.timeOperations(l, d, &clients.timings, "operation")
	l.stop()
	if err != nil {
		return nil, err
	}
	if fc.allPartitions {
		cpu := slices.IndexFunc(figures, func(f figure) bool { return f.name == "CPU µs/operation" })
		partitions := float64(c.fleetTopics * widePartitions)
		figures = append(figures, figure{"CPU ns/partition", 1000 * figures[cpu].value / partitions})
	}
	return figures, errors.Join(c.checkAllInSync(ctx), c.awaitQuiet(ctx, 100*time.Millisecond))
}

// fleetMix is the cases that a run measures. Together they are the load of their one warm-up.
type fleetMix []fleetCase

func newFleetMix(rows []row) (mix fleetMix) {
	for _, fc := range fleetCases {
		if slices.ContainsFunc(rows, func(r row) bool { return r.fleetCase == fc.name }) {
			mix = append(mix, fc)
		}
	}
	return mix
}

// run applies all loads at once: through a pending warm-up, or else for d. It reports no figures.
func (mix fleetMix) run(ctx context.Context, c *cluster, d time.Duration) (_ []figure, err error) {
	l := newLoad(ctx, nil)
	defer l.stop()
	var running []*fleetClients
	for _, fc := range mix {
		running = append(running, c.startFleetClients(l, fc))
	}
	// The rate is the geometric mean of the cases' operations for a second of CPU time. In a sum, the
	// cheapest case would hide the others.
	rateOver := func(window time.Duration) (float64, error) {
		for _, clients := range running {
			clients.timings.take()
		}
		cpu, err := c.cpuDuring(l.ctx, window)
		product := 1.0
		for _, clients := range running {
			product *= float64(len(clients.timings.take())) / cpu.Seconds()
		}
		return math.Pow(product, 1/float64(len(running))), err
	}
	w := c.pendingWarmUp
	if w == nil {
		_, err = rateOver(d)
		return nil, err
	}
	c.pendingWarmUp = nil
	w.outcome, err = compare.WarmUntilLevel(w.shortest, w.limit, rateOver)
	return nil, err
}

func fleetName(i int) string { return fmt.Sprint(fleetPrefix, i) }

// growFleet adds topics until the fleet has that many, with a record in each partition, and lets the nodes
// settle.
func (c *cluster) growFleet(ctx context.Context, topics int) error {
	if c.fleetTopics >= topics {
		return nil
	}
	if err := c.retry(ctx, func() error { return c.findCoordinator(ctx) }); err != nil {
		return err
	}
	for c.fleetTopics < topics {
		from, to := c.fleetTopics, min(c.fleetTopics+fleetTopics, topics)
		if err := c.createFleetTopics(ctx, from, to); err != nil {
			return err
		}
		if err := c.writeToFleet(ctx, from, to); err != nil {
			return err
		}
		c.fleetTopics = to
	}
	for i := range topics {
		if err := c.awaitFirstSync(ctx, &topic{name: fleetName(i)}, widePartitions); err != nil {
			return err
		}
	}
	if err := c.retryEvery(ctx, time.Second, func() error { return c.checkAllInSync(ctx) }); err != nil {
		return err
	}
	return c.awaitQuiet(ctx, 500*time.Millisecond)
}

// findCoordinator creates __consumer_offsets, so that both sides have it whichever cases they have run.
func (c *cluster) findCoordinator(ctx context.Context) error {
	var resp kmsg.FindCoordinatorResponse
	req := &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: fleetName(0)}
	if err := c.nodes[0].call(ctx, req, &resp); err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (c *cluster) createFleetTopics(ctx context.Context, from, to int) error {
	req := &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 60_000}
	for i := from; i < to; i++ {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{
			Topic: fleetName(i), NumPartitions: widePartitions, ReplicationFactor: int16(len(c.nodes)),
		})
	}
	var resp kmsg.CreateTopicsResponse
	if err := c.callAdmin(ctx, req, &resp); err != nil {
		return err
	}
	for _, t := range resp.Topics {
		err := kerr.ErrorForCode(t.ErrorCode)
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) { // An election repeats the request.
			return fmt.Errorf("creating %s: %w", t.Topic, err)
		}
	}
	return nil
}

// writeToFleet writes a record to each partition of a range of topics.
func (c *cluster) writeToFleet(ctx context.Context, from, to int) error {
	client, err := c.newFleetClient(ctx, kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(time.Second))
	if err != nil {
		return err
	}
	defer client.Close()
	var records []*kgo.Record
	for i := from; i < to; i++ {
		for p := range int32(widePartitions) {
			record := newTimedRecord(fleetName(i))
			record.Partition = p
			records = append(records, record)
		}
	}
	return client.ProduceSync(ctx, records...).FirstErr()
}

// checkAllInSync checks that every replica of every topic is in sync.
func (c *cluster) checkAllInSync(ctx context.Context) error {
	var resp kmsg.MetadataResponse
	if err := c.nodes[0].call(ctx, &kmsg.MetadataRequest{Version: 8}, &resp); err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if len(p.ISR) < len(c.nodes) {
				return fmt.Errorf("%s-%d has the ISR %v", *t.Topic, p.Partition, p.ISR)
			}
		}
	}
	return nil
}
