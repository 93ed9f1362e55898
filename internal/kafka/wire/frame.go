package wire

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
)

// process handles every whole request in the read buffer. If it returns false, the connection closes after
// the replies so far are sent.
func (c *Conn) process() bool {
	isNew := c.need == 0
	c.separatedReplies = 0
	for ; c.in != nil; isNew = true {
		b := c.in.b[c.r:c.w]
		c.need = 0
		if len(b) < 4 {
			c.recordPartial(len(b), true)
			return true
		}
		size := int32(binary.BigEndian.Uint32(b))
		if size < 0 || size > c.maxFrame || size == 0 && !c.awaitsBareToken() {
			return c.refuseSize(size, b)
		}
		if len(b)-4 < int(size) {
			c.need = int(size) + 4
			c.recordPartial(len(b), isNew)
			return true
		}
		c.recordUpload(int(size)+4, !isNew)
		if !c.mayServe(b[4 : 4+size]) {
			if c.awaitOneDeferred(); c.dead.Load() {
				return false
			}
			continue
		}
		c.r += int(size) + 4
		c.sawFrame = true
		ok := c.handle(b[4 : 4+size])
		c.releaseRequestMemory(true)
		if !ok || c.dead.Load() || !c.pause() || c.mustFlush() && c.flush() != nil {
			return false
		}
	}
	return true
}

// maxSeparatedReplies bounds the pauses among the requests of one read, which would otherwise add up.
const maxSeparatedReplies = 4

// MaySeparateReply reports whether replies to earlier requests wait to be written with this one's, and the
// request may pause so that they leave first. Only Serve may call it.
func (c *Conn) MaySeparateReply() bool {
	if len(c.out.B) == 0 {
		return false
	}
	c.separatedReplies++
	return c.separatedReplies <= maxSeparatedReplies
}

// mustFlush reports whether the replies so far have to be sent before the next request is served. Only short
// replies are collected, so a request never waits for memory behind a reservation of its own connection.
func (c *Conn) mustFlush() bool {
	return c.replyMemory.state == held || c.copyMemory.state == held ||
		len(c.out.B) >= shortReply/2 || len(c.out.files) >= 64
}

// recordPartial notes for the deadline checker that n bytes of a frame have arrived.
func (c *Conn) recordPartial(n int, isNew bool) {
	if n == 0 {
		return
	}
	if isNew {
		c.inbound.began.Store(c.srv.ticks(time.Now()))
		c.inbound.waited.Store(0)
	}
	c.inbound.received.Store(int64(n))
}

// rejectFrame makes the connection close for what its client sent. It returns false.
func (c *Conn) rejectFrame(reason string) bool {
	c.failure = reason
	c.srv.cfg.Metrics.BadFrames.Inc()
	return false
}

// handle serves one frame, and waits for its answer. It returns false if the connection is to be closed.
func (c *Conn) handle(frame []byte) bool {
	if c.awaitsBareToken() || c.beginBareGSSAPI(frame) {
		return c.serveBareToken(frame)
	}
	r := c.req
	if reason := c.parseHeader(r, frame); reason != "" {
		return c.rejectFrame(reason)
	}
	if c.sasl != nil && !c.sessionAdmits(r) {
		return false
	}
	if r.api == nil {
		if r.Key != keyApiVersions || c.table.apis[keyApiVersions] == nil {
			return c.rejectFrame(c.table.whyUnsupported(r.Key, r.Version))
		}
		c.refuseApiVersions(r)
		return true
	}
	maxBody := r.api.MaxBody
	if maxBody == 0 {
		maxBody = c.srv.cfg.MaxBody
	}
	if len(r.Body) > maxBody {
		return c.rejectFrame(fmt.Sprintf("body of %d bytes for API %d (at most %d)", len(r.Body), r.Key, maxBody))
	}
	r.namesTopics = namesTopics(r)
	c.traffic, c.replyEstimate = c.trafficOf(r), c.estimateReply(r)
	if !c.reserveReply() {
		return false
	}
	r.Received, r.Size = c.now, len(frame)
	r.resume = nil
	r.state.Store(pending)
	c.woken.Store(false)
	if !r.api.Reuse {
		c.req = new(Request)
	}
	c.serveRequest(r)
	r.Body = nil
	if r.state.Load() != done {
		if c.releaseRequestMemory(false); !c.await(r) {
			return false
		}
	}
	return c.failure == ""
}

// serveRequest calls Serve and, if there are quotas, measures its time.
func (c *Conn) serveRequest(r *Request) {
	if !r.began.IsZero() {
		r.began = time.Time{}
		r.busy.Store(0)
	}
	if q := c.srv.cfg.Quotas; q == nil || c.table.vital || !q.On() {
		r.api.Serve(r)
		return
	}
	r.began = time.Now()
	r.api.Serve(r)
	if r.state.Load() != done {
		r.busy.Store(int64(max(time.Since(r.began), 1)))
	}
}

// parseHeader reads the request header into r. It returns what is wrong with it, or "".
func (c *Conn) parseHeader(r *Request, b []byte) string {
	if len(b) < 10 {
		return fmt.Sprintf("request header cut off after %d bytes", len(b))
	}
	r.Conn = c
	r.Key = int16(binary.BigEndian.Uint16(b))
	r.Version = int16(binary.BigEndian.Uint16(b[2:]))
	r.CorrelationID = int32(binary.BigEndian.Uint32(b[4:]))
	if r.Key < 0 || r.Key > maxKey {
		return fmt.Sprintf("unknown API %d", r.Key)
	}
	r.api = c.table.find(r.Key, r.Version)
	n := int(int16(binary.BigEndian.Uint16(b[8:])))
	b = b[10:]
	if n > len(b) || n < -1 {
		return fmt.Sprintf("client id of %d bytes in a frame with %d left", n, len(b))
	}
	if n = max(n, 0); string(b[:n]) != c.clientID {
		c.clientID = string(b[:n])
	}
	r.ClientID = c.clientID
	b = b[n:]
	if flexible(r.Key, r.Version) {
		var ok bool
		if b, ok = SkipTags(b); !ok {
			return "tagged fields of the request header are cut off"
		}
	}
	r.Body = b
	return ""
}

// refuseApiVersions answers a version of ApiVersions that isn't served: in version 0, with just the row of
// ApiVersions, so that the client can choose again.
func (c *Conn) refuseApiVersions(r *Request) {
	row := c.table.apis[keyApiVersions].row()
	r.Version = 0
	r.Received = c.now
	r.resume = nil
	r.state.Store(pending)
	o := r.Begin()
	o.B = binary.BigEndian.AppendUint16(o.B, uint16(kerr.UnsupportedVersion))
	o.B = binary.BigEndian.AppendUint32(o.B, 1)
	o.B = binary.BigEndian.AppendUint16(o.B, uint16(row.ApiKey))
	o.B = binary.BigEndian.AppendUint16(o.B, uint16(row.MinVersion))
	o.B = binary.BigEndian.AppendUint16(o.B, uint16(row.MaxVersion))
	r.End(o)
}

// SkipTags skips a section of tagged fields.
func SkipTags(b []byte) (rest []byte, ok bool) {
	n, k := binary.Uvarint(b)
	if k <= 0 {
		return nil, false
	}
	for b = b[k:]; n > 0; n-- {
		_, k := binary.Uvarint(b)
		if k <= 0 {
			return nil, false
		}
		size, l := binary.Uvarint(b[k:])
		if l <= 0 || size > uint64(len(b)-k-l) {
			return nil, false
		}
		b = b[k+l+int(size):]
	}
	return b, true
}
