package ensemble

import (
	"errors"
	"math"

	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/core/zab"
	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/platform/garbage"
)

// The tree may fill more than half of the memory limit. This file covers the moments at which a server would
// hold two versions of it: while it writes a snapshot, and while it loads another tree.

var errNoRoomForRestore = errors.New("the snapshot does not fit beside the current tree within the memory limit; raise the limit, or stop the server and restore the snapshot as a file")

// boundedTreeConfig returns the tree's configuration with its share of the memory limit.
func (s *Server) boundedTreeConfig() ztree.Config {
	c := treeConfig(s.zoo)
	if s.opts.memory > 0 {
		c.MaxBytes = s.opts.memory.Of(memory.Znodes)
		c.MaxAllocatedBytes = s.opts.memory.Tree()
	}
	return c
}

// fitsBesideTree reports whether the server has room for its tree and that many bytes of other znodes.
func (s *Server) fitsBesideTree(bytes int64) bool {
	return bytes <= s.roomBeside(s.View(), memory.OldZnodes)
}

// roomBeside returns the bytes for something that has a share, and may also use what the tree leaves.
func (s *Server) roomBeside(tree *ztree.View, share memory.Share) int64 {
	limit := s.opts.memory
	if limit == 0 {
		return math.MaxInt64
	}
	byShares := limit.Of(share) + max(limit.Of(memory.Znodes)-tree.Bytes(), 0)
	return max(byShares, limit.Tree()-tree.AllocatedBytes())
}

// paceSnapshot counts logged transactions. A snapshot keeps the znodes that they replace in memory, so when
// there is no more room for those, the log waits until the snapshot is written.
func (d *storage) paceSnapshot(txns, bytes int) {
	d.sinceSnapshotBegan += int64(bytes + txns*ztree.NodeBytes)
	held := d.s.snapshots.held.Load() // No number of writes replaces more than this.
	if held == 0 {
		d.sinceSnapshotBegan = 0
	} else if !d.s.fitsBesideTree(min(d.sinceSnapshotBegan, held)) {
		d.s.limitedLog.Info("writes wait for a snapshot, because the memory limit has no room for both")
		d.s.snapshots.wg.Wait()
		d.sinceSnapshotBegan = 0
	}
}

// secondTree loads a tree while the server holds another.
type secondTree struct {
	*ztree.Loader
	s *Server
	// onFull is called once, when the two trees no longer fit. An error ends the load.
	onFull func() error
}

func (s *Server) newSecondTree(onFull func() error) *secondTree {
	return &secondTree{Loader: ztree.NewLoader(s.boundedTreeConfig()), s: s, onFull: onFull}
}

// Node implements zklog.SnapshotVisitor.
func (t *secondTree) Node(path string, n *jute.DataNode) error {
	if t.s.opts.memory > 0 && t.onFull != nil && !t.s.fitsBesideTree(t.Bytes()) {
		if err := t.onFull(); err != nil {
			return err
		}
		t.onFull = nil
	}
	garbage.Pace(ztree.NodeBytes + len(n.Data))
	return t.Loader.Node(path, n)
}

// dropTree frees the tree of a learner that is loading its replacement, and so serves no client. If the
// replacement never arrives, reloadTree brings it back. Keeping the tree would be worse: the kernel
// would kill the server at this point after every start.
func (e *engine) dropTree() {
	joining := e.status.Phase == zab.Discovery || e.status.Phase == zab.Synchronization
	if !joining || e.status.State == jute.Leading || e.droppedNodes > 0 {
		return
	}
	e.applyCommitted()
	e.s.log.Info("freeing the tree before its replacement is loaded, because the memory limit has no room for both")
	nodes := e.s.View().NodeCount()
	empty := ztree.New(e.tree.Config())
	empty.SetZxid(e.tree.Zxid())
	e.replaceTree(empty, nil)
	e.droppedNodes = nodes
}

// reloadTree reads the tree that dropTree has freed from the disk again. It is called when a learner's role
// ends. The node enters the election only after the queued writes, and so never votes or leads without a
// tree. The log may go on with proposals that the node has not delivered yet, which are left out.
func (e *engine) reloadTree() {
	e.disk.enqueue(func() error {
		var isDropped bool
		var applied jute.Zxid
		running := e.call(func() { isDropped, applied = e.droppedNodes > 0, e.tree.Zxid() })
		if !running || !isDropped { // A truncation that was under way has loaded a tree.
			return nil
		}
		e.s.log.Info("loading the tree again, because its replacement did not arrive")
		e.s.snapshots.wg.Wait()
		db, err := e.s.loadDatabaseThrough(applied)
		if err != nil {
			return err
		}
		db.tree.SetZxid(applied)
		e.post(func() { e.replaceTree(db.tree, db.digests) })
		return nil
	})
}
