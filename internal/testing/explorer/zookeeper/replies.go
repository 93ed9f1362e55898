package zookeeper

import (
	"fmt"

	"github.com/kalda/kalda/internal/format/jute"
)

// onFrame checks a reply or an event against what the session has seen before. An error ends the connection.
func (c *client) onFrame(frame []byte) error {
	conn, d := c.conn, jute.NewDecoder(frame, 0)
	var h jute.ReplyHeader
	switch h.Decode(d); {
	case h.Xid == jute.XidPing:
		return nil
	case h.Xid == jute.XidNotification:
		var event jute.WatcherEvent
		event.Decode(d)
		c.onEvent(h.Zxid, event)
		return d.Err()
	case len(conn.unanswered) == 0 || conn.unanswered[0].xid != h.Xid:
		c.report(replyOutOfOrder, "%s gets a reply to xid %d from %s", c.session, h.Xid, conn.server.host)
		return nil
	case h.Err == jute.SessionMoved || h.Err == jute.SessionExpired:
		return fmt.Errorf("the server answers %v", h.Err)
	}
	q := conn.unanswered[0]
	conn.unanswered = conn.unanswered[1:]
	q.answered, q.zxid, q.code = true, h.Zxid, h.Err
	var body jute.Record
	if h.Err == jute.OK {
		body = jute.NewResponse(q.op)
	}
	if body != nil {
		body.Decode(d)
	}
	if d.Err() != nil || h.Err != jute.OK && h.Err != q.mayFailWith {
		c.report(wrongResult, "%s: %v, decoding: %v", q, h.Err, d.Err())
		return nil //nolint:nilerr // The violation ends the run; the connection has not failed.
	}
	if q.logged {
		c.logf("%s: %v at %v", q, h.Err, h.Zxid)
	}
	c.onReply(q, body)
	return nil
}

// onReply gets a nil body if the request has failed.
func (c *client) onReply(q *request, body jute.Record) {
	s := c.session
	switch {
	case q.zxid < s.lastZxid:
		c.report(stateWentBack, "%s is answered at %v, after a reply at %v", q, q.zxid, s.lastZxid)
	case q.zxid < q.conn.lastEvent:
		c.report(olderThanEvent, "%s is answered at %v, after the event for %v", q, q.zxid, q.conn.lastEvent)
	}
	s.lastZxid = q.zxid
	c.checkWatches(q)
	if q.onReply != nil {
		q.onReply(body)
	}
	if q.id != "" && q.code == jute.OK {
		s.confirmedAt, c.history.newestZxid = q.sentAt, max(c.history.newestZxid, q.zxid)
		c.history.applied(q, q.zxid)
	}
}
