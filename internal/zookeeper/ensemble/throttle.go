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
	tokens     int // at most; 0: everybody passes
	fill       int // tokens that come back after each fillMs
	fillMs     int64
	freezeMs   int64 // between two changes of the chance; -1: no chance
	more, less float64
	ratio      float64 // the share of tokens that may be gone while the chance shrinks
	renewed    int     // tokens that a session costs that comes back
	fresh      int     // and a new one
	roll       func() float64

	mu       sync.Mutex
	left     int
	filled   int64
	adjusted int64
	refuse   float64
}

func (d *connectionThrottle) init(z *zoocfg.Config) {
	d.tokens, d.fill = z.Int(zksetting.ConnectionThrottleTokens), z.Int(zksetting.ConnectionThrottleFillCount)
	d.fillMs = z.Long(zksetting.ConnectionThrottleFillTime)
	d.freezeMs = z.Long(zksetting.ConnectionThrottleFreezeTime)
	d.more = z.Float(zksetting.ConnectionThrottleDropIncrease)
	d.less = z.Float(zksetting.ConnectionThrottleDropDecrease)
	d.ratio = z.Float(zksetting.ConnectionThrottleDecreaseRatio)
	d.renewed, d.fresh, d.left, d.roll = 1, 1, d.tokens, rand.Float64
	if z.Bool(zksetting.ConnectionThrottleWeightEnabled) {
		d.renewed = z.Int(zksetting.ConnectionThrottleRenewSessionWeight)
		d.fresh = z.Int(zksetting.ConnectionThrottleGlobalSessionWeight)
	}
}

// pass says whether a session may begin, or come back, now.
func (d *connectionThrottle) pass(now int64, comesBack bool) bool {
	if d.tokens == 0 {
		return true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if times := (now - d.filled) / d.fillMs; times > 0 {
		d.left = int(min(int64(d.tokens), int64(d.left)+times*int64(d.fill)))
		d.filled += times * d.fillMs
	}
	if d.freezeMs >= 0 && d.roll() < d.dropProbability(now) {
		return false
	}
	cost := d.fresh
	if comesBack {
		cost = d.renewed
	}
	if d.left < cost {
		return false
	}
	d.left -= cost
	return true
}

// dropProbability adjusts the probability if that is due, and returns it.
func (d *connectionThrottle) dropProbability(now int64) float64 {
	if now-d.adjusted > d.freezeMs {
		d.adjusted = now
		switch gone := d.tokens - d.left; {
		case gone == d.tokens:
			d.refuse = min(1, d.refuse+d.more)
		case float64(gone) <= math.Round(float64(d.tokens)*d.ratio):
			d.refuse = max(0, d.refuse-d.less)
		}
	}
	return d.refuse
}

// state is for the metrics: tokens that are gone, and the chance to be refused.
func (d *connectionThrottle) state() (gone int, refuse float64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.tokens - d.left, d.refuse
}

// requestThrottle is how long a request may wait for the engine, and what is done about it.
type requestThrottle struct {
	inProcess int   // requests that may be prepared and not applied; 0: no limit
	refuseMs  int64 // one that waited longer is refused; 0: none is
	drop      bool  // with a limit: requests that nobody waits for any more are dropped
	ended     bool  // that is when the connection has ended,
	late      bool  // or when they waited longer than the session's timeout
}

func newRequestThrottle(z *zoocfg.Config) requestThrottle {
	return requestThrottle{
		inProcess: z.Int(zksetting.RequestThrottleMaxRequests), refuseMs: z.Long(zksetting.ThrottledOpWaitTime),
		drop: z.Bool(zksetting.RequestThrottleDropStale), ended: z.Bool(zksetting.RequestStaleConnectionCheck),
		late: z.Bool(zksetting.RequestStaleLatencyCheck),
	}
}

// shed drops or refuses a request that has waited too long, and reports whether it did.
func (e *engine) shed(o *op) bool {
	p := &e.s.opts.throttle
	if p.inProcess == 0 && p.refuseMs == 0 {
		return false
	}
	if o.kind != opWrite || o.req.Op == jute.OpCloseSession {
		return false
	}
	c, waited := o.conn, e.s.clock.now()-o.at
	if p.inProcess > 0 {
		e.s.metrics.QueueTime.Observe(waited)
		c.mu.Lock()
		stale := p.ended && c.dead.Load() || p.late && waited > int64(c.timeout)
		c.mu.Unlock()
		if stale {
			e.s.metrics.Stale.Inc()
		}
		if stale && p.drop {
			e.s.metrics.StaleDropped.Inc()
			e.discard(o)
			return true
		}
	}
	if p.refuseMs == 0 || waited <= p.refuseMs || o.req.Op == jute.OpCreateSession {
		return false
	}
	e.s.metrics.ThrottledOps.Inc()
	e.reply(o, jute.ThrottledOp)
	return true
}

// retire takes a client's request out of the pipeline's counts.
func (s *Server) retire(o *op) {
	s.outstanding.Add(-1)
	s.releaseLarge(o)
}

// reserveLarge counts a large frame against largeRequestMaxBytes, or reports false if it does not fit.
func (c *conn) reserveLarge(n int) bool {
	limit := c.s.opts.large
	if limit < 0 || n <= limit {
		return true
	}
	if c.s.large.Load()+int64(n) > c.s.opts.largeSum {
		c.s.metrics.LargeRejected.Inc()
		return false
	}
	if c.w-c.r-4 >= n { // it is all there
		c.s.large.Add(int64(n))
		c.large = n
	}
	return true
}

// releaseLarge undoes reserveLarge.
func (s *Server) releaseLarge(o *op) {
	if o.large > 0 {
		s.large.Add(-int64(o.large))
		o.large = 0
	}
}
