package ensemble

import (
	"encoding/binary"
	"slices"
	"strings"
	"sync"

	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/platform/garbage"
	"github.com/kalda/kalda/internal/zookeeper/metrics"
)

// query is a request that changes nothing.
type query struct {
	xid  int32
	op   jute.OpCode
	body []byte
	auth []jute.ID
	code jute.Code // if not OK, the reply is this error and the request is not executed

	replyEstimate int // estimated size of the reply, while it waits behind a write
}

// needsWatchLock reports whether the query sets, checks or removes watches, and so is answered under watchMu.
func (q *query) needsWatchLock() bool {
	switch q.op {
	case jute.OpExists, jute.OpGetData, jute.OpGetChildren, jute.OpGetChildren2:
		if q.code != jute.OK || len(q.body) < 5 {
			return false
		}
		n := int64(int32(binary.BigEndian.Uint32(q.body))) + 4
		return n >= 4 && n < int64(len(q.body)) && q.body[n] != 0
	case jute.OpCheckWatches, jute.OpRemoveWatches, jute.OpSetWatches, jute.OpSetWatches2, jute.OpAddWatch:
		return q.code == jute.OK
	}
	return false
}

// queryReader decodes queries without allocating, and collects their metrics. Strings alias the frame.
type queryReader struct {
	dec       jute.Decoder
	pathWatch jute.PathWatch
	pathOnly  jute.PathOnly

	tally metrics.Tally // the bytes read, by namespace
	sizes obs.Batch     // the sizes of the replies

	watchMu *sync.Mutex // Server.watchMu while it is held for only the current query, otherwise nil
}

func (rd *queryReader) lockWatches(s *Server) {
	rd.watchMu = &s.watchMu
	rd.watchMu.Lock()
}

// unlockWatches undoes lockWatches. It does nothing if the lock is not held.
func (rd *queryReader) unlockWatches() {
	if rd.watchMu != nil {
		rd.watchMu.Unlock()
		rd.watchMu = nil
	}
}

// flushMetrics adds the collected values to the shared metrics.
func (rd *queryReader) flushMetrics(m *metrics.Set) {
	rd.tally.Flush()
	rd.sizes.Flush(&m.ReplySize)
}

// answer appends the reply to a query. If q.needsWatchLock, the caller holds watchMu.
func (s *Server) answer(rd *queryReader, dst []byte, c *conn, q *query, v *ztree.View) []byte {
	code := q.code
	rd.dec.Reset(q.body)
	rd.dec.Alias(true)
	a := queryHandler{s: s, c: c, q: q, v: v, reader: rd}
	restores := q.op == jute.OpSetWatches || q.op == jute.OpSetWatches2
	if restores {
		dst, code = a.restoreWatches(dst)
	}
	at := len(dst)
	xid := q.xid
	if q.op == jute.OpPing {
		xid = jute.XidPing // whatever the client sent
	}
	dst = beginReply(dst, xid, v.Zxid(), code)
	if code == jute.OK && !restores {
		if dst, code = a.answer(dst); code != jute.OK {
			dst = beginReply(dst[:at], xid, v.Zxid(), code)
		}
	}
	if code != jute.OK {
		c.traceError(q.op, code, pathToLog(q.op, code, q.body))
	}
	rd.sizes.Observe(int64(len(dst) - at - 4))
	return endFrame(dst, at)
}

// queryHandler holds what is needed to answer one query.
type queryHandler struct {
	s      *Server
	c      *conn
	q      *query
	v      *ztree.View
	reader *queryReader
}

func (a *queryHandler) answer(dst []byte) ([]byte, jute.Code) {
	switch a.q.op {
	case jute.OpPing, jute.OpCloseSession: // Closing a local session needs no transaction.
		return dst, jute.OK
	case jute.OpExists, jute.OpGetData, jute.OpGetChildren, jute.OpGetChildren2:
		return a.answerNodeRead(dst)
	case jute.OpGetACL, jute.OpSync, jute.OpGetAllChildrenNumber:
		return a.answerPathRead(dst)
	case jute.OpMultiRead:
		return a.answerMultiRead(dst)
	case jute.OpGetEphemerals:
		var r jute.GetEphemeralsRequest
		r.Decode(&a.reader.dec)
		if a.reader.dec.Err() != nil {
			return dst, jute.MarshallingError
		}
		return jute.AppendStrings(dst, a.v.Ephemerals(a.c.session, r.Prefix.S)), jute.OK
	case jute.OpWhoAmI:
		return a.answerWhoAmI(dst), jute.OK
	}
	return a.answerWatchRequest(dst)
}

// answerNodeRead answers exists, getData, getChildren and getChildren2, each of which may set a watch.
func (a *queryHandler) answerNodeRead(dst []byte) ([]byte, jute.Code) {
	r := &a.reader.pathWatch
	r.Decode(&a.reader.dec)
	if a.reader.dec.Err() != nil {
		return dst, jute.MarshallingError
	}
	if a.q.op == jute.OpExists && strings.IndexByte(r.Path, 0) >= 0 { // The other reads answer NoNode.
		return dst, jute.BadArguments
	}
	if r.Watch && !a.mayWatch(r.Path) {
		return dst, jute.QuotaExceeded
	}
	n, code := a.v.Read(r.Path, a.q.auth)
	if r.Watch && (code == jute.OK || code == jute.NoNode && a.q.op == jute.OpExists) {
		kind := ztree.WatchChild
		if a.q.op == jute.OpExists || a.q.op == jute.OpGetData {
			kind = ztree.WatchData
		}
		a.addWatch(r.Path, kind)
	}
	a.reader.unlockWatches() // The engine must not wait while a long list of children is encoded.
	if code != jute.OK {
		return dst, code
	}
	return a.appendResult(slices.Grow(dst, resultSize(a.q.op, n)), a.q.op, r.Path, n), jute.OK
}

// resultSize is the number of bytes that appendResult adds.
func resultSize(op jute.OpCode, n ztree.Node) int {
	switch op {
	case jute.OpGetData:
		return 4 + n.DataLen() + jute.StatSize
	case jute.OpGetChildren:
		return n.ChildrenSize()
	case jute.OpGetChildren2:
		return n.ChildrenSize() + jute.StatSize
	}
	return jute.StatSize
}

// appendResult adds what exists, getData, getChildren or getChildren2 returns for a znode.
func (a *queryHandler) appendResult(dst []byte, op jute.OpCode, path string, n ztree.Node) []byte {
	at := len(dst)
	switch op {
	case jute.OpGetData:
		dst = n.AppendData(dst)
	case jute.OpGetChildren, jute.OpGetChildren2:
		dst = n.AppendChildren(dst)
	}
	if op != jute.OpGetChildren {
		dst = n.AppendStat(dst)
	}
	a.countRead(path, op, n, len(dst)-at)
	return dst
}

// multiReadTooLarge reports whether the reply to a multiRead has to be refused for its size. Other replies
// are never refused: they contain nothing twice, and a znode whose children cannot be listed could not be
// emptied either.
func (a *queryHandler) multiReadTooLarge(size int) bool {
	limit := max(a.s.opts.maxOut, a.s.opts.maxFrame)
	if size > limit {
		a.s.limitedLog.Warn("refusing a multiRead whose reply would exceed kalda.maxOutgoingBytes",
			"remote", a.c.remote, "session", a.c.session, "limit", limit)
	}
	return size > limit
}

// countRead adds a read to its namespace's metrics as Apache does: the path, the data or the children's
// names, and always a stat.
func (a *queryHandler) countRead(path string, op jute.OpCode, n ztree.Node, reply int) {
	size := len(path) + jute.StatSize
	switch op {
	case jute.OpGetData:
		size += n.DataLen()
	case jute.OpGetChildren:
		size += reply - 4 - 4*n.NumChildren() // without the lengths
	case jute.OpGetChildren2:
		size += reply - jute.StatSize - 4 - 4*n.NumChildren()
	}
	a.s.metrics.Namespaces.Count(&a.reader.tally, path, size)
}

// minWatchedLongPathBytes is what a connection's watches on long paths may take under any limit.
const minWatchedLongPathBytes = 64 << 20

// exceedsWatchLimit reports whether watching these paths too would exceed the connection's limit. Each path
// counts once, and their order does not matter, so a client can restore all that it had. Watched paths need
// not exist, so long ones are also bounded by their bytes: they may take as many as the permitted number of
// short ones can.
func (a *queryHandler) exceedsWatchLimit(paths ...string) bool {
	limit, id, w := a.s.opts.maxWatches, ztree.WatcherID(a.c.id), a.s.watches
	if limit == 0 {
		return false
	}
	count, longBytes := w.CountUnwatched(id, paths)
	maxBytes := max(minWatchedLongPathBytes, int64(limit)*ztree.MaxShortPathLen)
	return w.WatchedPathCount(id)+count > limit || int64(w.LongPathBytesOf(id)+longBytes) > maxBytes
}

func (a *queryHandler) addWatch(path string, kind ztree.WatchKind) {
	if !a.c.watchesDropped {
		a.s.watches.Add(ztree.WatcherID(a.c.id), path, kind)
	}
}

// answerPathRead answers getACL, getAllChildrenNumber and sync, whose requests hold only a path.
func (a *queryHandler) answerPathRead(dst []byte) ([]byte, jute.Code) {
	r := &a.reader.pathOnly
	r.Decode(&a.reader.dec)
	if a.reader.dec.Err() != nil {
		return dst, jute.MarshallingError
	}
	switch a.q.op {
	case jute.OpGetACL:
		acl, stat, code := a.v.ReadACL(r.Path, a.q.auth)
		if code != jute.OK {
			return dst, code
		}
		return stat.Append(jute.AppendACLs(dst, acl)), jute.OK
	case jute.OpGetAllChildrenNumber:
		n, code := a.v.CountDescendants(r.Path, a.q.auth)
		return jute.AppendInt(dst, n), code
	}
	return jute.AppendString(dst, r.Path), jute.OK
}

// answerMultiRead answers each read on its own. A small request can name a large znode many times, so the
// reply is measured before it is built.
func (a *queryHandler) answerMultiRead(dst []byte) ([]byte, jute.Code) {
	const headerSize, errorSize = 9, 4
	record, err := jute.DecodeRequest(jute.OpMultiRead, &a.reader.dec)
	if err != nil {
		return dst, jute.MarshallingError
	}
	ops, size := record.(*jute.MultiRequest).Ops, headerSize
	for _, o := range ops {
		if n, code := a.v.Read(o.Body.(*jute.PathWatch).Path, a.q.auth); code == jute.OK {
			size += headerSize + resultSize(o.Type, n)
		} else {
			size += headerSize + errorSize
		}
		if a.multiReadTooLarge(size) {
			return dst, jute.QuotaExceeded
		}
	}
	if !a.c.admitMultiRead(size) {
		return dst, jute.QuotaExceeded
	}
	garbage.Pace(size)
	dst = slices.Grow(dst, size)
	for _, o := range ops {
		path := o.Body.(*jute.PathWatch).Path
		if n, code := a.v.Read(path, a.q.auth); code == jute.OK {
			dst = a.appendResult((&jute.MultiHeader{Type: o.Type}).Append(dst), o.Type, path, n)
		} else {
			a.c.traceError(jute.OpMultiRead, code, path)
			dst = (&jute.OpResult{Type: jute.OpError, Err: code}).Append(dst)
		}
	}
	return jute.AppendMultiEnd(dst), jute.OK
}

// answerWhoAmI lists the connection's identities, without the password hash of a digest identity.
func (a *queryHandler) answerWhoAmI(dst []byte) []byte {
	var r jute.WhoAmIResponse
	for _, id := range a.q.auth {
		r.Clients = append(r.Clients, jute.ClientInfo{Scheme: id.Scheme, User: userOf(id)})
	}
	return r.Append(dst)
}

// answerWatchRequest answers addWatch, checkWatches and removeWatches.
func (a *queryHandler) answerWatchRequest(dst []byte) ([]byte, jute.Code) {
	record, err := jute.DecodeRequest(a.q.op, &a.reader.dec)
	if err != nil {
		return dst, jute.MarshallingError
	}
	id := ztree.WatcherID(a.c.id)
	switch r := record.(type) {
	case *jute.WatchesRequest:
		if a.q.op == jute.OpRemoveWatches {
			return dst, a.s.watches.Remove(id, r.Path, r.Type)
		}
		return dst, a.s.watches.Check(id, r.Path, r.Type)
	case *jute.AddWatchRequest:
		kind := ztree.WatchPersistent
		switch r.Mode {
		case jute.AddPersistent:
		case jute.AddPersistentRecursive:
			kind = ztree.WatchRecursive
		default:
			return dst, jute.MarshallingError
		}
		if !a.mayWatch(r.Path) {
			return dst, jute.QuotaExceeded
		}
		a.addWatch(r.Path, kind)
		return jute.AppendInt(dst, 0), jute.OK
	}
	return dst, jute.Unimplemented
}

// restoreWatches executes setWatches. It appends a notification frame for each event that the client has
// missed.
func (a *queryHandler) restoreWatches(dst []byte) ([]byte, jute.Code) {
	r := jute.SetWatches{Version2: a.q.op == jute.OpSetWatches2}
	r.Decode(&a.reader.dec)
	if a.reader.dec.Err() != nil {
		return dst, jute.MarshallingError
	}
	if a.exceedsWatchLimit(slices.Concat(r.Data, r.Exist, r.Child, r.Persistent, r.PersistentRecursive)...) {
		a.s.limitedLog.Warn("restored none of the watches in a setWatches request, because they would exceed kalda.maxWatchesPerConnection; the client may not notice that they never fire", "remote", a.c.remote, "session", a.c.session)
		return dst, jute.QuotaExceeded
	}
	if a.c.watchesDropped {
		return dst, jute.OK
	}
	for _, e := range a.s.watches.Restore(ztree.WatcherID(a.c.id), a.v, &r, a.q.auth) {
		at := len(dst)
		dst = endFrame(e.Append(beginReply(dst, jute.XidNotification, -1, jute.OK)), at)
	}
	return dst, jute.OK
}
