package ensemble

import (
	"errors"
	"slices"

	"github.com/kalda/kalda/internal/format/jute"
)

// forwarder is the engine's part on a follower or an observer. It passes requests to the leader and matches
// them with what comes back.
type forwarder struct {
	*engine
	writes       map[jute.SessionID][]*op // each session's, oldest first
	count, bytes int                      // of all writes
	syncs        []*op
	resumes      []*op
	scratch      []byte
}

func newForwarder(e *engine) *forwarder {
	return &forwarder{engine: e, writes: map[jute.SessionID][]*op{}}
}

func (f *forwarder) forward(o *op) {
	r := &o.req
	switch owner := f.owners[r.Session]; {
	case o.kind == opResume:
		f.resumes = append(f.resumes, o)
		touch := jute.SessionTouch{Session: r.Session, Timeout: o.timeout}
		f.node.Forward(jute.Packet{Type: jute.PacketRevalidate, Zxid: -1, Data: touch.Append(nil)})
		return
	case o.conn != nil && owner != o.conn:
		// To the leader, all connections of this server are one owner. So it falls to this server to keep an
		// old connection's remaining writes from following those of the new one.
		f.discard(o)
		return
	case r.Op == jute.OpSync:
		f.syncs = append(f.syncs, o)
	default:
		f.writes[r.Session] = append(f.writes[r.Session], o)
		f.count, f.bytes = f.count+1, f.bytes+len(o.body)
	}
	request := jute.ForwardedRequest{Session: r.Session, Cxid: r.Cxid, Op: r.Op, Body: o.body}
	f.scratch = request.Append(f.scratch[:0])
	f.node.Forward(jute.Packet{Type: jute.PacketRequest, Zxid: -1, Data: f.scratch, Auth: r.Auth})
}

// takeForwarded returns the request that a committed transaction answers, or nil if it came from elsewhere.
func (f *forwarder) takeForwarded(h *jute.TxnHeader) *op {
	waiting := f.writes[h.ClientID]
	if len(waiting) == 0 || waiting[0].req.Cxid != h.Cxid {
		return nil
	}
	if h.Type == jute.OpCloseSession && waiting[0].req.Op != h.Type { // The leader expired the session.
		return nil
	}
	o := popFront(&waiting)
	if f.writes[h.ClientID] = waiting; len(waiting) == 0 {
		delete(f.writes, h.ClientID)
	}
	f.count, f.bytes = f.count-1, f.bytes-len(o.body)
	return o
}

// onPacket handles the leader's SYNC or REVALIDATE.
func (f *forwarder) onPacket(p jute.Packet) error {
	if p.Type == jute.PacketSync {
		if len(f.syncs) == 0 {
			return errors.New("its SYNC answers no request")
		}
		f.completeSync(popFront(&f.syncs))
		return nil
	}
	var answer jute.SessionValidity
	d := jute.NewDecoder(p.Data, 0)
	answer.Decode(d)
	i := slices.IndexFunc(f.resumes, func(o *op) bool { return o.req.Session == answer.Session })
	if d.Err() != nil || i < 0 {
		return errors.New("its REVALIDATE answers no request")
	}
	f.applyCommitted()
	f.completeHandshake(f.resumes[i], answer.Valid)
	f.resumes = slices.Delete(f.resumes, i, i+1)
	return nil
}

// unanswered lists all requests that wait for the leader.
func (f *forwarder) unanswered() []*op {
	ops := slices.Concat(f.syncs, f.resumes)
	for _, waiting := range f.writes {
		ops = append(ops, waiting...)
	}
	return ops
}
