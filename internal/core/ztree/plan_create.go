package ztree

import (
	"fmt"

	"github.com/kalda/kalda/internal/format/jute"
)

// createMode is the type of znode that a create request asks for.
type createMode struct {
	ephemeralOwner int64
	ephemeral      bool
	sequential     bool
	ttl            int64
}

// checkCreateModeAndSession derives the mode from the opcode, the flags and the TTL, and then checks the
// session. It accepts only the combinations of those three that existing clients send. ttl is -1 for a
// request without a TTL.
func (pl *requestPlan) checkCreateModeAndSession(
	op jute.OpCode, flags int32, ttl int64,
) (mode createMode, code jute.Code) {
	if flags < jute.FlagPersistent || flags > jute.FlagPersistentSequentialTTL {
		return mode, jute.BadArguments
	}
	isTTL := flags == jute.FlagPersistentTTL || flags == jute.FlagPersistentSequentialTTL
	switch {
	case isTTL && !pl.planner.view.cfg.ExtendedTypes:
		return mode, jute.Unimplemented
	case isTTL != (op == jute.OpCreateTTL), isTTL && !validTTL(ttl), !isTTL && ttl >= 0:
		return mode, jute.BadArguments
	case op == jute.OpCreateContainer && flags != jute.FlagContainer:
		return mode, jute.BadArguments
	case flags == jute.FlagContainer && op != jute.OpCreateContainer:
		// The flags ask for a container, but the opcode is not createContainer, so a persistent znode is created.
		// The client go-zookeeper relies on that.
		return mode, pl.checkSession()
	}
	switch flags {
	case jute.FlagEphemeral, jute.FlagEphemeralSequential:
		mode.ephemeral, mode.ephemeralOwner = true, int64(pl.req.Session)
	case jute.FlagContainer:
		mode.ephemeralOwner = containerOwner
	case jute.FlagPersistentTTL, jute.FlagPersistentSequentialTTL:
		mode.ttl, mode.ephemeralOwner = ttl, ttlOwnerPrefix|ttl
	}
	switch flags {
	case jute.FlagPersistentSequential, jute.FlagEphemeralSequential, jute.FlagPersistentSequentialTTL:
		mode.sequential = true
	}
	return mode, pl.checkSession()
}

func (pl *requestPlan) create(op jute.OpCode, b *jute.CreateRequest, ttl int64) (jute.Record, jute.Code) {
	mode, code := pl.checkCreateModeAndSession(op, b.Flags, ttl)
	if code != jute.OK {
		return nil, code
	}
	if !canSplitPath(b.Path) {
		return nil, jute.BadArguments
	}
	acl := pl.fixupACL(b.ACL)
	if len(acl) == 0 {
		return nil, jute.InvalidACL
	}
	parentPath, _ := splitPath(b.Path)
	parent, numChildren := pl.planner.plannedNode(parentPath)
	path, code := pl.checkNewPath(b.Path, parent, mode.sequential)
	if code != jute.OK {
		return nil, code
	}
	if code := pl.planner.checkQuota(path, int64(len(b.Data)), 1); code != jute.OK {
		return nil, code
	}
	growth := int64(NodeBytes + len(path) + len(b.Data))
	if code := pl.planner.checkCapacity(path, growth, mode.ephemeral); code != jute.OK {
		return nil, code
	}
	newParent := *parent
	newParent.cversion++
	newParent.pzxid = pl.zxid
	pl.planner.addChange(pl.zxid, parentPath, parent, &newParent, numChildren+1)
	n := &node{
		czxid: pl.zxid, mzxid: pl.zxid, pzxid: pl.zxid, ctime: pl.now, mtime: pl.now,
		ephemeralOwner: mode.ephemeralOwner,
		acl:            &aclEntry{list: acl},
	}
	n.borrowData(b.Data)
	pl.planner.addChange(pl.zxid, path, nil, n, 0)
	if mode.ephemeral {
		pl.planner.ephemerals.add(pl.zxid, pl.req.Session, path)
	}
	return mode.txnBody(op, &jute.CreateTxn{
		Path: path, Data: b.Data, ACL: acl, Ephemeral: mode.ephemeral, ParentCVersion: newParent.cversion,
	}), jute.OK
}

// txnBody converts c to the type of transaction that op requires.
func (mode *createMode) txnBody(op jute.OpCode, c *jute.CreateTxn) jute.Record {
	switch op {
	case jute.OpCreateContainer:
		return &jute.CreateContainerTxn{Path: c.Path, Data: c.Data, ACL: c.ACL, ParentCVersion: c.ParentCVersion}
	case jute.OpCreateTTL:
		return &jute.CreateTTLTxn{
			Path: c.Path, Data: c.Data, ACL: c.ACL, ParentCVersion: c.ParentCVersion, TTL: mode.ttl,
		}
	}
	return c
}

// checkNewPath returns the path of the new znode, with any sequence number, if it may be created there.
func (pl *requestPlan) checkNewPath(path string, parent *node, sequential bool) (string, jute.Code) {
	if parent == nil {
		return "", jute.NoNode
	}
	if !pl.permits(parent, jute.PermCreate) {
		return "", jute.NoAuth
	}
	if sequential {
		path += fmt.Sprintf("%010d", parent.cversion)
	}
	if !ValidPath(path) {
		return "", jute.BadArguments
	}
	if n, _ := pl.planner.plannedNode(path); n != nil {
		return "", jute.NodeExists
	}
	if pl.planner.view.ephemeralTypes.sessionOf(parent.ephemeralOwner) != 0 {
		return "", jute.NoChildrenForEphemerals
	}
	return path, jute.OK
}
