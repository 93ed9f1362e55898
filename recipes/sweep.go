package recipes

import (
	"context"
	"errors"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/zkclient"
)

// A client sweeps the paths that it has stopped using: it deletes their empty parents, as far up as those are
// removable; see parents.go. Whoever uses a path last sweeps it, whichever client has created it.

const (
	sweepDelay   = 2 * time.Second // spares a busy recipe the creation of its parents for each call
	sweepWorkers = 64
	maxUsedDirs  = 100_000         // Beyond that, a path stays until it is used again.
	closeGrace   = 2 * time.Second // how long Close waits for the last sweep
)

// usedDir is a znode below which a client has created an ephemeral one, or has tried to.
type usedDir struct {
	path   string
	isLine bool // It holds tickets.
}

// usedDirs holds the znodes that await a sweep. It outlives the client's sessions.
type usedDirs struct {
	mu      sync.Mutex
	lastUse map[usedDir]time.Time
}

func (u *usedDirs) add(dir usedDir) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.lastUse == nil {
		u.lastUse = map[usedDir]time.Time{}
	}
	if len(u.lastUse) < maxUsedDirs {
		u.lastUse[dir] = time.Now()
	}
}

// takeIdle removes and returns those that were last used at least that long ago.
func (u *usedDirs) takeIdle(idle time.Duration) (dirs []usedDir) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for dir, at := range u.lastUse {
		if time.Since(at) >= idle {
			dirs = append(dirs, dir)
			delete(u.lastUse, dir)
		}
	}
	return dirs
}

// createEphemeral creates a ticket or a member. Call forgetEphemeral after deleting it.
func (s *session) createEphemeral(znode string, data []byte, flags int32) (string, error) {
	s.creating.Add(1)
	defer s.creating.Add(-1)
	dir := usedDir{path: path.Dir(znode), isLine: flags == jute.FlagEphemeralSequential}
	created, err := s.create(znode, data, flags)
	if err == nil {
		s.ephemerals.Store(created, dir)
	}
	s.client.used.add(dir)
	return created, err
}

// forgetEphemeral has the parents of a deleted znode swept. After the session's end, runSweeps sees to that.
func (s *session) forgetEphemeral(znode string, dir usedDir) {
	s.client.used.add(dir)
	if s.ctx.Err() == nil {
		s.ephemerals.Delete(znode)
	}
}

// runSweeps sweeps until the session ends, and once more if that is because the client was closed.
func (s *session) runSweeps() {
	defer close(s.swept)
	for clock.Sleep(s.ctx.Done(), sweepDelay/2) {
		inParallel(s.client.used.takeIdle(sweepDelay), s.sweep)
	}
	for s.creating.Load() > 0 { // These calls end with the connection at the latest.
		time.Sleep(retryPause)
	}
	var held []string
	for znode, dir := range s.ephemerals.Range {
		held = append(held, znode.(string))
		s.client.used.add(dir.(usedDir))
	}
	if errors.Is(context.Cause(s.ctx), ErrClosed) {
		s.undoTickets()
		// Closing the session would delete these too, but too late for the sweep.
		inParallel(held, func(znode string) { _ = s.deleteIfOwned(znode) })
		inParallel(s.client.used.takeIdle(0), s.sweep)
	}
}

func inParallel[T any](all []T, do func(T)) {
	var workers sync.WaitGroup
	for share := range slices.Chunk(all, len(all)/sweepWorkers+1) {
		workers.Go(func() {
			for _, one := range share {
				do(one)
			}
		})
	}
	workers.Wait()
}

// errKept ends a sweep at a znode that is in use, or is not the recipes' to delete.
var errKept = errors.New("the znode is kept")

func (s *session) sweep(dir usedDir) {
	err := s.deleteUpwards(dir)
	if isSessionFailure(err) {
		s.client.used.add(dir)
	}
}

// deleteUpwards deletes dir and its ancestors, until one of them has to stay.
func (s *session) deleteUpwards(dir usedDir) error {
	if err := s.sync(); err != nil {
		return err
	}
	parent := dir.path
	if dir.isLine {
		parent = path.Dir(dir.path)
		if err := s.deleteLine(dir.path); ignore(err, zk.ErrNoNode) != nil {
			return err
		}
		if err := s.deleteItemsBeside(dir.path); err != nil {
			return err
		}
	}
	for ; parent != "/"; parent = path.Dir(parent) {
		if err := s.deleteParent(parent); err != nil {
			return err
		}
	}
	return nil
}

// deleteLine deletes an empty line of tickets that is in the way of its parent's deletion. ZooKeeper would
// remove that container too, but perhaps only after this client has gone.
func (s *session) deleteLine(line string) error {
	parentACL, parent, err := s.acl(path.Dir(line))
	if err != nil {
		return err
	}
	if !isRemovable(parent) {
		return errKept
	}
	isContainer, err := s.looksLikeContainer(line)
	if err != nil {
		return err
	}
	acl, stat, err := s.acl(line)
	if err != nil {
		return err
	}
	if !isContainer || isWritten(stat) || !slices.Equal(acl, parentACL) {
		return errKept
	}
	return s.deleteIfUnchanged(line, stat)
}

// deleteItemsBeside deletes the parent of a queue's items once the queue has no lines left. It stays for as
// long as a consumer waits, because a Put of release 0.3.0 fails if it vanishes during the call.
func (s *session) deleteItemsBeside(line string) error {
	if !slices.Contains([]string{producersDir, consumersDir, claimsDir}, "/"+path.Base(line)) {
		return nil
	}
	queue := path.Dir(line)
	stat, err := s.stat(queue)
	if err != nil || stat.NumChildren != 1 {
		return ignore(err, zk.ErrNoNode)
	}
	return s.deleteParent(queue + itemsDir)
}

func (s *session) deleteParent(dir string) error {
	stat, err := s.stat(dir)
	if err != nil {
		return ignore(err, zk.ErrNoNode)
	}
	if !isRemovable(stat) {
		return errKept
	}
	return s.deleteIfUnchanged(dir, stat)
}

// deleteIfUnchanged deletes a znode unless it has a child, or got a value after stat was read. ZooKeeper
// cannot make that depend on the ACL's version, but the check fails if a new ACL shuts this client out.
// Nor can it tell a znode that others have deleted, created again and set once, all since stat was read.
func (s *session) deleteIfUnchanged(znode string, stat *jute.Stat) error {
	if stat.NumChildren > 0 {
		return errKept
	}
	check := zkclient.CheckOp(znode, stat.Version)
	_, err := s.send(zkclient.MultiOp(check, zkclient.DeleteOp(znode, stat.Version)))
	return ignore(err, zk.ErrNoNode)
}
