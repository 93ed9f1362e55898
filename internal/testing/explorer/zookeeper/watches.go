package zookeeper

import (
	"github.com/kalda/kalda/internal/format/jute"
)

// watch is on a register's data, or on the children of the znode ephemerals.
type watch struct {
	path       string
	persistent bool
}

// checkWatches records that the watches, which have not fired, promise no change up to a reply's zxid.
func (c *client) checkWatches(q *request) {
	for w, since := range c.session.watches {
		if w.persistent && q.op == jute.OpSetWatches2 { // It does not report what happened between connections.
			c.session.watches[w] = q.zxid
		} else {
			c.history.unchanged(w.path, span{from: since, to: q.zxid, shownBy: q, otherwise: eventMissed})
		}
	}
}

// onEvent gets the zxid -1 for a change that the client missed while it had no connection.
func (c *client) onEvent(zxid jute.Zxid, event jute.WatcherEvent) {
	s, once, persistent := c.session, watch{event.Path, false}, watch{event.Path, true}
	_, wanted := s.watches[once]
	if _, ok := s.watches[persistent]; !wanted && (!ok || zxid < 0) {
		c.report(eventUnexpected, "%s gets %v for %s at %v", s, event.Type, event.Path, zxid)
	}
	want := jute.EventNodeDataChanged
	if event.Path == ephemerals {
		want = jute.EventNodeChildrenChanged
	}
	if event.Type != want {
		c.report(wrongResult, "%s gets %v for %s", s, event.Type, event.Path)
	}
	if zxid < 0 {
		c.count(eventRestored)
		delete(s.watches, once)
		return
	}
	if zxid < c.conn.lastEvent {
		c.report(replyOutOfOrder, "%s gets the event for %v after that for %v", s, zxid, c.conn.lastEvent)
	}
	c.count(eventDelivered)
	c.conn.lastEvent = zxid
	c.history.changed(event.Path, zxid, change{version: unknownVersion})
	for _, w := range []watch{once, persistent} {
		if since, ok := s.watches[w]; ok {
			last := s.requests[len(s.requests)-1]
			c.history.unchanged(w.path, span{from: since, to: zxid - 1, shownBy: last, otherwise: eventMissed})
			s.watches[w] = zxid
		}
	}
	delete(s.watches, once)
}

// restoreWatches is the first request on a new connection.
func (c *client) restoreWatches() *request {
	body := &jute.SetWatches{Version2: true, RelativeZxid: c.session.lastZxid}
	for w := range c.session.watches {
		switch {
		case w.persistent:
			body.Persistent = append(body.Persistent, w.path)
		case w.path == ephemerals:
			body.Child = append(body.Child, w.path)
		default:
			body.Data = append(body.Data, w.path)
		}
	}
	return &request{name: "setWatches", op: jute.OpSetWatches2, xid: jute.XidSetWatches, body: body}
}
