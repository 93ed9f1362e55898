package ztree

import (
	"slices"

	"github.com/kalda/kalda/internal/format/jute"
)

// Apply applies a transaction. It never fails: an operation that is impossible, which happens only in a
// replay, is skipped, and Result.Code says why. A transaction at or below the last zxid is applied too,
// because a replay starts before the end of a fuzzy snapshot, but the tree's zxid never decreases. The result
// is valid until the next change of the tree.
func (t *Tree) Apply(txn *jute.Txn) *Result { return t.ApplyPlanned(txn, ApplyHint{}) }

// ApplyPlanned is Apply with a hint that saves work for a setData.
func (t *Tree) ApplyPlanned(txn *jute.Txn, hint ApplyHint) *Result {
	r := t.beginChange(txn.Header)
	a := applier{tree: t, header: &txn.Header, result: r, hint: hint}
	switch body := txn.Body.(type) {
	case *jute.MultiTxn:
		a.applyMulti(body)
	case *jute.CreateSessionTxn:
		t.sessions.mutable().Set(txn.Header.ClientID, body.Timeout)
	case *jute.CloseSessionTxn:
		a.closeSession(body.Paths)
	case nil: // a closeSession that does not list its paths
		a.closeSession(nil)
	case *jute.SetDataTxn:
		a.applyOp(txn.Header.Type, body)
		if txn.Header.Type == jute.OpReconfig {
			r.Data = body.Data
		}
	default:
		a.applyOp(txn.Header.Type, body)
	}
	t.zxid = max(t.zxid, txn.Header.Zxid)
	return r
}

// beginChange invalidates the cached View, and returns an empty Result that reuses the previous one's memory.
func (t *Tree) beginChange(h jute.TxnHeader) *Result {
	t.cachedView = nil
	changes := t.result.Changes
	// Do not reuse a very large slice, such as the one left by closing a session with very many ephemerals. The
	// Planner's limit maxFreeRecords serves as the limit here too.
	clear(changes)
	if cap(changes) > maxFreeRecords {
		changes = nil
	}
	t.result = Result{Header: h, Changes: changes[:0]}
	return &t.result
}

// DropSession deletes a session and its ephemeral znodes without a transaction. The driver calls it for the
// sessions that View.DeadSessions finds: those that own ephemerals in a loaded tree, but no longer exist.
func (t *Tree) DropSession(id SessionID, zxid Zxid) *Result {
	r := t.beginChange(jute.TxnHeader{ClientID: id, Zxid: zxid, Type: jute.OpCloseSession})
	a := applier{tree: t, header: &r.Header, result: r}
	a.closeSession(nil)
	return r
}

// applier applies one transaction. In a multi, the result's Path, Stat and Code describe the current
// operation.
type applier struct {
	tree   *Tree
	header *jute.TxnHeader
	result *Result
	hint   ApplyHint
}

// applyOp applies one operation, alone or as part of a multi.
func (a *applier) applyOp(op jute.OpCode, body jute.Record) {
	switch b := body.(type) {
	case *jute.CreateTxn:
		owner := int64(0)
		if b.Ephemeral {
			owner = int64(a.header.ClientID)
		}
		a.create(createArgs{b.Path, b.Data, b.ACL, b.ParentCVersion, owner})
	case *jute.CreateContainerTxn:
		a.create(createArgs{b.Path, b.Data, b.ACL, b.ParentCVersion, containerOwner})
	case *jute.CreateTTLTxn:
		owner := int64(0) // With an invalid TTL, or without extended types, the znode is persistent.
		if a.tree.cfg.ExtendedTypes && validTTL(b.TTL) {
			owner = ttlOwnerPrefix | b.TTL
		}
		a.create(createArgs{b.Path, b.Data, b.ACL, b.ParentCVersion, owner})
	case *jute.DeleteTxn:
		a.delete(b.Path)
	case *jute.SetDataTxn:
		a.setData(b.Path, b.Data, b.Version)
	case *jute.SetACLTxn:
		a.setACL(b)
	case *jute.ErrorTxn:
		a.result.Code = b.Err
	}
}

// applyMulti applies all operations, or none if one of them is an error.
func (a *applier) applyMulti(m *jute.MultiTxn) {
	failed := slices.ContainsFunc(m.Txns, func(s jute.SubTxn) bool { return s.Type == jute.OpError })
	a.result.Multi = make([]jute.OpResult, 0, len(m.Txns))
	afterFailure := false
	for _, s := range m.Txns {
		res := jute.OpResult{Type: s.Type}
		switch {
		case failed:
			res.Type = jute.OpError
			if e, ok := s.Body.(*jute.ErrorTxn); ok {
				res.Err, afterFailure = e.Err, true
			} else if afterFailure {
				res.Err = jute.RuntimeInconsistency
			}
		default:
			a.result.Code, a.result.Path, a.result.Stat = jute.OK, "", jute.Stat{}
			a.applyOp(s.Type, s.Body)
			res = a.opResult(s.Type)
		}
		a.result.Multi = append(a.result.Multi, res)
	}
	a.result.Code, a.result.Path, a.result.Stat = jute.OK, "", jute.Stat{}
}

// opResult returns the result of the latest operation, in the form of a multi's reply.
func (a *applier) opResult(op jute.OpCode) jute.OpResult {
	if a.result.Code != jute.OK {
		return jute.OpResult{Type: jute.OpError, Err: a.result.Code}
	}
	if op == jute.OpCreateContainer || op == jute.OpCreateTTL {
		op = jute.OpCreate2
	}
	return jute.OpResult{Type: op, Path: a.result.Path, Stat: a.result.Stat}
}

// createArgs holds the fields that the three kinds of create transaction have in common.
type createArgs struct {
	path           string
	data           []byte
	acl            []jute.ACL
	parentCVersion int32
	ephemeralOwner int64
}

func (a *applier) create(c createArgs) {
	t, zxid := a.tree, a.header.Zxid
	a.result.Path = c.path
	if !canSplitPath(c.path) {
		a.result.Code = jute.BadArguments
		return
	}
	parentPath, name := splitPath(c.path)
	parent := lookupParent(t.root, parentPath)
	if parent == nil || name == "" {
		a.result.Code = jute.NoNode // The fuzzy snapshot already includes the parent's later deletion.
		return
	}
	cversion := c.parentCVersion
	if cversion == -1 {
		cversion = parent.cversion + 1
	}
	existing := parent.child(name)
	// The parent's cversion is only ever raised, because a fuzzy snapshot may include later creations. The
	// subtraction keeps the comparison correct when cversion wraps around after 2^31 children.
	if cversion-parent.cversion > 0 {
		parent = t.updatePath(parentPath, func(n *node) {
			n.cversion, n.pzxid = cversion, max(n.pzxid, zxid)
		})
	}
	if existing != nil {
		a.result.Code = jute.NodeExists
		a.replaceACL(c.path, c.acl)
		return
	}
	n := &node{
		generationAndFlags: t.currentGenerationBits(), czxid: zxid, mzxid: zxid, pzxid: zxid,
		ctime: a.header.Time, mtime: a.header.Time, ephemeralOwner: c.ephemeralOwner, acl: t.acquireACL(c.acl),
	}
	n.setData(c.data)
	t.insert(c.path, n)
	a.result.Stat = t.statOf(n)
	a.updateQuotaOnCreate(c.path, n)
	a.recordChange(jute.EventNodeCreated, c.path, n, parent)
}

func (t *Tree) statOf(n *node) jute.Stat { return Node{n, &t.ephemeralTypes}.Stat() }

func (a *applier) recordChange(e jute.EventType, path string, n, parent *node) {
	c := Change{Type: e, Path: path, ACL: n.acl.list}
	if e != jute.EventNodeDeleted {
		c.Size = int(n.data.size)
	}
	if parent != nil {
		c.ParentACL = parent.acl.list
	}
	a.result.Changes = append(a.result.Changes, c)
}

// replaceACL sets a znode's ACL without changing its aversion.
func (a *applier) replaceACL(path string, acl []jute.ACL) {
	t := a.tree
	entry := t.acquireACL(acl)
	n := t.mutableNode(path)
	t.releaseACL(n.acl)
	n.acl = entry
}

func (a *applier) delete(path string) {
	t := a.tree
	if !canSplitPath(path) || path == "/" {
		a.result.Code = jute.NoNode
		return
	}
	parentPath, name := splitPath(path)
	parent := lookupParent(t.root, parentPath)
	if parent == nil {
		a.result.Code = jute.NoNode
		return
	}
	if n := parent.child(name); n != nil {
		t.remove(path, n)
		a.updateQuotaOnDelete(path, n)
		a.recordChange(jute.EventNodeDeleted, path, n, parent)
	} else {
		a.result.Code = jute.NoNode
	}
	if parent.pzxid < a.header.Zxid {
		t.updatePath(parentPath, func(n *node) { n.pzxid = a.header.Zxid })
	}
}

func (a *applier) setData(path string, data []byte, version int32) {
	t := a.tree
	var n *node
	if a.hint.hasDigestDelta || a.hint.shareData {
		n = t.replaceWithCopy(path)
	} else {
		n = t.mutableNode(path)
	}
	if n == nil {
		a.result.Code = jute.NoNode
		return
	}
	oldSize := int64(n.data.size)
	set := func(n *node) {
		if a.hint.shareData && t.mayShare(path, data) {
			n.data, n.generationAndFlags = a.hint.data, n.generationAndFlags&^nullDataBit
		} else {
			n.setData(data)
			n.data.crc = a.hint.data.crc
		}
		n.mzxid, n.mtime, n.version = a.header.Zxid, a.header.Time, version
	}
	if a.hint.hasDigestDelta {
		t.countData(n.data.size, -1)
		set(n)
		t.countData(n.data.size, 1)
		t.digest += a.hint.digestDelta
	} else {
		t.updateNode(pathKey(path), n, set)
	}
	a.result.Stat = t.statOf(n)
	a.updateQuotaOnSetData(path, int64(n.data.size)-oldSize)
	a.recordChange(jute.EventNodeDataChanged, path, n, nil)
}

func (a *applier) setACL(b *jute.SetACLTxn) {
	t := a.tree
	if lookup(t.root, b.Path) == nil {
		a.result.Code = jute.NoNode
		return
	}
	a.replaceACL(b.Path, b.ACL)
	n := t.updatePath(pathKey(b.Path), func(n *node) { n.aversion = b.Version })
	a.result.Stat = t.statOf(n)
}

// closeSession removes the session. It deletes the given paths, and then any other ephemeral of the session.
func (a *applier) closeSession(paths []string) {
	id := a.header.ClientID
	a.tree.sessions.mutable().Delete(id)
	for _, p := range paths {
		a.delete(p)
	}
	for _, p := range ephemeralsOf(a.tree.ephemeralIndex.m, &a.tree.ephemeralTypes, id, "/") {
		a.delete(p)
	}
	a.result.Code = jute.OK
}
