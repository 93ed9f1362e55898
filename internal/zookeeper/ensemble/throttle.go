package ensemble

import (
	"math"
	"math/rand/v2"
	"sync"

	"github.com/kalda/kalda/internal/config/zksetting"
	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/format/jute"
)

// connectionThrottle is a token bucket for handshakes. It can also drop some at random, with a probability
// that grows while the bucket is empty and shrinks while it is nearly full. Both are off by default.
type connectionThrottle struct {
	tokens                     int // the capacity of the bucket; 0 turns the throttle off
	fill                       int // tokens that are added every fillMs
	fillMs                     int64
	freezeMs                   int64 // least time between two changes of dropChance; -1 turns random drops off
	dropIncrease, dropDecrease float64
	decreaseRatio              float64 // dropChance shrinks while at most this share of the tokens is used
	resumeCost                 int     // tokens that resuming a session costs
	createCost                 int     // tokens that a new session costs
	random                     func() float64

	mu         sync.Mutex
	available  int
	filledAt   int64
	adjustedAt int64
	dropChance float64
}

func (d *connectionThrottle) init(z *zoocfg.Config) {
	d.tokens, d.fill = z.Int(zksetting.ConnectionThrottleTokens), z.Int(zksetting.ConnectionThrottleFillCount)
	d.fillMs = z.Long(zksetting.ConnectionThrottleFillTime)
	d.freezeMs = z.Long(zksetting.ConnectionThrottleFreezeTime)
	d.dropIncrease = z.Float(zksetting.ConnectionThrottleDropIncrease)
	d.dropDecrease = z.Float(zksetting.ConnectionThrottleDropDecrease)
	d.decreaseRatio = z.Float(zksetting.ConnectionThrottleDecreaseRatio)
	d.resumeCost, d.createCost, d.available, d.random = 1, 1, d.tokens, rand.Float64
	if z.Bool(zksetting.ConnectionThrottleWeightEnabled) {
		d.resumeCost = z.Int(zksetting.ConnectionThrottleRenewSessionWeight)
		d.createCost = z.Int(zksetting.ConnectionThrottleGlobalSessionWeight)
	}
}

// allow reports whether a session may be created, or resumed, now. If so, it takes the tokens.
func (d *connectionThrottle) allow(now int64, resumes bool) bool {
	if d.tokens == 0 {
		return true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if times := (now - d.filledAt) / d.fillMs; times > 0 {
		d.available = int(min(int64(d.tokens), int64(d.available)+times*int64(d.fill)))
		d.filledAt += times * d.fillMs
	}
	if d.freezeMs >= 0 && d.random() < d.dropProbability(now) {
		return false
	}
	cost := d.createCost
	if resumes {
		cost = d.resumeCost
	}
	if d.available < cost {
		return false
	}
	d.available -= cost
	return true
}

// dropProbability adjusts the probability if that is due, and returns it.
func (d *connectionThrottle) dropProbability(now int64) float64 {
	if now-d.adjustedAt > d.freezeMs {
		d.adjustedAt = now
		switch used := d.tokens - d.available; {
		case used == d.tokens:
			d.dropChance = min(1, d.dropChance+d.dropIncrease)
		case float64(used) <= math.Round(float64(d.tokens)*d.decreaseRatio):
			d.dropChance = max(0, d.dropChance-d.dropDecrease)
		}
	}
	return d.dropChance
}

// state returns the number of used tokens and the probability of a random drop, for the metrics.
func (d *connectionThrottle) state() (used int, dropChance float64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.tokens - d.available, d.dropChance
}

// requestThrottle holds the settings for requests that wait too long for the engine.
type requestThrottle struct {
	maxInProcess  int   // limit of requests that are prepared and not applied; 0 is no limit
	maxWaitMs     int64 // a request that has waited longer is refused; 0 is no limit
	dropStale     bool  // drop stale requests; applies only if maxInProcess is set
	staleIfClosed bool  // a request is stale if its connection has ended
	staleIfLate   bool  // a request is stale if it has waited longer than its session's timeout
}

func newRequestThrottle(z *zoocfg.Config) requestThrottle {
	return requestThrottle{
		maxInProcess: z.Int(zksetting.RequestThrottleMaxRequests), maxWaitMs: z.Long(zksetting.ThrottledOpWaitTime),
		dropStale:     z.Bool(zksetting.RequestThrottleDropStale),
		staleIfClosed: z.Bool(zksetting.RequestStaleConnectionCheck),
		staleIfLate:   z.Bool(zksetting.RequestStaleLatencyCheck),
	}
}

// shed drops or refuses a request that has waited too long, and reports whether it did.
func (e *engine) shed(o *op) bool {
	p := &e.s.opts.throttle
	if p.maxInProcess == 0 && p.maxWaitMs == 0 {
		return false
	}
	if o.kind != opWrite || o.req.Op == jute.OpCloseSession {
		return false
	}
	c, waited := o.conn, e.s.clock.now()-o.arrivedAt
	if p.maxInProcess > 0 {
		e.s.metrics.QueueTime.Observe(waited)
		c.mu.Lock()
		stale := p.staleIfClosed && c.dead.Load() || p.staleIfLate && waited > int64(c.timeout)
		c.mu.Unlock()
		if stale {
			e.s.metrics.Stale.Inc()
		}
		if stale && p.dropStale {
			e.s.metrics.StaleDropped.Inc()
			e.discard(o)
			return true
		}
	}
	if p.maxWaitMs == 0 || waited <= p.maxWaitMs || o.req.Op == jute.OpCreateSession {
		return false
	}
	e.s.metrics.ThrottledOps.Inc()
	e.reply(o, jute.ThrottledOp)
	return true
}

// retire takes a client's request out of the pipeline's counts.
func (s *Server) retire(o *op) {
	s.outstanding.Add(-1)
	s.releaseBytes(o)
}

// reserveLarge counts a large frame against largeRequestMaxBytes, or reports false if it does not fit.
func (c *conn) reserveLarge(n int) bool {
	limit := c.s.opts.largeThreshold
	if limit < 0 || n <= limit {
		return true
	}
	if c.s.largeBytes.Load()+int64(n) > c.s.opts.maxLargeBytes {
		c.s.metrics.LargeRejected.Inc()
		return false
	}
	if c.w-c.r-4 >= n { // The whole frame has arrived.
		c.s.largeBytes.Add(int64(n))
		c.largeBytes = n
	}
	return true
}

// releaseBytes undoes reserveLarge and countWrite.
func (s *Server) releaseBytes(o *op) {
	if o.countedBytes > 0 {
		s.clientMemory.writes.Add(-int64(o.countedBytes))
		o.countedBytes = 0
	}
	if o.largeBytes > 0 {
		s.largeBytes.Add(-int64(o.largeBytes))
		o.largeBytes = 0
	}
}
