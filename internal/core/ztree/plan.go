package ztree

import (
	"slices"

	"github.com/kalda/kalda/internal/format/jute"
)

// Planner turns requests into transactions. It checks them against a View and the outstanding changes, which
// are planned but not in that View yet. It never reads the Tree, which another goroutine may be changing.
type Planner struct {
	view     *View
	sessions *Sessions

	byPath           map[string]*changeRecord // The newest outstanding change of each path, by pathKey.
	outstanding      []*changeRecord          // All outstanding changes, in zxid order.
	free             []*changeRecord          // Records that can be reused.
	digest           uint64                   // The tree's digest after all outstanding changes.
	digestCalculator digestCalculator
	lastQuotaBreach  *QuotaBreach // The limit that the latest request exceeded, if any.
	hint             ApplyHint
	initialBytes     int64 // View.Bytes of the first view.

	ephemerals plannedEphemerals
}

// changeRecord is an outstanding change: the state of one path after a planned operation.
type changeRecord struct {
	zxid        Zxid
	path        string
	n           *node // It points to storage, or is nil if the znode is deleted.
	numChildren int
	previous    *changeRecord // The outstanding change of this path that came before, for a rollback.
	storage     node
}

// maxFreeRecords bounds the changeRecords that are kept for reuse. Usually fewer changes than this are
// outstanding.
const maxFreeRecords = 1024

// NewPlanner returns a Planner that starts from v. It shares the session table s with the driver.
func NewPlanner(v *View, s *Sessions) *Planner {
	return &Planner{
		view: v, sessions: s, byPath: map[string]*changeRecord{}, digest: v.digest,
		digestCalculator: digestCalculator{enabled: v.cfg.Digest}, initialBytes: v.Bytes(),
	}
}

// OutstandingCount returns the number of outstanding changes.
func (p *Planner) OutstandingCount() int { return len(p.outstanding) }

// Plan returns the transaction for a request. A request that fails gets an error transaction, so zxid is
// always used. The transaction shares the memory of the request's znode data, and the tree may keep that
// memory, so the caller must never change the data. now is the wall clock in ms. It runs backwards when
// the clock is corrected.
func (p *Planner) Plan(r *Request, zxid Zxid, now int64) *jute.Txn {
	if len(p.outstanding) == 0 {
		p.digest = p.view.digest // This picks up changes that were made without a transaction.
	}
	p.lastQuotaBreach, p.hint = nil, ApplyHint{}
	var alloc *txnAlloc
	pl := requestPlan{planner: p, req: r, zxid: zxid, now: now}
	if r.Op == jute.OpSetData {
		withBody := &setDataAlloc{}
		alloc, pl.setDataBody = &withBody.txnAlloc, &withBody.body
	} else {
		alloc = &txnAlloc{}
	}
	txn := &alloc.txn
	txn.Header = jute.TxnHeader{ClientID: r.Session, Cxid: r.Cxid, Zxid: zxid, Time: now, Type: r.Op}
	var code jute.Code
	switch r.Op {
	case jute.OpMulti:
		txn.Body = p.planMulti(r, zxid, now)
	default:
		if txn.Body, code = pl.planOp(r.Op, r.Body); code != jute.OK {
			txn.Header.Type, txn.Body = jute.OpError, &jute.ErrorTxn{Err: code}
		}
	}
	if p.view.cfg.Digest && txn.Header.Type != jute.OpError {
		alloc.digest = jute.TxnDigest{Version: jute.DigestVersion, Tree: p.digest}
		txn.Digest = &alloc.digest
	}
	return txn
}

// txnAlloc puts a transaction and its digest in one allocation. setDataAlloc adds the body of a setData,
// which is the most frequent write.
type (
	txnAlloc struct {
		txn    jute.Txn
		digest jute.TxnDigest
	}
	setDataAlloc struct {
		txnAlloc
		body jute.SetDataTxn
	}
)

// LastQuotaBreach returns the quota limit that the latest request exceeded, or nil. It includes limits that
// are soft or not enforced.
func (p *Planner) LastQuotaBreach() *QuotaBreach { return p.lastQuotaBreach }

// Rebase switches to a newer View, and forgets the outstanding changes that it includes.
func (p *Planner) Rebase(v *View) {
	if v == p.view {
		return
	}
	p.view = v
	p.ephemerals.forgetThrough(v.zxid)
	n := 0
	for ; n < len(p.outstanding) && p.outstanding[n].zxid <= v.zxid; n++ {
		rec := p.outstanding[n]
		if p.byPath[rec.path] == rec {
			delete(p.byPath, rec.path)
		}
		p.outstanding[n] = nil
		*rec = changeRecord{} // A newer record's previous may still point here, but is never followed.
		if len(p.free) < maxFreeRecords {
			p.free = append(p.free, rec)
		}
	}
	rest := copy(p.outstanding, p.outstanding[n:])
	clear(p.outstanding[rest:])
	p.outstanding = p.outstanding[:rest]
	if rest == 0 && cap(p.outstanding) > maxFreeRecords {
		if cap(p.outstanding) > 64*maxFreeRecords { // A map never shrinks, so it is replaced.
			p.byPath = map[string]*changeRecord{}
		}
		p.outstanding = nil
	}
}

// Reset forgets all outstanding changes. It is for a server that has lost its leadership.
func (p *Planner) Reset() {
	clear(p.byPath)
	p.outstanding, p.digest, p.ephemerals = nil, p.view.digest, plannedEphemerals{}
}

// plannedNode returns the znode at path and its number of children as they will be after all outstanding
// changes. The znode is nil if it will not exist.
func (p *Planner) plannedNode(path string) (*node, int) {
	path = pathKey(path)
	if rec := p.byPath[path]; rec != nil {
		return rec.n, rec.numChildren
	}
	n := lookup(p.view.root, path)
	if n == nil {
		return nil, 0
	}
	return n, n.numChildren()
}

// addChange records that the znode at path changes from old, which plannedNode returned, to n. old is nil for
// a creation, and n is nil for a deletion.
func (p *Planner) addChange(zxid Zxid, path string, old, n *node, numChildren int) {
	path = pathKey(path)
	if old != nil {
		p.digest -= p.digestCalculator.nodeDigest(path, old)
	}
	if n != nil {
		p.digest += p.digestCalculator.nodeDigestCached(path, n)
	}
	rec := p.newRecord()
	rec.zxid, rec.path, rec.numChildren, rec.previous = zxid, path, numChildren, p.byPath[path]
	if n != nil {
		rec.storage = *n
		rec.n = &rec.storage
	}
	p.byPath[path] = rec
	p.outstanding = append(p.outstanding, rec)
}

func (p *Planner) newRecord() *changeRecord {
	last := len(p.free) - 1
	if last < 0 {
		return &changeRecord{}
	}
	rec := p.free[last]
	p.free[last], p.free = nil, p.free[:last]
	return rec
}

// ApplyHint saves the tree from repeating the Planner's work when it applies a setData. It holds the data
// with its checksum, and the effect on the digest. The zero value is an empty hint.
type ApplyHint struct {
	hasDigestDelta bool   // A Planner made the hint, so digestDelta is valid.
	shareData      bool   // The tree refers to the field data without a copy. See worthSharing.
	digestDelta    uint64 // The transaction adds this to the tree's digest.
	data           nodeData
}

// SharedDataHint returns a hint that lets the tree keep the data of a setData instead of copying it. The
// transaction must have been decoded from a buffer of its own that never changes.
func SharedDataHint(txn *jute.Txn) ApplyHint {
	if b, ok := txn.Body.(*jute.SetDataTxn); ok && worthSharing(b.Path, b.Data) {
		return ApplyHint{shareData: true, data: newNodeData(jute.StringNoCopy(b.Data))}
	}
	return ApplyHint{}
}

// worthSharing reports whether the tree should keep a reference to data instead of copying it. The reference
// keeps the whole buffer of the request in memory, including its path and header, so data must be most of
// that buffer.
func worthSharing(path string, data []byte) bool {
	const overhead = 32
	return len(data) >= 8*(len(path)+overhead)
}

// LastHint returns the hint for the latest transaction that was planned.
func (p *Planner) LastHint() ApplyHint { return p.hint }

// rollback removes the outstanding changes of zxid, which must be the latest transaction.
func (p *Planner) rollback(zxid Zxid) {
	for i := len(p.outstanding) - 1; i >= 0 && p.outstanding[i].zxid == zxid; i-- {
		rec := p.outstanding[i]
		p.byPath[rec.path] = rec.previous
		if rec.previous == nil {
			delete(p.byPath, rec.path)
		}
		p.outstanding[i] = nil
		p.outstanding = p.outstanding[:i]
	}
}

// requestPlan holds the state of one request while it is planned.
type requestPlan struct {
	planner     *Planner
	req         *Request
	zxid        Zxid
	now         int64
	setDataBody *jute.SetDataTxn // Preallocated space for the body of a setData, or nil.

	expandedACLBytes int // The size to which the request's "auth" entries have expanded so far.
}

// MaxExpandedACLBytes bounds the size to which the "auth" entries in the ACLs of one request expand. Each
// such entry is replaced by all identities of the connection, so a multi could otherwise make a transaction
// of gigabytes.
const MaxExpandedACLBytes = 8 << 20

// fixupACL returns the ACL to store, or nil if the request's ACL is invalid or expands too far.
func (pl *requestPlan) fixupACL(acl []jute.ACL) []jute.ACL {
	checker := pl.planner.view.aclChecker
	pl.expandedACLBytes += checker.expansionSize(acl,
		pl.req.Auth)
	if pl.expandedACLBytes > MaxExpandedACLBytes {
		return nil
	}
	return checker.fixup(acl, pl.req.Auth)
}

// planOp plans one operation, alone or as part of a multi. If the code is not OK, it has recorded no change.
func (pl *requestPlan) planOp(op jute.OpCode, body jute.Record) (jute.Record, jute.Code) {
	switch b := body.(type) {
	case *jute.CreateRequest:
		return pl.create(op, b, -1)
	case *jute.CreateTTLRequest:
		return pl.create(op, &b.CreateRequest, b.TTL)
	case *jute.PathVersion:
		if op == jute.OpCheck {
			return pl.checkVersionOp(b)
		}
		return pl.delete(b)
	case *jute.SetDataRequest:
		return pl.setData(b)
	case *jute.SetACLRequest:
		return pl.setACL(b)
	case *jute.ReconfigRequest:
		return pl.reconfig(&Reconfig{Code: jute.Unimplemented}) // There is no ensemble to change.
	case *Reconfig:
		return pl.reconfig(b)
	case *jute.PathOnly:
		return pl.deleteContainer(b.Path)
	case *jute.CreateSessionTxn:
		// The driver may have added the session already, with a time from its own clock.
		if !pl.planner.sessions.Has(pl.req.Session) {
			pl.planner.sessions.Add(pl.req.Session, b.Timeout, pl.req.Owner, pl.now)
		}
		return b, jute.OK
	case *jute.ErrorTxn:
		return b, jute.OK
	}
	if op == jute.OpCloseSession {
		return pl.closeSession(), jute.OK
	}
	return nil, jute.Unimplemented
}

// checkSession verifies that the request's session is alive and has not moved. The server's own requests,
// whose Owner is 0, are not checked.
func (pl *requestPlan) checkSession() jute.Code {
	if pl.req.Owner == 0 {
		return jute.OK
	}
	return pl.planner.sessions.CheckOrAssignOwner(pl.req.Session, pl.req.Owner)
}

func (pl *requestPlan) permits(n *node, perm int32) bool {
	return pl.planner.view.aclChecker.permits(n.acl.list, perm, pl.req.Auth)
}

// checkAndIncVersion compares a version with the version that the client expects, and returns the next
// version. An expected version of -1 matches any version. For that reason the result is never -1: a version
// that wraps around goes from -2 to 0.
func checkAndIncVersion(current, expected int32) (int32, bool) {
	if expected != -1 && expected != current {
		return 0, false
	}
	current++
	if current == -1 {
		current = 0
	}
	return current, true
}

func (pl *requestPlan) delete(b *jute.PathVersion) (jute.Record, jute.Code) {
	if code := pl.checkSession(); code != jute.OK {
		return nil, code
	}
	if !canSplitPath(b.Path) || slices.Contains([]string{"/", systemPath, quotaPath, configPath}, b.Path) {
		return nil, jute.BadArguments
	}
	parentPath, _ := splitPath(b.Path)
	parent, siblings := pl.planner.plannedNode(parentPath)
	if parent == nil {
		return nil, jute.NoNode
	}
	if !pl.permits(parent, jute.PermDelete) {
		return nil, jute.NoAuth
	}
	n, numChildren := pl.planner.plannedNode(b.Path)
	switch {
	case n == nil:
		return nil, jute.NoNode
	case b.Version != -1 && b.Version != n.version:
		return nil, jute.BadVersion
	case numChildren > 0:
		return nil, jute.NotEmpty
	}
	pl.planChildRemoval(parentPath, parent, siblings)
	pl.planner.addChange(pl.zxid, b.Path, n, nil, 0)
	return &jute.DeleteTxn{Path: b.Path}, jute.OK
}

// planChildRemoval records the change of a parent, at path, from which a child is deleted.
func (pl *requestPlan) planChildRemoval(path string, parent *node, numChildren int) {
	if rec := pl.planner.byPath[pathKey(path)]; rec != nil && rec.zxid == pl.zxid && parent.pzxid >= pl.zxid {
		rec.numChildren-- // This transaction already has a record for the parent.
		return
	}
	updated := *parent
	updated.pzxid = max(updated.pzxid, pl.zxid)
	pl.planner.addChange(pl.zxid, path, parent, &updated, numChildren-1)
}

// deleteContainer deletes a container or a TTL znode if it has still expired after all outstanding changes.
// A client may have renewed it, or created it again, since View.ExpiredNodes listed it.
func (pl *requestPlan) deleteContainer(path string) (jute.Record, jute.Code) {
	if pl.req.Op != jute.OpDeleteContainer || pl.req.Owner != 0 {
		return nil, jute.Unimplemented
	}
	if !canSplitPath(path) || path == "/" {
		return nil, jute.BadArguments
	}
	n, numChildren := pl.planner.plannedNode(path)
	switch {
	case n == nil:
		return nil, jute.NoNode
	case numChildren > 0:
		return nil, jute.NotEmpty
	case !pl.planner.view.hasExpired(n, numChildren, pl.now):
		return nil, jute.BadVersion
	}
	parentPath, _ := splitPath(path)
	parent, siblings := pl.planner.plannedNode(parentPath)
	pl.planChildRemoval(parentPath, parent, siblings)
	pl.planner.addChange(pl.zxid, path, n, nil, 0)
	return &jute.DeleteTxn{Path: path}, jute.OK
}

func (pl *requestPlan) setData(b *jute.SetDataRequest) (jute.Record, jute.Code) {
	if code := pl.checkSession(); code != jute.OK {
		return nil, code
	}
	if !ValidPath(b.Path) {
		return nil, jute.BadArguments
	}
	n, numChildren := pl.planner.plannedNode(b.Path)
	if n == nil {
		return nil, jute.NoNode
	}
	if !pl.permits(n, jute.PermWrite) {
		return nil, jute.NoAuth
	}
	growth := int64(len(b.Data) - int(n.data.size))
	if code := pl.planner.checkQuota(b.Path, growth, 0); code != jute.OK {
		return nil, code
	}
	next, ok := checkAndIncVersion(n.version, b.Version)
	if !ok {
		return nil, jute.BadVersion
	}
	if code := pl.planner.checkCapacity(b.Path, growth, growth <= smallGrowthBytes); code != jute.OK {
		return nil, code
	}
	updated := *n
	updated.borrowData(b.Data)
	updated.version, updated.mzxid, updated.mtime = next, pl.zxid, pl.now
	oldDigest := pl.planner.digest
	pl.planner.addChange(pl.zxid, b.Path, n, &updated, numChildren)
	if pl.req.Op == jute.OpSetData {
		shared, delta := worthSharing(b.Path, b.Data), pl.planner.digest-oldDigest
		pl.planner.hint = ApplyHint{hasDigestDelta: true, shareData: shared, digestDelta: delta, data: updated.data}
	}
	set := pl.setDataBody
	if set == nil {
		set = &jute.SetDataTxn{}
	}
	*set = jute.SetDataTxn{Path: b.Path, Data: b.Data, Version: next}
	return set, jute.OK
}

func (pl *requestPlan) setACL(b *jute.SetACLRequest) (jute.Record, jute.Code) {
	if code := pl.checkSession(); code != jute.OK {
		return nil, code
	}
	if !ValidPath(b.Path) {
		return nil, jute.BadArguments
	}
	acl := pl.fixupACL(b.ACL)
	if len(acl) == 0 {
		return nil, jute.InvalidACL
	}
	n, numChildren := pl.planner.plannedNode(b.Path)
	if n == nil {
		return nil, jute.NoNode
	}
	if !pl.permits(n, jute.PermAdmin) {
		return nil, jute.NoAuth
	}
	next, ok := checkAndIncVersion(n.aversion, b.Version)
	if !ok {
		return nil, jute.BadVersion
	}
	growth := sizeOfACL(acl) - sizeOfACL(n.acl.list)
	if code := pl.planner.checkCapacity(b.Path, growth, growth <= smallGrowthBytes); code != jute.OK {
		return nil, code
	}
	updated := *n
	updated.acl, updated.aversion = &aclEntry{list: acl}, next
	pl.planner.addChange(pl.zxid, b.Path, n, &updated, numChildren)
	return &jute.SetACLTxn{Path: b.Path, ACL: acl, Version: next}, jute.OK
}

func (pl *requestPlan) checkVersionOp(b *jute.PathVersion) (jute.Record, jute.Code) {
	if pl.req.Op != jute.OpMulti {
		return nil, jute.Unimplemented
	}
	if code := pl.checkSession(); code != jute.OK {
		return nil, code
	}
	if !ValidPath(b.Path) {
		return nil, jute.BadArguments
	}
	n, _ := pl.planner.plannedNode(b.Path)
	if n == nil {
		return nil, jute.NoNode
	}
	if !pl.permits(n, jute.PermRead) {
		return nil, jute.NoAuth
	}
	next, ok := checkAndIncVersion(n.version, b.Version)
	if !ok {
		return nil, jute.BadVersion
	}
	return &jute.CheckVersionTxn{Path: b.Path, Version: next}, jute.OK
}

// Reconfig is the body of a reconfig request that the leader of an ensemble has evaluated.
type Reconfig struct {
	jute.ReconfigRequest
	Code   jute.Code
	Config []byte // the new configuration, if Code is OK
}

func (pl *requestPlan) reconfig(b *Reconfig) (jute.Record, jute.Code) {
	if !pl.planner.view.cfg.ReconfigEnabled {
		return nil, jute.ReconfigDisabled
	}
	if code := pl.checkSession(); code != jute.OK {
		return nil, code
	}
	if b.Code != jute.OK {
		return nil, b.Code
	}
	n, numChildren := pl.planner.plannedNode(configPath)
	if !pl.permits(n, jute.PermWrite) {
		return nil, jute.NoAuth
	}
	updated := *n
	updated.borrowData(b.Config)
	updated.version, updated.mzxid, updated.mtime = -1, pl.zxid, pl.now
	pl.planner.addChange(pl.zxid, configPath, n, &updated, numChildren)
	return &jute.SetDataTxn{Path: configPath, Data: b.Config, Version: -1}, jute.OK
}
