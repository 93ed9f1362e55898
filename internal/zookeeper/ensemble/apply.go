package ensemble

import (
	"slices"

	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/zookeeper/metrics"
)

// applier is the part of the engine that owns the tree. It applies transactions, stages the notifications and
// replies that they cause, and releases those once the View is published.
type applier struct {
	s         *Server
	tree      *ztree.Tree
	digests   digestLog
	appliedAt int64 // when the current chunk began, on the server's clock
	work      int   // the work done so far, in the units of maxTurnWork

	staged       []*conn // the connections that have bytes in conn.staged
	toDisconnect []*conn // the connections to disconnect after the next release

	// These are counted here, and added to the shared metrics once for each chunk.
	written          metrics.Tally
	latency, updates obs.Streak
	replies          int64

	reader   queryReader
	frame    []byte
	watchers []*conn
}

func newApplier(s *Server) applier { return applier{s: s, written: metrics.Tally{Writes: true}} }

// apply applies a transaction to the tree. o is its request, or nil if another server received that. The
// caller holds watchMu.
func (a *applier) apply(txn *jute.Txn, kept ztree.ApplyHint, o *op) {
	r := a.tree.ApplyPlanned(txn, kept)
	a.s.checkDigest(a.tree, txn, &a.digests)
	a.work += 1 + len(r.Changes)
	for i := range r.Changes {
		c := &r.Changes[i]
		a.s.metrics.Namespaces.Count(&a.written, c.Path, len(c.Path)+c.Size)
		for _, n := range a.s.watches.Trigger(r.Header.Zxid, c) {
			a.stageNotification(&n)
		}
	}
	if o != nil && o.conn != nil {
		if a.s.opts.audit {
			a.s.auditWrite(o, r)
		}
		a.stageReply(o, r)
	}
}

// With at least minSharedWatchers watchers, they share the bytes of a notification instead of taking a buffer
// each.
const minSharedWatchers = 16

// stageNotification stages an event for the watchers that may read its node.
func (a *applier) stageNotification(n *ztree.Notification) {
	a.frame = beginReply(a.frame[:0], jute.XidNotification, n.Zxid, jute.OK)
	a.frame = endFrame(n.Event.Append(a.frame), 0)
	t := &a.s.conns
	t.mu.RLock()
	a.watchers = a.watchers[:0]
	for _, id := range n.Watchers {
		if c := t.byID[int64(id)]; c != nil {
			a.watchers = append(a.watchers, c)
		}
	}
	t.mu.RUnlock()
	a.work += len(a.watchers)
	view := a.s.View()
	var shared []byte
	if len(a.watchers) >= minSharedWatchers && len(a.frame) < smallBuf { // Larger buffers return to the pool.
		shared = slices.Clip(slices.Clone(a.frame))
	}
	for _, c := range a.watchers {
		if !view.Permits(n.ACL, jute.PermRead, c.identities()) {
			continue
		}
		c.mu.Lock()
		if a.stage(c, n.Zxid) {
			if c.staged == nil && shared != nil {
				c.staged = shared
			} else {
				c.staged = appendOut(c.staged, a.frame)
			}
			c.killIfOverflowing() // One closeSession can cause any number of notifications.
			c.stats.sent++
			a.s.metrics.Sent.Add(1)
			a.s.metrics.WatchBytes.Add(int64(len(a.frame)))
		}
		c.mu.Unlock()
	}
	a.s.metrics.CountNotifications(n.Event.Type, int64(len(a.watchers)))
	clear(a.watchers)
}

// stage lists a connection for the next release, or reports false if it has ended or is closing, and so may
// have missed changes (see beginReading). The caller holds c.mu.
func (a *applier) stage(c *conn, zxid jute.Zxid) bool {
	if c.closing || c.dead.Load() {
		return false
	}
	if !c.inStagedList {
		c.inStagedList, c.stagedZxid = true, zxid
		a.staged = append(a.staged, c)
	}
	return true
}

// stageReply stages the reply to a write, and the replies to the reads that waited behind it.
func (a *applier) stageReply(o *op, r *ztree.Result) {
	c := o.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if !a.stage(c, r.Header.Zxid) {
		a.s.metrics.StaleReplies.Inc()
		return
	}
	c.traceWrite(o, r)
	if r.SessionMoved() || c.fifo[0] != o { // Once a request goes unanswered, so must all later ones.
		a.toDisconnect = append(a.toDisconnect, c)
		return
	}
	c.popRequest()
	if c.staged == nil {
		c.staged = getWriteBuf()
	}
	at := len(c.staged)
	if o.req.Op == jute.OpCreateSession {
		c.staged = c.appendConnected(c.staged, o.req.Session)
	} else {
		c.staged = endFrame(r.AppendResponse(beginReply(c.staged, o.req.Cxid, r.Header.Zxid, r.Code)), at)
	}
	a.reader.sizes.Observe(int64(len(c.staged) - at - 4))
	a.updates.Observe(&a.s.metrics.UpdateLatency, a.appliedAt-o.arrivedAt)
	a.countReply(c, o.req.Op, o.req.Cxid, o.arrivedAt)
	for c.readIsNext() && !c.killIfOverflowing() {
		c.staged = a.answerRead(c, c.staged)
	}
}

// answerRead appends the reply to a connection's oldest request, from the tree as it is now: a View for each
// such read would make every following write copy its path. The caller holds watchMu and c.mu.
func (a *applier) answerRead(c *conn, dst []byte) []byte {
	o := c.popRequest()
	a.countReply(c, o.q.op, o.q.xid, o.arrivedAt)
	at := len(dst)
	dst = a.s.answer(&a.reader, dst, c, o.q, a.tree.Peek())
	a.work += 1 + (len(dst)-at)>>10
	return dst
}

func (a *applier) countReply(c *conn, op jute.OpCode, xid int32, arrived int64) {
	if c.observer != nil {
		c.observer.ObserveReply(int32(op))
	}
	ms := max(0, a.appliedAt-arrived)
	c.stats.recordReply(op, xid, a.tree.Zxid())
	c.stats.recordLatency(a.s.clock.wall(a.appliedAt), 1, ms)
	a.latency.Observe(&a.s.metrics.Latency, ms)
	a.replies++
}

func (a *applier) flushMetrics() {
	m := &a.s.metrics
	a.reader.flushMetrics(m)
	a.written.Flush()
	a.latency.Flush(&m.Latency)
	a.updates.Flush(&m.UpdateLatency)
	m.Sent.Add(a.replies)
	a.replies = 0
}

// The engine writes to at most maxInlineSends sockets itself. More are left to goroutines, which take
// sendsPerGoroutine each.
const (
	maxInlineSends    = 4
	sendsPerGoroutine = 64
)

// release sends the staged bytes. The published View must already contain the changes that they report.
func (a *applier) release() {
	a.flushMetrics() // A client that has its reply finds it counted.
	for _, c := range a.staged {
		a.releaseTo(c)
	}
	if len(a.staged) <= maxInlineSends {
		sendTo(a.staged)
	} else {
		for part := range slices.Chunk(slices.Clone(a.staged), sendsPerGoroutine) {
			go sendTo(part)
		}
	}
	for _, c := range a.toDisconnect {
		c.disconnect()
	}
	clear(a.staged)
	a.staged, a.toDisconnect = a.staged[:0], nil
	a.s.conns.unthrottle(a.s)
}

func sendTo(conns []*conn) {
	for _, c := range conns {
		c.flush()
		c.unpark()
	}
}

func (a *applier) releaseTo(c *conn) {
	c.mu.Lock()
	if c.readIsNext() { // It was queued after the staging, and may set a watch.
		c.mu.Unlock()
		a.s.watchMu.Lock()
		defer a.s.watchMu.Unlock()
		c.mu.Lock()
		for c.readIsNext() && !c.killIfOverflowing() {
			c.staged = a.answerRead(c, c.staged)
		}
		a.flushMetrics()
	}
	c.inStagedList = false
	c.releaseStaged()
	if c.popped > 0 {
		c.markHeard() // Its pings may not have been read while it waited.
	}
	c.pending.Add(int32(-c.popped))
	c.popped = 0
	c.killIfOverflowing()
	c.mu.Unlock()
}

// killIfOverflowing ends a connection that has too much unsent output, and reports whether it has that much.
// The caller holds mu.
func (c *conn) killIfOverflowing() bool {
	uncounted := len(c.held) + len(c.staged)
	unsent := len(c.out) + uncounted
	if unsent <= c.s.opts.assuredOut {
		return false
	}
	if c.dead.Load() {
		return true
	}
	if unsent <= c.s.opts.maxOut && c.reserveOutput(uncounted) {
		return false
	}
	c.s.log.Warn("closing connection: its unsent replies and notifications exceed kalda.maxOutgoingBytes or the free memory",
		"remote", c.remote, "session", c.session, "bytes", unsent, "limit", c.s.opts.maxOut)
	c.kill()
	return true
}
