package ztree

import "github.com/kalda/kalda/internal/format/jute"

// planMulti plans all operations of a multi, or none. If an operation fails, it and all later operations
// become errors, and the changes of the earlier operations are rolled back. As in Apache ZooKeeper, the
// transaction keeps the bodies of the earlier operations. Tree.Apply skips all operations when it finds an
// error among them.
func (p *Planner) planMulti(r *Request, zxid Zxid, now int64) jute.Record {
	m, ok := r.Body.(*jute.MultiRequest)
	if !ok {
		return &jute.MultiTxn{Txns: []jute.SubTxn{}}
	}
	pl := requestPlan{planner: p, req: r, zxid: zxid, now: now}
	out := make([]jute.SubTxn, 0, len(m.Ops))
	oldDigest, failed := p.digest, false
	for _, op := range m.Ops {
		if failed {
			out = append(out, jute.SubTxn{Type: jute.OpError, Body: &jute.ErrorTxn{Err: jute.RuntimeInconsistency}})
			continue
		}
		body, code := pl.planOp(op.Type, op.Body)
		if code != jute.OK {
			failed = true
			p.rollback(zxid)
			p.digest = oldDigest
			out = append(out, jute.SubTxn{Type: jute.OpError, Body: &jute.ErrorTxn{Err: code}})
			continue
		}
		out = append(out, jute.SubTxn{Type: op.Type, Body: body})
	}
	return &jute.MultiTxn{Txns: out}
}
