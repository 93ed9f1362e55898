package source

import (
	"context"
	"time"

	"github.com/kalda/kalda/internal/clock"
)

// delivery is one future call of the sink.
type delivery struct {
	owners   []*partition
	fetched  []Fetched // by the index of owners
	reserved int       // bytes of the budget; if positive, it also holds a token of Reader.responses
}

// enqueue adds to a delivery. The caller holds r.mu.
func (r *Reader) enqueue(d *delivery, p *partition, fetched Fetched) {
	d.owners = append(d.owners, p)
	d.fetched = append(d.fetched, fetched)
	r.undelivered[p.name]++
}

// deliver calls the sink for the assignments that still stand, and then releases the delivery's memory.
func (r *Reader) deliver(ctx context.Context, d *delivery) {
	response := make([]Fetched, 0, len(d.fetched))
	hasBatches := false
	r.mu.Lock()
	for i, p := range d.owners {
		if r.partitions[p.name] == p {
			response = append(response, d.fetched[i])
			hasBatches = hasBatches || len(d.fetched[i].Batches) > 0
		}
	}
	r.mu.Unlock()

	start := time.Now()
	if len(response) > 0 && ctx.Err() == nil {
		r.config.Sink(ctx, response)
	}
	if d.reserved > 0 {
		<-r.responses
	}
	if ctx.Err() != nil {
		return // The sink may have given up, so the positions stay.
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.budget.Release(d.reserved)
	if hasBatches {
		r.budget.OnStored(time.Since(start))
	}
	for i, p := range d.owners {
		p.status.Stop = d.fetched[i].Stop
		if p.status.Stop == nil {
			p.status.Position = d.fetched[i].Next
		}
		r.undelivered[p.name]--
		if r.undelivered[p.name] == 0 {
			delete(r.undelivered, p.name)
		}
		if p.fetcher == nil {
			clock.Wake(r.wakeRouter)
		}
	}
}
