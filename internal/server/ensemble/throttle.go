package ensemble

import (
	"math"
	"math/rand/v2"
	"sync"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/format/jute"
)

// door lets connections have a session as long as there are tokens, which come back with time. Beyond that it
// may refuse some by chance, before none is left: the chance grows while there is no token, and shrinks while
// most are there. Both are off by default.
type door struct {
	tokens     int // at most; 0: everybody passes
	fill       int // tokens that come back after each fillMs
	fillMs     int64
	freezeMs   int64 // between two changes of the chance; -1: no chance
	more, less float64
	ratio      float64 // the share of tokens that may be gone while the chance shrinks
	renewed    int     // tokens that a session costs that comes back
	fresh      int     // and a new one
	roll       func() float64

	mu     sync.Mutex
	left   int
	filled int64
	judged int64
	refuse float64
}

func (d *door) init(z *zoocfg.Config) {
	d.tokens, d.fill = z.Int("connection_throttle_tokens"), z.Int("connection_throttle_fill_count")
	d.fillMs = int64(z.Int("connection_throttle_fill_time"))
	d.freezeMs = int64(z.Int("connection_throttle_freeze_time"))
	d.more, d.less = z.Float("connection_throttle_drop_increase"), z.Float("connection_throttle_drop_decrease")
	d.ratio = z.Float("connection_throttle_decrease_ratio")
	d.renewed, d.fresh, d.left, d.roll = 1, 1, d.tokens, rand.Float64
	if z.Bool("connection_throttle_weight_enabled") {
		d.renewed = z.Int("connection_throttle_renew_session_weight")
		d.fresh = z.Int("connection_throttle_global_session_weight")
	}
}

// pass says whether a session may begin, or come back, now.
func (d *door) pass(now int64, comesBack bool) bool {
	if d.tokens == 0 {
		return true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if times := (now - d.filled) / d.fillMs; times > 0 {
		d.left = int(min(int64(d.tokens), int64(d.left)+times*int64(d.fill)))
		d.filled += times * d.fillMs
	}
	if d.freezeMs >= 0 && d.roll() < d.judge(now) {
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

// judge gives the chance to be refused, after it may have changed.
func (d *door) judge(now int64) float64 {
	if now-d.judged > d.freezeMs {
		d.judged = now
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
func (d *door) state() (gone int, refuse float64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.tokens - d.left, d.refuse
}

// patienceOf is how long a request may wait for the head, and what is done about it.
type patienceOf struct {
	inProcess int   // requests that may be prepared and not applied; 0: no limit
	refuseMs  int64 // one that waited longer is refused; 0: none is
	drop      bool  // with a limit: requests that nobody waits for any more are dropped
	ended     bool  // that is when the connection has ended,
	late      bool  // or when they waited longer than the session's timeout
}

func newPatience(z *zoocfg.Config) patienceOf {
	return patienceOf{
		inProcess: z.Int("request_throttle_max_requests"), refuseMs: int64(z.Int("throttled_op_wait_time")),
		drop: z.Bool("request_throttle_drop_stale"), ended: z.Bool("request_stale_connection_check"),
		late: z.Bool("request_stale_latency_check"),
	}
}

// room is how many more requests may be prepared now.
func (h *head) room() int {
	if h.shut {
		return 0
	}
	next, all := h.log.load()
	room := h.s.opts.batch - next
	if limit := h.s.opts.patience.inProcess; limit > 0 {
		room = min(room, limit-all)
	}
	return max(0, room)
}

// overdue deals with a request that waited too long to be done; false: it is to be done.
func (h *head) overdue(o *op) bool {
	p := &h.s.opts.patience
	if p.inProcess == 0 && p.refuseMs == 0 {
		return false
	}
	if o.conn == nil || o.kind != opWrite || o.req.Op == jute.OpCloseSession {
		return false
	}
	c, waited := o.conn, h.s.clock.now()-o.at
	if p.inProcess > 0 {
		h.s.metrics.QueueTime.Observe(waited)
		c.mu.Lock()
		stale := p.ended && c.dead.Load() || p.late && waited > int64(c.timeout)
		c.mu.Unlock()
		if stale {
			h.s.metrics.Stale.Inc()
		}
		if stale && p.drop {
			h.s.metrics.StaleDropped.Inc()
			h.s.leaves(o)
			c.kill()
			return true
		}
	}
	if p.refuseMs == 0 || waited <= p.refuseMs || o.req.Op == jute.OpCreateSession {
		return false
	}
	h.s.metrics.ThrottledOps.Inc()
	h.refuse(o, jute.ThrottledOp)
	return true
}

// refuse answers a request with an error at its place in its connection's line, as a read that fails.
func (h *head) refuse(o *op, code jute.Code) {
	c := o.conn
	c.mu.Lock()
	if len(c.fifo) == 0 { // the connection has ended
		c.mu.Unlock()
		h.s.leaves(o)
		return
	}
	h.s.unload(o)
	o.kind, o.q = opQuery, query{xid: o.req.Cxid, op: o.req.Op, code: code}
	c.mu.Unlock()
	h.mu.Lock()
	h.refused = append(h.refused, c)
	h.mu.Unlock()
	h.callFollower()
}

// pardon answers what was refused and is first in its line now.
func (h *head) pardon() []*conn {
	h.mu.Lock()
	refused := h.refused
	h.refused = nil
	h.mu.Unlock()
	for _, c := range refused {
		h.free(c)
	}
	h.count()
	return refused
}

// leaves counts out a request that is no more.
func (s *Server) leaves(o *op) {
	s.outstanding.Add(-1)
	s.unload(o)
}

// load counts a frame in that is large; false: there are too many such bytes in process.
func (c *conn) load(n int) bool {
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

// unload counts the bytes of a large request out.
func (s *Server) unload(o *op) {
	if o.large > 0 {
		s.large.Add(-int64(o.large))
		o.large = 0
	}
}
