package ensemble

import (
	"bytes"
	"slices"

	"github.com/kalda/kalda/internal/core/zab"
	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/format/jute"
)

// op is one request in the pipeline. It came from a client, from a learner, or from the server itself.
type op struct {
	kind      opKind
	conn      *conn      // set if the request came from a client of this server
	link      zab.LinkID // set if a learner forwarded the request
	req       ztree.Request
	body      []byte // req.Body as the client sent it
	buffer    []byte // empty, with body inside its capacity; see newWriteOp
	kept      ztree.ApplyHint
	q         *query // set for an opQuery
	arrivedAt int64  // when it arrived, on the server's clock

	timeout      int32 // the timeout that a new or resumed session asks for
	largeBytes   int   // its size, if it counts against largeRequestMaxBytes
	countedBytes int   // its part of clientMemory.writes

	set jute.SetDataRequest // req.Body of the most frequent request, to save an allocation
}

type opKind uint8

const (
	opWrite  opKind = iota // a write or a sync
	opResume               // a client reconnects to its session
	opQuery                // waits only for the earlier requests of its connection
)

// newWriteOp copies a client's request. A setData transaction is its request between a header and a digest,
// so the copy leaves room for those, and the transaction is encoded in place.
func newWriteOp(body []byte) *op {
	var header [jute.TxnHeaderSize]byte
	var digest [jute.TxnDigestSize]byte
	buffer := bytes.Join([][]byte{header[:], body, digest[:]}, nil)
	return &op{buffer: buffer[:0], body: buffer[len(header):][:len(body)]}
}

func (o *op) decode(t jute.OpCode, d *jute.Decoder) (jute.Record, error) {
	if t != jute.OpSetData {
		return jute.DecodeRequest(t, d)
	}
	o.set.Decode(d)
	return &o.set, d.Err()
}

func createSessionOp(id jute.SessionID, timeout int32, owner ztree.Owner) *op {
	body := &jute.CreateSessionTxn{Timeout: timeout}
	return &op{
		req:  ztree.Request{Session: id, Op: jute.OpCreateSession, Body: body, Owner: owner},
		body: body.Append(nil), timeout: timeout,
	}
}

// maxInFlightBytes bounds the requests that are proposed or forwarded and not yet applied.
const maxInFlightBytes = 16 << 20

// canDispatch reports whether the limits on requests in flight let the next request leave the queue.
func (e *engine) canDispatch() bool {
	switch limit := min(maxInFlightBytes, e.s.opts.assuredQueued/4); {
	case e.restoring:
		return false
	case e.leader != nil:
		return len(e.leader.proposed) < e.s.opts.maxInFlight && e.leader.bytes < limit &&
			e.disk.backlog < 2*limit && e.node.CanPropose()
	case e.learner != nil:
		return e.learner.count < e.s.opts.maxInFlight && e.learner.bytes < limit
	}
	return true
}

// dispatchQueue proposes or forwards the waiting requests, as far as there is room and time.
func (e *engine) dispatchQueue() {
	if len(e.queue) == 0 {
		return
	}
	n := 0
	for start := e.work; n < len(e.queue) && e.canDispatch() && e.work-start < maxTurnWork; n++ {
		e.work++
		e.dispatch(e.queue[n])
	}
	e.queue = slices.Delete(e.queue, 0, n)
	if len(e.queue) > 0 && e.s.opts.throttle.maxInProcess > 0 {
		e.s.metrics.ThrottleWaits.Inc()
	}
	if n > 0 {
		e.s.metrics.PrepTime.ObserveMs(e.s.clock.elapsed() - e.now)
	}
}

func (e *engine) dispatch(o *op) {
	switch {
	case o.conn == nil:
		if e.leader != nil {
			e.leader.handle(o)
		}
	case o.conn.service != e.s.service.Load():
		e.discard(o)
	case e.shed(o):
	case o.conn.fenced:
		e.discard(o)
	case e.handleLocally(o):
	default:
		e.replicate(o)
	}
}

func (e *engine) replicate(o *op) {
	if e.leader != nil {
		e.leader.handle(o)
	} else {
		e.learner.forward(o)
	}
}

// discard drops a request unanswered and disconnects its client, to whom the outcome is unknown. The
// connection's later requests are dropped too, so those that take effect are a prefix of those sent.
func (e *engine) discard(o *op) {
	if o.conn != nil {
		o.conn.fenced = true
		e.s.retire(o)
		o.conn.disconnect()
	}
}

// reply answers a request that has no transaction, once the earlier ones of its connection are answered.
func (e *engine) reply(o *op, code jute.Code) {
	c := o.conn
	c.mu.Lock()
	if len(c.fifo) == 0 { // The connection has ended.
		c.mu.Unlock()
		e.s.retire(o)
		return
	}
	e.s.releaseBytes(o)
	o.kind, o.q = opQuery, &query{xid: o.req.Cxid, op: o.req.Op, body: o.body, code: code}
	e.stage(c, e.tree.Zxid())
	c.mu.Unlock()
	e.appliedAt = e.nowMs()
	e.release()
}

// SessionPacket implements zab.StateMachine.
func (e *engine) SessionPacket(link zab.LinkID, p jute.Packet) error {
	if e.leader != nil {
		return e.leader.onPacket(link, p)
	}
	return e.learner.onPacket(p)
}
