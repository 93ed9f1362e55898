package ensemble

import (
	"slices"

	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/format/jute"
)

// chunk is how many transactions are applied between two Views: who wants to set a watch waits no longer
// than for that.
const chunk = 256

// apply does what a committed batch says, and gathers whom to answer.
func (h *head) apply(b *batch) {
	for from := 0; from < len(b.ops); from += chunk {
		ops := b.ops[from:min(from+chunk, len(b.ops))]
		h.now = h.s.clock.now()
		h.s.watchMu.Lock()
		for _, o := range ops {
			if h.applyOne(o) {
				b.gone = append(b.gone, o)
			}
			h.s.unload(o)
		}
		h.s.view.Store(h.tree.View())
		h.s.watchMu.Unlock()
		h.s.outstanding.Add(-int64(len(ops)))
		h.release(&b.answers)
		if from+chunk < len(b.ops) {
			now := b.answers
			b.answers = answers{}
			go now.deliver() // who has an answer goes on meanwhile
		}
	}
	h.s.metrics.Commits.Add(int64(len(b.ops)))
	h.s.table.unthrottle(h.s)
	if b.roll {
		h.s.snaps.begin(h.s.View())
	}
}

// applyOne changes the tree and stages what that has to say to whom; gone: a session has ended.
func (h *head) applyOne(o *op) (gone bool) {
	if o.conn != nil && h.s.opts.patience.refuseMs > 0 {
		h.catchUp(o)
	}
	r := h.tree.ApplyPlanned(o.txn, o.kept)
	zxid := r.Header.Zxid
	h.s.compare(h.tree, o.txn)
	if h.s.opts.digest {
		h.digests.note(zxid, h.tree)
	}
	for i := range r.Changes {
		c := &r.Changes[i]
		h.s.metrics.Namespaces.Count(&h.written, c.Path, len(c.Path)+c.Size)
		for _, n := range h.s.watches.Trigger(zxid, &r.Changes[i]) {
			h.notify(&n)
		}
	}
	if o.conn != nil {
		h.answer(o, r)
	}
	return r.Header.Type == jute.OpCloseSession
}

// forget removes the sessions that a batch has ended, and disconnects who serves one that he didn't end
// himself: it has expired, or was closed by who served it before.
func (h *head) forget(gone []*op) {
	for _, o := range gone {
		id := o.txn.Header.ClientID
		if _, alive := h.s.View().SessionTimeout(id); alive {
			continue // in a tree that has replaced the one it ended in
		}
		if c := h.owners[id]; c != nil && c != o.conn {
			c.kill()
		}
		h.sessions.Remove(id)
		delete(h.owners, id)
	}
}

// manyTold connections get one and the same bytes of a notification, not a buffer each.
const manyTold = 16

// notify stages a notification for all that may read what it is about.
func (h *head) notify(n *ztree.Notice) {
	h.frame = beginReply(h.frame[:0], jute.XidNotification, n.Zxid, jute.OK)
	h.frame = endFrame(n.Event.Append(h.frame), 0)
	t := &h.s.table
	t.mu.RLock()
	h.told = h.told[:0]
	for _, id := range n.Watchers {
		if c := t.byID[int64(id)]; c != nil {
			h.told = append(h.told, c)
		}
	}
	t.mu.RUnlock()
	view := h.s.View()
	var shared []byte // of many connections, which mostly have nothing else to be sent
	if len(h.told) >= manyTold {
		shared = slices.Clip(slices.Clone(h.frame))
	}
	for _, c := range h.told {
		if !view.Permits(n.ACL, jute.PermRead, c.identities()) {
			continue
		}
		c.mu.Lock()
		if h.stage(c, n.Zxid) {
			if c.next == nil && shared != nil {
				c.next = shared
			} else {
				c.next = appendOut(c.next, h.frame)
			}
			c.stats.sent++
			h.s.metrics.Sent.Add(1)
			h.s.metrics.WatchBytes.Add(int64(len(h.frame)))
		}
		c.mu.Unlock()
	}
	h.s.metrics.CountNotifications(n.Event.Type, int64(len(h.told)))
	clear(h.told)
}

// stage prepares c.next for something about a transaction; false: nobody is there any more. The caller holds
// c.mu.
func (h *head) stage(c *conn, zxid jute.Zxid) bool {
	if c.dead.Load() {
		return false
	}
	if !c.touched {
		c.touched, c.nextZxid = true, zxid
		h.touched = append(h.touched, c)
	}
	return true
}

// answer stages the reply to a request, and those to the reads that waited behind it.
func (h *head) answer(o *op, r *ztree.Result) {
	c := o.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if !h.stage(c, r.Header.Zxid) {
		h.s.metrics.StaleReplies.Inc()
		return
	}
	now, before := h.now, len(c.next)
	c.pop()
	c.popped++
	if c.next == nil {
		c.next = takeBuf()
	}
	h.updates.Observe(&h.s.metrics.UpdateLatency, now-o.at)
	switch {
	case o.req.Op == jute.OpCreateSession:
		c.next = c.connected(c.next, o.req.Session, o.req.Body.(*jute.CreateSessionTxn).Timeout)
	case r.Moved():
		h.ended = append(h.ended, c)
		return
	default:
		at := len(c.next)
		c.next = beginReply(c.next, o.req.Cxid, r.Header.Zxid, r.Code)
		c.next = endFrame(r.Response(c.next), at)
	}
	h.rd.sizes.Observe(int64(len(c.next) - before - 4))
	h.answered(c, o.req.Op, replied{o.req.Cxid, r.Header.Zxid, now - o.at})
	if o.req.Op == jute.OpCloseSession {
		c.closing = true
		return
	}
	h.answerReads(c)
}

// replied is what is noted of a reply.
type replied struct {
	xid  int32
	zxid jute.Zxid
	ms   int64 // that it took
}

// answered notes a reply of the head's. The caller holds c.mu.
func (h *head) answered(c *conn, op jute.OpCode, r replied) {
	c.stats.answered(op, r.xid, r.zxid)
	c.stats.took(h.s.clock.wall(h.now), 1, r.ms)
	h.latency.Observe(&h.s.metrics.Latency, r.ms)
	if op != h.op {
		h.count()
		h.op = op
	}
	h.ops++
}

// count adds to the shared counters what was counted here.
func (h *head) count() {
	m := &h.s.metrics
	h.rd.count(m)
	h.latency.Flush(&m.Latency)
	h.updates.Flush(&m.UpdateLatency)
	m.Sent.Add(h.ops)
	h.ops = 0
}

// answerReads stages the replies to the reads that are first in a connection's line. The caller holds c.mu.
func (h *head) answerReads(c *conn) {
	for len(c.fifo) > 0 && c.fifo[0].kind == opQuery && len(c.next) <= h.s.opts.maxOut {
		q := c.pop()
		c.popped++
		c.next = h.s.answer(&h.rd, c.next, c, &q.q, h.tree.Peek())
		h.answered(c, q.q.op, replied{q.q.xid, h.tree.Zxid(), h.now - q.at})
	}
}

// catchUp answers what was refused before o came, and the reads behind that, which don't see what o does.
func (h *head) catchUp(o *op) {
	c := o.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.fifo) > 0 && c.fifo[0] != o && h.stage(c, o.txn.Header.Zxid) {
		h.answerReads(c)
	}
}

// release lets go of what is staged, now that the View has it. To send it takes no head.
func (h *head) release(to *answers) {
	h.count() // whoever has an answer finds it counted
	h.written.Flush()
	for _, c := range h.touched {
		h.free(c)
	}
	h.count()
	to.conns, h.touched = h.touched, to.conns[:0]
	to.ended, h.ended = h.ended, to.ended[:0]
}

// answers are connections that have something to be sent, and those that are disconnected then.
type answers struct{ conns, ended []*conn }

// oneSends is how many connections one goroutine sends to: more are sent to by several, so that all are told
// as soon as can be, and others are heard in between.
const oneSends = 64

func (a *answers) deliver() {
	if len(a.conns) > oneSends && len(a.ended) == 0 {
		for part := range slices.Chunk(a.conns, oneSends) {
			go send(part)
		}
		a.conns = nil
		return
	}
	send(a.conns)
	for _, c := range a.ended {
		c.kill()
	}
	clear(a.conns)
	clear(a.ended)
}

func send(to []*conn) {
	for _, c := range to {
		c.flush(false)
		c.rouse()
	}
}

func (h *head) free(c *conn) {
	c.mu.Lock()
	c.touched = false
	c.moveNext()
	// What came after the staging found a write unreleased, and waits.
	for len(c.fifo) > 0 && c.fifo[0].kind == opQuery && !c.closing && len(c.out) <= h.s.opts.maxOut {
		q := c.pop()
		c.popped++
		c.mu.Unlock()
		h.late(c, q)
		c.mu.Lock()
	}
	if c.popped > 0 && c.heard.Load() < h.now {
		c.heard.Store(h.now) // it may not have been read while it waited for us
	}
	c.pending.Add(int32(-c.popped)) // under the lock: whoever queues looks at it there
	c.popped = 0
	tooMuch := len(c.out) > h.s.opts.maxOut
	c.mu.Unlock()
	if tooMuch {
		h.s.log.Warn("closing connection: it doesn't read what it gets", "remote", c.remote,
			"session", c.session, "waiting", h.s.opts.maxOut)
		c.kill()
	}
}

// late answers a read that joined its line while the write before it was being released.
func (h *head) late(c *conn, o *op) {
	s := h.s
	locked := o.q.watching()
	if locked {
		s.watchMu.Lock()
		defer s.watchMu.Unlock()
	}
	buf := s.answer(&h.rd, takeBuf(), c, &o.q, s.View())
	c.mu.Lock()
	c.out = appendOut(c.out, buf)
	h.answered(c, o.q.op, replied{o.q.xid, s.View().Zxid(), s.clock.now() - o.at})
	c.mu.Unlock()
	giveBuf(buf)
}
