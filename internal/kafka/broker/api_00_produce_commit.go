package broker

import (
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// notYet is the outcome of a wait for a watermark that has not ended. It is no code of the protocol.
const notYet = 1 << 16

// retainedPerEntry is about how much memory a topic or partition of a deferred request holds.
const retainedPerEntry = 256

// deferReply lets the connection go on to its next request. The reply leaves when the high watermarks have
// passed everything that was appended, written by the goroutine that moved the last of them.
func (q *produce) deferReply(r *wire.Request) {
	q.b.m.ParkedProduce.Add(1)
	q.copyNames()
	q.txn = nil
	conn := q.conn // once waiting is zero, q may be in use for another request
	for i := range q.parts {
		if p := &q.parts[i]; p.awaited {
			p.commit.Store(notYet)
			p.part.Await(p.Epoch, p.End, func(code kerr.Code) {
				p.commit.Store(int32(code))
				if q.waiting.Add(-1) == 0 {
					conn.SendReady()
				}
			})
		}
	}
	deadline := time.Now().Add(time.Duration(q.timeout) * time.Millisecond)
	r.Defer(q, deadline, len(q.names)+retainedPerEntry*(len(q.topics)+len(q.parts)))
}

// copyNames moves the topic names out of the connection's buffer, which the next request overwrites.
func (q *produce) copyNames() {
	if len(q.names) > 0 {
		return
	}
	for i := range q.topics {
		t, start := &q.topics[i], len(q.names)
		q.names = append(q.names, t.name...)
		t.name = q.names[start:]
	}
}

// Ready implements wire.DeferredReply.
func (q *produce) Ready() bool { return q.waiting.Load() == 0 }

// AppendBody implements wire.DeferredReply.
func (q *produce) AppendBody(dst []byte) []byte {
	q.b.m.ParkedProduce.Add(-1)
	for i := range q.parts {
		if p := &q.parts[i]; p.awaited {
			q.endWait(p)
		}
	}
	dst = q.appendResponse(dst)
	if q.Ready() { // otherwise a partition still holds a callback
		q.free()
	}
	return dst
}

// endWait sets a partition's result from how its wait for the high watermark ended.
func (q *produce) endWait(p *producePart) {
	code := p.commit.Load()
	if code == notYet {
		q.b.m.ProduceExpired.Inc()
		code = int32(kerr.RequestTimedOut)
	}
	if p.Code = kerr.Code(code); p.Code != kerr.None {
		p.Base, p.LogStart = -1, -1
	} else if p.part.UnderMinISR() {
		p.Code = kerr.NotEnoughReplicasAfterAppend
	}
}
