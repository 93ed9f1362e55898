package ztree

import "github.com/kalda/kalda/internal/format/jute"

// AppendResponse appends the body of the reply, which follows the header. It appends nothing if Code is not
// OK, and nothing for a createSession, which the driver answers because only it knows the connection.
func (r *Result) AppendResponse(dst []byte) []byte {
	if r.Code != jute.OK {
		return dst
	}
	switch r.Header.Type {
	case jute.OpCreate:
		return jute.AppendString(dst, r.Path)
	case jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL:
		return r.Stat.Append(jute.AppendString(dst, r.Path))
	case jute.OpSetData, jute.OpSetACL:
		return r.Stat.Append(dst)
	case jute.OpReconfig:
		return r.Stat.Append(jute.AppendBuffer(dst, r.Data))
	case jute.OpMulti:
		for i := range r.Multi {
			dst = r.Multi[i].Append(dst)
		}
		return jute.AppendMultiEnd(dst)
	}
	return dst
}

// SessionMoved reports whether the request, or an operation of a multi, failed because the session has moved.
// The driver then closes the connection without a reply.
func (r *Result) SessionMoved() bool {
	if r.Code == jute.SessionMoved {
		return true
	}
	for i := range r.Multi {
		if r.Multi[i].Err == jute.SessionMoved {
			return true
		}
	}
	return false
}
