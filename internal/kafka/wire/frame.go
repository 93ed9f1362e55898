package wire

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

// serveBufferedFrames serves every complete request in the read buffer. If it returns false, the caller sends
// the replies so far and closes the connection.
func (c *Conn) serveBufferedFrames() bool {
	frameJustBegan := c.reader.partialFrameSize == 0
	c.replier.resetSeparated()
	for ; c.reader.hasBuffer(); frameJustBegan = true {
		b := c.reader.buffered()
		if len(b) < 4 {
			c.reader.recordPartialFrame(0, true)
			return true
		}
		size := int32(binary.BigEndian.Uint32(b))
		if !c.login.allowsFrameSize(size) {
			return c.rejectFrameSize(size, b)
		}
		if len(b)-4 < int(size) {
			c.reader.recordPartialFrame(int(size)+4, frameJustBegan)
			return true
		}
		c.reader.recordCompleteFrame(int(size)+4, !frameJustBegan)
		if !c.canServeNow(b[4 : 4+size]) {
			c.waitForOneDeferredReply()
			if c.closing.Load() {
				return false
			}
			continue
		}
		c.reader.consumeFrame(int(size) + 4)
		ok := c.serveFrame(b[4 : 4+size])
		c.releaseRequestMemory(true)
		if !ok || c.closing.Load() || !c.waitWhileMuted() {
			return false
		}
		if c.replier.mustFlush() && c.flushReplies() != nil {
			return false
		}
	}
	return true
}

// MaySeparateReply reports whether the handler may delay the current reply briefly, so that the reply is not
// sent in the same write as earlier replies. The handler of FindCoordinator does that as a workaround for
// librdkafka. The result is true if earlier replies are still unwritten, and fewer than maxSeparatedReplies
// requests from the same read have been delayed. Only an API's Serve function may call it.
func (c *Conn) MaySeparateReply() bool { return c.replier.maySeparate() }

// rejectFrame marks the connection to be closed because of an invalid frame. It always returns false, for the
// caller to return.
func (c *Conn) rejectFrame(reason string) bool {
	c.closeReason = reason
	c.srv.cfg.Metrics.BadFrames.Inc()
	return false
}

// serveFrame serves one frame and waits until it is answered or its reply is deferred. It returns false if
// the connection must close.
func (c *Conn) serveFrame(frame []byte) bool {
	if c.login.awaitsBareToken() || c.beginBareGSSAPI(frame) {
		return c.serveBareToken(frame)
	}
	r := c.req
	if reason := c.parseHeader(r, frame); reason != "" {
		return c.rejectFrame(reason)
	}
	if c.login.sasl != nil && !c.saslAllowsRequest(r) {
		return false
	}
	if r.api == nil {
		if r.Key != keyApiVersions || c.table.apis[keyApiVersions] == nil {
			return c.rejectFrame(c.table.unsupportedReason(r.Key, r.Version))
		}
		c.replyUnsupportedApiVersions(r)
		return true
	}
	if r.Version < r.api.Min && !c.admitOldVersion(r) {
		return false
	}
	if c.login.onBehalfOf != nil && !isDelegable(r.Key) {
		return c.rejectFrame(fmt.Sprintf("API %d cannot be sent on behalf of a user", r.Key))
	}
	maxBody := cmp.Or(r.api.MaxBody, c.srv.cfg.MaxBody)
	if len(r.Body) > maxBody {
		return c.rejectFrame(fmt.Sprintf("request body of %d bytes is too large for API %d (at most %d)", len(r.Body), r.Key, maxBody))
	}
	r.namesTopics = namesTopics(r)
	c.replier.expect(c.trafficOf(r), c.estimateReply(r))
	if !c.reserveReply() {
		return false
	}
	r.Received, r.Size = c.reader.lastReadTime, len(frame)
	c.countRequest(r)
	r.resume = nil
	r.state.Store(requestPending)
	c.waiter.reset()
	if !r.api.ReuseRequest {
		c.req = new(Request)
	}
	c.serveRequest(r)
	r.Body = nil
	if r.state.Load() != requestAnswered {
		c.releaseRequestMemory(false)
		c.accounting.flush()
		if !c.waitForAnswer(r) {
			return false
		}
	}
	return c.closeReason == ""
}

// serveRequest calls the API's Serve function. It measures how long that takes if the request is timed, or if
// a request quota applies.
func (c *Conn) serveRequest(r *Request) {
	if !r.serveStart.IsZero() {
		r.serveStart = time.Time{}
		r.serveNanos.Store(0)
	}
	c.startTimer(r)
	quotas := c.srv.cfg.Quotas
	hasQuota := quotas != nil && !c.table.isController && quotas.HasRequestQuota()
	if r.timer.Weight == 0 && !hasQuota {
		r.api.Serve(r)
		return
	}
	r.serveStart = time.Now()
	r.api.Serve(r)
	if r.state.Load() != requestAnswered {
		r.serveNanos.Store(int64(max(time.Since(r.serveStart), 1)))
	}
}

// parseHeader parses the request header at the start of b into r. It returns why the header is invalid, or ""
// if it is valid. It leaves r.api nil if the listener does not serve that API and version.
func (c *Conn) parseHeader(r *Request, b []byte) string {
	if len(b) < 10 {
		return fmt.Sprintf("request header is truncated after %d bytes", len(b))
	}
	r.Conn = c
	r.Key = int16(binary.BigEndian.Uint16(b))
	r.Version = int16(binary.BigEndian.Uint16(b[2:]))
	r.CorrelationID = int32(binary.BigEndian.Uint32(b[4:]))
	if r.Key < 0 || r.Key > maxAPIKey {
		return fmt.Sprintf("unknown API %d", r.Key)
	}
	r.api = c.table.find(r.Key, r.Version)
	n := int(int16(binary.BigEndian.Uint16(b[8:])))
	b = b[10:]
	if n > len(b) || n < -1 {
		return fmt.Sprintf("request header announces a client id of %d bytes, but the frame has %d bytes left", n, len(b))
	}
	n = max(n, 0)
	if string(b[:n]) != c.clientID {
		c.clientID = string(b[:n])
	}
	r.ClientID = c.clientID
	b = b[n:]
	if isFlexible(r.Key, r.Version) {
		var ok bool
		if b, ok = SkipTags(b); !ok {
			return "the tagged fields of the request header are truncated"
		}
	}
	r.Body = b
	return ""
}

// replyUnsupportedApiVersions answers an ApiVersions request of an unsupported version. The reply is in
// version 0 and lists only the supported versions of ApiVersions itself, so that the client can retry with
// one of them.
func (c *Conn) replyUnsupportedApiVersions(r *Request) {
	supported := c.table.apis[keyApiVersions].versionRange()
	r.Version = 0
	r.Received = c.reader.lastReadTime
	r.resume = nil
	r.state.Store(requestPending)
	c.srv.cfg.Metrics.Requests[keyApiVersions].Code(kerr.UnsupportedVersion).Inc()
	resp := kmsg.ApiVersionsResponse{ErrorCode: int16(kerr.UnsupportedVersion)}
	resp.ApiKeys = append(resp.ApiKeys, supported)
	r.ReplyRaw(resp.AppendTo)
}

// SkipTags returns what follows the tagged fields at the start of b. ok is false if they are malformed.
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
