package zkcontroller

import (
	"context"
	"errors"
	"slices"

	"github.com/kalda/kalda/internal/core/zkmeta"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
)

const (
	// A multi ends at either limit. That leaves 500 bytes of jute.maxbuffer for the chroot in each path.
	maxMultiOps   = 1000
	maxMultiBytes = 512 << 10
	// readBatch bounds the replies in memory while the tree is read.
	readBatch = 2000
)

// fencedSession is the ZooKeeper session of an elected controller. Its writes fail once another is elected.
type fencedSession struct {
	session  *zkclient.Session
	epoch    int32
	version  int32 // of /controller_epoch
	multiOps int
	acl      func(path string) []jute.ACL
}

func isAbsent(err error) bool { return zkclient.CodeOf(err) == jute.NoNode }

// isRefused reports whether ZooKeeper rejected one write of a multi, as opposed to failing as a whole.
func isRefused(err error) bool {
	e, ok := errors.AsType[*zkclient.Error](err)
	return ok && e.Index > 0
}

func deleteWrite(path string, version int32) zkmeta.Write {
	return zkmeta.Write{Kind: zkmeta.Delete, Path: path, Version: version}
}

// read pipelines n reads and visits their results in order. A znode that is absent or closed to this client
// is left to visit; any other failure ends the read.
func (z *fencedSession) read(
	ctx context.Context, n int, op func(i int) zkclient.Op, visit func(i int, r *zkclient.Result),
) error {
	ops := make([]zkclient.Op, 0, min(n, readBatch))
	for start := 0; start < n; start += readBatch {
		ops = ops[:0]
		for i := start; i < min(n, start+readBatch); i++ {
			ops = append(ops, op(i))
		}
		results := z.session.Pipeline(ctx, ops)
		for i := range results {
			r := &results[i]
			if r.Err != nil && !isAbsent(r.Err) && zkclient.CodeOf(r.Err) != jute.NoAuth {
				return r.Err
			}
			visit(start+i, r)
		}
	}
	return nil
}

// getChildren reads the data of the named children of parent.
func (z *fencedSession) getChildren(
	ctx context.Context, parent string, names []string, watch bool, visit func(string, *zkclient.Result),
) error {
	return z.read(ctx, len(names),
		func(i int) zkclient.Op { return zkclient.GetOp(parent+"/"+names[i], watch) },
		func(i int, r *zkclient.Result) { visit(names[i], r) })
}

// watch runs one read, and watches its znode for creation, change and deletion.
func (z *fencedSession) watch(ctx context.Context, op zkclient.Op) (result *zkclient.Result, err error) {
	ops := []zkclient.Op{zkclient.ExistsOp(op.Path(), true), op}
	err = z.read(ctx, len(ops),
		func(i int) zkclient.Op { return ops[i] },
		func(_ int, r *zkclient.Result) { result = r })
	return result, err
}

// watchChildren lists and watches a znode's children, in order. An absent znode has none.
func (z *fencedSession) watchChildren(ctx context.Context, path string) ([]string, error) {
	r, err := z.watch(ctx, zkclient.ChildrenOp(path, true))
	if err != nil || isAbsent(r.Err) {
		return nil, err
	}
	slices.Sort(r.Children)
	return r.Children, r.Err
}

// walk returns the existing roots and all their descendants, each after its parent.
func (z *fencedSession) walk(ctx context.Context, roots ...string) (all []string, err error) {
	for level := roots; len(level) > 0 && err == nil; {
		var next []string
		err = z.read(ctx, len(level),
			func(i int) zkclient.Op { return zkclient.ChildrenOp(level[i], false) },
			func(i int, r *zkclient.Result) {
				if !isAbsent(r.Err) {
					all = append(all, level[i])
				}
				for _, name := range r.Children {
					next = append(next, level[i]+"/"+name)
				}
			})
		level = next
	}
	return all, err
}

// write applies writes in order. Without any, it still proves that this broker is the controller. The multis
// are not pipelined, because a failure must leave a prefix.
func (z *fencedSession) write(ctx context.Context, writes ...zkmeta.Write) error {
	existing, err := z.findExisting(ctx, writes)
	if err != nil {
		return err
	}
	ops, size := []zkclient.Op{zkclient.CheckOp(znode.ControllerEpochPath, z.version)}, 0
	for _, w := range writes {
		if w.Kind == zkmeta.Ensure && existing[w.Path] {
			continue
		}
		op := z.writeOp(w, existing[w.Path])
		if !w.Joined && (len(ops) > z.multiOps || size+op.Size() > maxMultiBytes) {
			if err := z.multi(ctx, ops); err != nil {
				return err
			}
			ops, size = ops[:1], 0
		}
		ops, size = append(ops, op), size+op.Size()
	}
	return z.multi(ctx, ops)
}

// restoreParents creates the znodes under which topics are stored, if somebody has deleted them.
func (z *fencedSession) restoreParents(ctx context.Context) error {
	var writes []zkmeta.Write
	for _, path := range []string{
		"/admin", "/brokers", znode.TopicsPath, znode.ConfigPath, znode.Topics.Path(),
	} {
		writes = append(writes, zkmeta.Write{Kind: zkmeta.Ensure, Path: path})
	}
	return z.write(ctx, writes...)
}

func (z *fencedSession) findExisting(ctx context.Context, writes []zkmeta.Write) (pathSet, error) {
	var paths []string
	for _, w := range writes {
		if w.Kind == zkmeta.Ensure || w.Kind == zkmeta.Put {
			paths = append(paths, w.Path)
		}
	}
	existing := pathSet{}
	return existing, z.read(ctx, len(paths),
		func(i int) zkclient.Op { return zkclient.ExistsOp(paths[i], false) },
		func(i int, r *zkclient.Result) { existing[paths[i]] = !isAbsent(r.Err) })
}

func (z *fencedSession) writeOp(w zkmeta.Write, exists bool) zkclient.Op {
	switch {
	case w.Kind == zkmeta.Delete:
		return zkclient.DeleteOp(w.Path, w.Version)
	case w.Kind == zkmeta.Set:
		return zkclient.SetOp(w.Path, w.Data, w.Version)
	case exists:
		return zkclient.SetOp(w.Path, w.Data, zkclient.AnyVersion)
	}
	return zkclient.CreateOp(zkclient.Node{Path: w.Path, Data: w.Data, ACL: z.acl(w.Path)})
}

func (z *fencedSession) multi(ctx context.Context, ops []zkclient.Op) error {
	_, err := z.session.Multi(ctx, ops...)
	if e, ok := errors.AsType[*zkclient.Error](err); ok && e.Index == 0 {
		return errDeposed
	}
	return err
}

// verify fails unless this broker is still the controller. The write goes through ZooKeeper's leader, so
// later reads also see the outcome of every write whose reply was lost.
func (z *fencedSession) verify(ctx context.Context) error {
	if err := z.write(ctx); err != nil {
		return err
	}
	stat, err := z.session.Exists(ctx, znode.ControllerPath, true)
	if isAbsent(err) || err == nil && (stat.EphemeralOwner != z.session.ID() || stat.Version != 0) {
		return errDeposed
	}
	return err
}
