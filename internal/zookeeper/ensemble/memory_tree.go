package ensemble

import (
	"errors"

	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/core/zab"
	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/platform/garbage"
)

// The tree may fill more than half of the memory limit. This file covers the moments at which a server would
// hold two versions of it: while it writes a snapshot, and while it loads another tree.

var (
	errNoRoomForRestore = errors.New("the snapshot does not fit beside the current tree within the memory limit; raise the limit, or stop the server and restore the snapshot as a file")
	errTreeDropped      = errors.New("the synchronization with the leader was interrupted after this server had freed its tree to stay within its memory limit; its data directory is intact, so start it again")
)

// boundedTreeConfig returns the tree's configuration with its share of the memory limit.
func (s *Server) boundedTreeConfig() ztree.Config {
	c := treeConfig(s.zoo)
	if s.opts.memory > 0 {
		c.MaxBytes = s.opts.memory.Of(memory.Znodes)
	}
	return c
}

// fitsBesideTree reports whether the server has room for its tree and that many bytes of other znodes.
func (s *Server) fitsBesideTree(bytes int64) bool {
	limit := s.opts.memory
	unused := max(limit.Of(memory.Znodes)-s.View().Bytes(), 0)
	return bytes-unused <= limit.Of(memory.OldZnodes)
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
// replacement never arrives, the server stops (see lacksTreeFor). Keeping the tree would be worse: the kernel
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

// lacksTreeFor reports whether the next status needs the tree that dropTree has freed.
func (e *engine) lacksTreeFor(next zab.Status) bool {
	awaitsSnapshot := next.Phase == zab.Synchronization && next.SyncMode == jute.PacketSnap
	return e.droppedNodes > 0 && !awaitsSnapshot
}
