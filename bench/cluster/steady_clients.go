//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/clock"
)

// deliveryLimit is how long after a window its records may arrive. A measurement fails if one is missing then.
const deliveryLimit = 30 * time.Second

// goClients are the clients of a fixedRate, from franz-go. Each value begins with the time at which its record
// was due. All times count from start.
type goClients struct {
	fixedRate
	load     *load
	start    time.Time
	consumed atomic.Int64

	mu       sync.Mutex
	from, to time.Duration // the window
	lastDue  time.Duration // of the latest record that a producer was given
	times    steadyTimes
}

// startGoClients returns when each consumer has had a record, so the group has formed.
func (f fixedRate) startGoClients(c *cluster, l *load) (steadyClients, error) {
	g := &goClients{fixedRate: f, load: l, start: time.Now()}
	producers := make([]*kgo.Client, f.producers)
	for i := range producers {
		client, err := c.newFleetClient(context.WithoutCancel(l.ctx), kgo.DefaultProduceTopic(l.name),
			kgo.ProducerLinger(time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()))
		if err != nil {
			return nil, err
		}
		context.AfterFunc(l.ctx, client.Close)
		producers[i] = client
	}
	l.clients.Go(func() { g.produce(producers) })
	group := &fleetClients{cluster: c, load: l}
	for range steadyConsumers {
		group.addClient(g.consume, kgo.ConsumerGroup(fleetPrefix+l.name), kgo.ConsumeTopics(l.name),
			kgo.HeartbeatInterval(time.Second), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	}
	group.starting.Wait()
	return g, context.Cause(l.ctx)
}

// produce gives each record to the next producer when it is due, until the load ends.
func (g *goClients) produce(producers []*kgo.Client) {
	ctx := g.load.ctx
	onReply := func(_ *kgo.Record, err error) {
		if err != nil {
			g.load.cancel(fmt.Errorf("producing to %s: %w", g.load.name, err))
		}
	}
	interval := time.Second / time.Duration(g.rate)
	for i, due := 0, time.Since(g.start); ctx.Err() == nil; i, due = i+1, due+interval {
		time.Sleep(due - time.Since(g.start))
		record := &kgo.Record{Value: make([]byte, steadyRecordBytes)}
		binary.BigEndian.PutUint64(record.Value, uint64(due))
		if g.keyed {
			record.Key = fmt.Append(nil, rand.Uint32())
		}
		g.mu.Lock()
		g.lastDue = due
		if g.inWindow(due) {
			g.times.offered = append(g.times.offered, time.Since(g.start)-due)
		}
		g.mu.Unlock()
		producers[i%len(producers)].Produce(ctx, record, onReply)
	}
}

func (g *goClients) consume(client *kgo.Client) error {
	fetches := client.PollFetches(g.load.ctx)
	now := time.Since(g.start)
	g.consumed.Add(int64(fetches.NumRecords()))
	g.mu.Lock()
	defer g.mu.Unlock()
	for record := range fetches.RecordsAll() {
		if due := time.Duration(binary.BigEndian.Uint64(record.Value)); g.inWindow(due) {
			g.times.consumed = append(g.times.consumed, now-due)
		}
	}
	return fetches.Err()
}

func (g *goClients) inWindow(due time.Duration) bool { return g.from <= due && due < g.to }

func (g *goClients) received() int64 { return g.consumed.Load() }

func (g *goClients) openWindow(d time.Duration) error {
	records := int(d.Seconds()*float64(g.rate)) + 1 // Growing the slices later would stall the clients.
	times := steadyTimes{make([]time.Duration, 0, records), make([]time.Duration, 0, records)}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.from = time.Since(g.start)
	g.to, g.times = g.from+d, times
	return nil
}

func (g *goClients) closeWindow() (steadyTimes, error) {
	deadline := time.Now().Add(deliveryLimit)
	for clock.Sleep(g.load.ctx.Done(), 50*time.Millisecond) {
		g.mu.Lock()
		times, allOffered := g.times, g.lastDue >= g.to
		g.mu.Unlock()
		if allOffered && len(times.consumed) == len(times.offered) {
			return times, nil
		}
		if time.Now().After(deadline) {
			return times, fmt.Errorf("the consumers have had %d records of a window of %d",
				len(times.consumed), len(times.offered))
		}
	}
	return steadyTimes{}, context.Cause(g.load.ctx)
}

func (g *goClients) stop() error {
	g.load.stop()
	return nil
}

// repeatNewGroups starts a group every ten seconds. It reads that many records from the start of the topic as
// fast as it can, and leaves.
func (c *cluster) repeatNewGroups(l *load, records int) error {
	for {
		next := time.Now().Add(10 * time.Second)
		if err := c.readAsNewGroup(l, records); err != nil {
			return err
		}
		if !clock.Sleep(l.ctx.Done(), time.Until(next)) {
			return nil
		}
	}
}

func (c *cluster) readAsNewGroup(l *load, records int) error {
	client, err := c.newFleetClient(context.WithoutCancel(l.ctx), kgo.ConsumerGroup(fleetName(rand.Int())),
		kgo.ConsumeTopics(l.name), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	defer client.Close()
	for records > 0 {
		fetches := client.PollFetches(l.ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		records -= fetches.NumRecords()
	}
	return nil
}
