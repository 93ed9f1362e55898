package wire

import (
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Request is one request. Its Serve function answers it exactly once, at once or later and from any
// goroutine, with one of Reply, ReplyRaw, Begin+End, NoReply or Close; or it parks it with Park and answers
// when resumed. After answering, or after handing it to another goroutine, it must not touch the Request
// again.
type Request struct {
	Conn          *Conn
	Key, Version  int16
	CorrelationID int32
	ClientID      string
	Received      time.Time // when its bytes had arrived
	Size          int       // bytes of the frame
	// Body is the frame after the header. It aliases the connection's buffer: valid, and free to be changed,
	// until Serve returns. Decode makes a copy, and so must a handler that keeps parts of it.
	Body []byte

	namesTopics bool // see recentReplySize

	api    *API
	state  atomic.Int32
	began  time.Time      // when Serve was called; kept where there are quotas
	busy   atomic.Int64   // ns that Serve took, 0 until it returned
	resume func(*Request) // while parked with Park
	late   Out            // a reply that came while the connection was writing those before it
}

// The states of a Request.
const (
	pending   int32 = iota
	flushing        // unanswered, and the connection is writing the replies before it
	replying        // between Begin and End
	done            // answered
	abandoned       // the connection is gone: a late reply is dropped
)

// Decode reads the body into req, whose version it sets. req owns its bytes. If Decode returns false,
// the connection is closing and the request needs no answer. Only Serve may call it.
func (r *Request) Decode(req kmsg.Request) bool {
	req.SetVersion(r.Version)
	if !r.Conn.reserveDecoding(len(r.Body)) {
		return false
	}
	body := append([]byte(nil), r.Body...)
	if err := req.ReadFrom(body); err != nil {
		r.Close("body of " + kmsg.NameForKey(r.Key) + " can't be read: " + err.Error())
		return false
	}
	return true
}

// Reply answers with resp, at the request's version.
func (r *Request) Reply(resp kmsg.Response) {
	resp.SetVersion(r.Version)
	r.throttle(resp)
	r.ReplyRaw(resp.AppendTo)
}

// ReplyRaw answers with the body that fn appends.
func (r *Request) ReplyRaw(fn func(dst []byte) []byte) {
	o := r.Begin()
	o.B = fn(o.B)
	r.End(o)
}

// Begin starts a reply: what is then appended to it is the body. End finishes it.
func (r *Request) Begin() *Out {
	var o *Out
	switch r.claimAnswer() {
	case pending:
		r.Conn.ensureReplyBuffer()
		o = &r.Conn.out
	case flushing:
		o = &r.late
	default:
		return new(Out) // The request is abandoned or answered, so this is never sent.
	}
	o.start, o.firstFile, o.external, o.copied, o.wanted = len(o.B), len(o.files), 0, 0, true
	o.B = appendReplyHeader(o.B, r.Key, r.Version, r.CorrelationID)
	return o
}

// appendReplyHeader appends room for the frame's size, and the response header.
func appendReplyHeader(b []byte, key, version int16, correlationID int32) []byte {
	b = binary.BigEndian.AppendUint32(append(b, 0, 0, 0, 0), uint32(correlationID))
	if flexible(key, version) && key != keyApiVersions {
		b = append(b, 0)
	}
	return b
}

// End finishes the reply that Begin returned.
func (r *Request) End(o *Out) {
	if !o.wanted {
		o.discard()
		return
	}
	c := r.Conn
	binary.BigEndian.PutUint32(o.B[o.start:], uint32(len(o.B)-o.start-4+o.external))
	if isFetch(r.Key) || isListing(r.Key) {
		c.learnReplySize(r, o.requiredMemory())
	}
	if o.borrowed != nil && (o == &r.late || !c.listening.Load() || c.failure != "" || !c.sendDirect()) {
		o.copyBorrowed()
	}
	r.finish()
}

// claimAnswer takes the right to answer, and returns the previous state. Unless that is pending or flushing,
// the request is answered or abandoned already.
func (r *Request) claimAnswer() int32 {
	for {
		state := r.state.Load()
		if state != pending && state != flushing || r.state.CompareAndSwap(state, replying) {
			return state
		}
	}
}

// NoReply finishes a request that has no answer (Produce with acks=0).
func (r *Request) NoReply() {
	if state := r.claimAnswer(); state == pending || state == flushing {
		r.finish()
	}
}

// Close finishes the request by closing its connection, after the replies before it are out, and logs why.
func (r *Request) Close(reason string) {
	if state := r.claimAnswer(); state == pending || state == flushing {
		r.Conn.failure = reason
		r.finish()
	}
}

// finish ends the request, whose answer is complete. After it, r may be in use for another one.
func (r *Request) finish() {
	c := r.Conn
	m := &c.srv.cfg.Metrics.Requests[r.Key]
	m.Count.Inc()
	m.Total.ObserveDuration(time.Since(r.Received))
	unsent := c.listening.Load() && (c.failure != "" || len(c.out.B) > 0 && !c.sendDirect())
	c.waiting.Store(false)
	r.state.Store(done)
	if unsent {
		c.interrupt()
	} else {
		c.signal()
	}
}

// Park keeps the request unanswered: resume is called when Wake or Resume was called or until has come (zero:
// never), until the request is answered. Serve and resume never run at the same time, so what they share
// needs no lock. When Gone, resume must let go of what it holds and return.
func (r *Request) Park(until time.Time, resume func(*Request)) {
	r.resume = resume
	if !until.IsZero() {
		r.Conn.alarm(time.Until(until))
	}
}

// Waker is what wakes or resumes a parked request. It may be called from any goroutine, also too late or too
// often: resume must check what it waited for.
func (r *Request) Waker() *Conn { return r.Conn }

// Offered is what Conn.Offer gave to the resume that runs now; nil if nothing did.
func (r *Request) Offered() any { return r.Conn.offered }

// Gone tells resume that nobody waits for the answer any more: the connection is closed or closing.
func (r *Request) Gone() bool { return r.Conn.gone }
