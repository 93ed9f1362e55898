package ensemble

import (
	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/obs"
)

// traceError counts the error code of a reply, and logs it unless applications get it in their ordinary work.
// path may be empty. The caller is the connection's goroutine, or holds c.mu.
func (c *conn) traceError(op jute.OpCode, code jute.Code, path string) {
	if !isRead(op) && !isWrite(op) && op != jute.OpAuth && op != jute.OpSASL {
		op = jute.OpError // It stands for all unknown types.
	}
	c.s.metrics.Errors.Count(op, code)
	if !isOrdinary(code) {
		c.s.limitedLog.Info("request refused", "api", op.String(), "error", code.String(),
			"path", obs.Clip(path), "remote", c.remote, "session", c.session)
	}
}

// isOrdinary reports whether a code is one on which locks, elections and conditional updates are built.
func isOrdinary(code jute.Code) bool {
	switch code {
	case jute.NoNode, jute.NodeExists, jute.BadVersion, jute.NotEmpty, jute.NoWatcher:
		return true
	}
	return false
}

// traceWrite traces the error of a write, if it has one. That of a multi is in its first failed operation.
func (c *conn) traceWrite(o *op, r *ztree.Result) {
	if r.Code != jute.OK {
		c.traceError(o.req.Op, r.Code, pathToLog(o.req.Op, r.Code, o.body))
		return
	}
	for i := range r.Multi {
		if code := r.Multi[i].Err; code != jute.OK {
			c.traceError(o.req.Op, code, "")
			return
		}
	}
}

// pathToLog returns the path with which the body of a refused request begins, or "".
func pathToLog(op jute.OpCode, code jute.Code, body []byte) string {
	if isOrdinary(code) {
		return ""
	}
	switch op {
	case jute.OpMulti, jute.OpMultiRead, jute.OpReconfig, jute.OpSetWatches, jute.OpSetWatches2:
		return ""
	}
	return jute.NewDecoder(body, 0).String()
}

// traceWait counts a wait at globalOutstandingLimit. A saturated server has one for almost every request, so
// only the first of each connection is logged. The caller is the connection's goroutine.
func (c *conn) traceWait() {
	c.s.metrics.Errors.Waits.Inc()
	if !c.hasWaited {
		c.hasWaited = true
		c.s.limitedLog.Info("a client waits because the server has reached globalOutstandingLimit, or the memory limit has no room for more writes",
			"remote", c.remote, "session", c.session, "limit", c.s.opts.maxOutstanding)
	}
}
