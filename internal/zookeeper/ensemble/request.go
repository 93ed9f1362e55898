package ensemble

import (
	"bytes"

	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/format/jute"
)

// process handles the buffered frames. It reports false to end the connection.
func (c *conn) process() bool {
	for {
		b, ok := c.frame()
		if !ok {
			return false
		}
		if b == nil {
			return true
		}
		if len(b) < jute.RequestHeaderSize {
			c.closeReason = "a frame of " + itoa(len(b)) + " bytes is no request"
			return false
		}
		c.rd.dec.Reset(b)
		var h jute.RequestHeader
		h.Decode(&c.rd.dec)
		if !c.handle(h, b[jute.RequestHeaderSize:]) {
			return false
		}
		if c.large > 0 { // not of a write: it is its op's by now
			c.s.large.Add(-int64(c.large))
			c.large = 0
		}
		if !c.admit(h) {
			return false
		}
	}
}

// handle takes one request; false ends the connection.
func (c *conn) handle(h jute.RequestHeader, body []byte) bool {
	switch {
	case h.Type == jute.OpAuth:
		return c.onAuth(h, body)
	case h.Type == jute.OpSASL:
		return c.onSASL(h, body)
	case !c.admitted:
		return c.rejectUnauthenticated(h)
	case isWrite(h.Type), h.Type == jute.OpSync && !c.s.zoo.Standalone:
		return c.onWrite(h, body)
	case isRead(h.Type):
		return c.onRead(query{xid: h.Xid, op: h.Type, body: body})
	}
	c.closeReason = "a request of unknown type " + itoa(int(h.Type))
	c.reply(h.Xid, -1, jute.Unimplemented, nil)
	return false
}

func isWrite(op jute.OpCode) bool {
	switch op {
	case jute.OpCreate, jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL, jute.OpDelete, jute.OpSetData,
		jute.OpSetACL, jute.OpMulti, jute.OpReconfig, jute.OpCloseSession:
		return true
	}
	return false
}

func isRead(op jute.OpCode) bool {
	switch op {
	case jute.OpExists, jute.OpGetData, jute.OpGetACL, jute.OpGetChildren, jute.OpGetChildren2, jute.OpSync,
		jute.OpPing, jute.OpMultiRead, jute.OpCheckWatches, jute.OpRemoveWatches, jute.OpSetWatches,
		jute.OpSetWatches2, jute.OpAddWatch, jute.OpGetEphemerals, jute.OpGetAllChildrenNumber, jute.OpWhoAmI:
		return true
	}
	return false
}

// onWrite queues a request for the engine. A malformed one is answered like a read, and gets no zxid.
func (c *conn) onWrite(h jute.RequestHeader, body []byte) bool {
	d := &c.rd.dec
	o := newWriteOp(body)
	d.Reset(o.body)
	d.Alias(false)
	record, err := o.decode(h.Type, d)
	if d.Reset(nil); err != nil {
		return c.onRead(query{xid: h.Xid, op: h.Type, code: jute.MarshallingError})
	}
	o.conn, o.at, o.large = c, c.now, c.large
	c.large = 0
	o.req = ztree.Request{
		Session: c.session, Cxid: h.Xid, Op: h.Type, Body: record, Auth: c.identities(),
		Owner: ztree.Owner(c.id),
	}
	if c.directCount > 0 { // replies that come before this one's
		c.merge()
	}
	c.mu.Lock()
	if len(c.fifo) == 0 {
		c.maxWrite = 0
	}
	c.fifo, c.maxWrite = append(c.fifo, o), max(c.maxWrite, len(body))
	c.pending.Add(1)
	c.mu.Unlock()
	c.s.outstanding.Add(1)
	c.ops = append(c.ops, o)
	if h.Type != jute.OpCloseSession {
		return true
	}
	c.send() // Requests after closeSession are not read.
	c.park(func() bool { return c.pending.Load() == 0 })
	return false
}

// onRead answers a read, or queues it behind the connection's unanswered writes. An expensive one would hold
// up the engine there, so the connection waits for those writes and answers it itself.
func (c *conn) onRead(q query) bool {
	q.auth = c.identities()
	if c.pending.Load() > 0 {
		if q.expected = c.estimateReply(&q); q.expected < maxUnsent && c.large == 0 && c.queue(q) {
			return true
		}
		if c.send(); !c.park(func() bool { return c.pending.Load() == 0 }) {
			return false
		}
	}
	if !c.answerDirectly(&q) {
		return false
	}
	if q.op == jute.OpGetAllChildrenNumber { // Its replies take too long to wait for a buffer full of them.
		c.send()
	}
	return true
}

// answerDirectly reports false, and does not answer, if the connection is closing.
func (c *conn) answerDirectly(q *query) bool {
	if q.watching() {
		c.rd.lockWatches(c.s)
		defer c.rd.unlockWatches()
	}
	if c.directView != nil && c.directView != c.s.View() || len(c.direct) > largeBuf {
		c.merge()
	}
	if c.directView == nil {
		if !c.beginReading() {
			return false
		}
		c.direct = takeBuf()
	}
	c.direct = c.s.answer(&c.rd, c.direct, c, q, c.directView)
	c.directOp, c.directXid = q.op, q.xid
	c.directCount++
	return true
}

// queue puts a read behind the connection's unanswered writes. It reports false if there are none any more.
func (c *conn) queue(q query) bool {
	q.body = bytes.Clone(q.body)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending.Load() == 0 {
		return false
	}
	c.fifo = append(c.fifo, &op{kind: opQuery, conn: c, q: &q, at: c.now})
	c.expected += q.expected
	c.pending.Add(1)
	c.s.outstanding.Add(1)
	return true
}

// estimateReply guesses the memory that a queued read and its reply take. The engine answers such reads
// without waiting for the client, so backpressure has to come before they are queued.
func (c *conn) estimateReply(q *query) int {
	const entrySize = 128 // of a small reply, or a child's name
	switch q.op {
	case jute.OpGetData, jute.OpGetChildren, jute.OpGetChildren2:
	case jute.OpMultiRead, jute.OpGetEphemerals, jute.OpGetACL, jute.OpGetAllChildrenNumber, jute.OpSetWatches,
		jute.OpSetWatches2, jute.OpWhoAmI:
		return maxUnsent // The request does not tell what it costs.
	default:
		return entrySize + len(q.body)
	}
	c.rd.dec.Reset(q.body)
	c.rd.dec.Alias(true)
	size := 0
	if n, ok := c.s.View().Lookup(c.rd.dec.String()); ok && q.op == jute.OpGetData {
		size = n.DataLen()
	} else if ok {
		if size = n.NumChildren() * entrySize; size < maxUnsent { // Few enough to look for long names.
			size = max(size, n.ChildrenSize())
		}
	}
	return entrySize + len(q.body) + max(size, c.maxWrite)
}

// reply answers a request that does not wait for earlier writes, such as authentication.
func (c *conn) reply(xid int32, zxid jute.Zxid, code jute.Code, body []byte) {
	c.merge()
	b := beginReply(takeBuf(), xid, zxid, code)
	b = endFrame(append(b, body...), 0)
	c.mu.Lock()
	c.out = appendOut(c.out, b)
	c.stats.sent++
	c.mu.Unlock()
	c.s.metrics.Sent.Add(1)
	giveBuf(b)
}

// admit waits while the server is at globalOutstandingLimit and this connection has a request in process.
// Pings, authentication and setWatches are exempt.
func (c *conn) admit(h jute.RequestHeader) bool {
	exempt := h.Xid <= 0 && !isWrite(h.Type) && h.Type != jute.OpSync
	if c.pending.Load() == 0 || c.s.outstanding.Load() < c.s.opts.outstanding || exempt {
		return c.awaitReplyRoom()
	}
	c.send()
	c.s.table.throttle(c)
	return c.park(func() bool {
		return c.pending.Load() == 0 || c.s.outstanding.Load() < c.s.opts.outstanding
	}) && c.awaitReplyRoom()
}
