package recipes

import (
	"errors"
	"path"
	"slices"
	"time"

	"github.com/go-zookeeper/zk"
)

// Children that only decide whether ZooKeeper removes their parent.
const (
	keepName  = "_recipes_keep"
	firstName = "_recipes_first"
)

// create creates a znode and its missing parents. Unless the znode is persistent they are containers, which
// ZooKeeper removes when they are empty, so that recipes on ever new paths leave nothing behind.
//
// ZooKeeper does not tell clients which znodes are containers. So that keepIfContainer can guess, a container
// gets empty data, as Curator's do, and a persistent znode without a value gets null.
func (s *session) create(znode string, data []byte, flags int32) (string, error) {
	s.creating.Add(1)
	defer s.creating.Add(-1)
	request := s.conn.Create
	switch flags {
	case zk.FlagContainer:
		request, data = s.conn.CreateContainer, []byte{}
	case zk.FlagPersistent:
		if len(data) == 0 {
			data = nil
		}
	}
	for {
		created, err := request(znode, data, flags, s.client.cfg.ACL)
		if !errors.Is(err, zk.ErrNoNode) {
			return created, err
		}
		if err := s.createParent(path.Dir(znode), flags); ignore(err, zk.ErrNodeExists) != nil {
			return "", err
		}
	}
}

// createGrace is how long Close waits for the creates in progress.
const createGrace = time.Second

// awaitCreates lets new containers get their first child, without which ZooKeeper never removes them.
func (s *session) awaitCreates() {
	deadline := time.Now().Add(createGrace)
	for s.creating.Load() > 0 && time.Now().Before(deadline) {
		time.Sleep(retryPause)
	}
}

func (s *session) createParent(dir string, childFlags int32) (err error) {
	if childFlags == zk.FlagEphemeralSequential { // A line of tickets holds nothing else.
		_, err = s.create(dir, nil, zk.FlagContainer)
		return err
	}
	persistent := childFlags == zk.FlagPersistent
	if !persistent {
		if persistent, err = s.beginsProtectedTree(dir); err != nil {
			return err
		}
	}
	if persistent {
		_, err = s.create(dir, nil, zk.FlagPersistent)
		return err
	}
	if _, err := s.create(dir, nil, zk.FlagContainer); err != nil {
		return err
	}
	return s.keepOnceWritten(dir)
}

// beginsProtectedTree reports whether only dir's ACL would keep strangers from creating the znodes below it.
func (s *session) beginsProtectedTree(dir string) (bool, error) {
	anyoneCreates := func(a zk.ACL) bool { return a.Scheme == "world" && a.Perms&zk.PermCreate != 0 }
	if slices.ContainsFunc(s.client.cfg.ACL, anyoneCreates) {
		return false, nil
	}
	above, _, err := s.conn.GetACL(path.Dir(dir))
	return slices.ContainsFunc(above, anyoneCreates), ignore(err, zk.ErrNoNode, zk.ErrNoAuth)
}

// keepOnceWritten watches a container that this session has created. Another client, which cannot tell that
// it is one, may store a value there.
func (s *session) keepOnceWritten(dir string) error {
	s.containers.Store(dir, true)
	_, stat, _, err := s.conn.GetW(dir)
	if err == nil && stat.Version == 0 {
		return nil
	}
	s.containers.Delete(dir)
	if err == nil {
		err = s.keep(dir)
	}
	return ignore(err, zk.ErrNoNode, zk.ErrNoAuth)
}

// onContainerEvent handles the watches of keepOnceWritten.
func (s *session) onContainerEvent(e zk.Event) {
	if e.Type != zk.EventNodeDataChanged && e.Type != zk.EventNodeDeleted {
		return
	}
	_, watched := s.containers.LoadAndDelete(e.Path)
	if watched && e.Type == zk.EventNodeDataChanged {
		// The caller must return before a reply can be read.
		go func() { _ = s.retry(s.ctx, func() error { return s.keep(e.Path) }) }()
	}
}

// createUsedContainer creates a container that may stay empty. ZooKeeper removes only those that have had a
// child, so it gets one for a moment.
func (s *session) createUsedContainer(dir string) error {
	child := dir + "/" + firstName
	return s.retry(s.ctx, func() error {
		if _, err := s.create(child, nil, zk.FlagEphemeral); ignore(err, zk.ErrNodeExists) != nil {
			return err
		}
		return ignore(s.conn.Delete(child, -1), zk.ErrNoNode, zk.ErrNoAuth)
	})
}

// keepIfContainer gives a persistent child to a znode that looks like a container, or returns zk.ErrNoNode.
// Otherwise a value stored at /a under the lock /a/lock would vanish after the release.
func (s *session) keepIfContainer(znode string) error {
	if _, err := s.conn.Sync(znode); err != nil {
		return err
	}
	exists, stat, err := s.conn.Exists(znode)
	switch {
	case err != nil:
		return err
	case !exists:
		return zk.ErrNoNode
	case stat.Version != 0 || stat.DataLength > 0:
		return nil
	case stat.Cversion == 0: // A container gets a child at once, and its creator watches it.
		return nil
	}
	if data, _, err := s.conn.Get(znode); err != nil || data == nil || len(data) > 0 {
		return err
	}
	return s.keep(znode)
}

func (s *session) keep(znode string) error {
	_, err := s.conn.Create(znode+"/"+keepName, nil, zk.FlagPersistent, s.client.cfg.ACL)
	return ignore(err, zk.ErrNodeExists, zk.ErrNoChildrenForEphemerals)
}
