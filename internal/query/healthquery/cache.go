package healthquery

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/health"
)

const (
	// A result is reused for freshFor, which bounds the load that any number of scrapes and pages can cause.
	freshFor = 2 * time.Second
	// While a collection waits for a dead peer, the last result stands in if it is at most usableFor old.
	usableFor = 90 * time.Second
	// A caller waits for a collection until it has run for shortWait, or for longWait if the last result is
	// older than recentFor.
	shortWait = 500 * time.Millisecond
	longWait  = 3 * time.Second
	recentFor = 20 * time.Second

	collectTimeout = 15 * time.Second
)

// Result returns the findings of one collection, as a viewer may see them.
type Result func(health.Viewer) []health.Finding

// Cache shares a node's collections among its scrapes and pages. At most one runs at a time, and none runs
// unless somebody asks.
type Cache struct {
	running context.Context
	collect func(context.Context) Result

	mu       sync.Mutex
	last     Result
	ended    time.Time     // when last was collected
	inFlight chan struct{} // closed when the running collection ends; nil if there is none
	began    time.Time     // of the running collection
}

// NewCache returns a Cache whose collections end at the latest when running does.
func NewCache(running context.Context, collect func(context.Context) Result) *Cache {
	return &Cache{running: running, collect: collect}
}

// Findings returns the latest findings. It waits for at most longWait.
func (c *Cache) Findings(ctx context.Context, viewer health.Viewer) []health.Finding {
	if done, deadline := c.refresh(); done != nil {
		select {
		case <-done:
		case <-time.After(time.Until(deadline)):
		case <-ctx.Done():
		}
	}
	c.mu.Lock()
	last, age := c.last, time.Since(c.ended)
	c.mu.Unlock()
	var findings []health.Finding
	if age <= usableFor {
		findings = last(viewer)
	}
	looksHealthy := !slices.ContainsFunc(findings, func(f health.Finding) bool {
		return f.Severity > health.Info && !f.Name.ConcernsConsumers()
	})
	if age > recentFor && looksHealthy {
		late := health.Gap{Kind: health.Failed, What: "the current state", Why: "some nodes have not answered yet"}
		findings = slices.Insert(findings, 0, late.Finding("the cluster"))
	}
	return findings
}

// refresh starts a collection if one is due. It returns what to wait for, if anything, and until when.
func (c *Cache) refresh() (done <-chan struct{}, deadline time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	age := time.Since(c.ended)
	if age >= freshFor && c.inFlight == nil {
		c.inFlight, c.began = make(chan struct{}), time.Now()
		go c.run()
	}
	if age > recentFor {
		return c.inFlight, c.began.Add(longWait)
	}
	return c.inFlight, c.began.Add(shortWait)
}

func (c *Cache) run() {
	ctx, cancel := context.WithTimeout(c.running, collectTimeout)
	defer cancel()
	result := c.collect(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.inFlight)
	c.last, c.ended, c.inFlight = result, time.Now(), nil
}
