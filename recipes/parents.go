package recipes

import (
	"errors"
	"path"
	"slices"

	"github.com/go-zookeeper/zk"
)

// Recipes on ever new paths must leave nothing behind, but any client may store a value or an ACL in one of
// their parents. ZooKeeper removes an empty container whatever it holds. So only a line of tickets is a
// container. The other parents are persistent, and the clients delete the removable ones; see sweep.go.
//
// A removable parent is created and set to no value in one transaction. That leaves a mark in its stat, which
// every client can recognize and any later write destroys. Unlike a mark in its data or its children, it does
// not disturb those who read them.

// isRemovable reports whether a recipe has created the znode, and nobody has set its value or ACL since.
func isRemovable(stat *zk.Stat) bool {
	isMarked := stat.Version == 1 && stat.Mzxid == stat.Czxid && stat.DataLength == 0
	return isMarked && stat.Aversion == 0
}

// isWritten reports whether the znode's value or ACL was set after its creation.
func isWritten(stat *zk.Stat) bool { return stat.Mzxid != stat.Czxid || stat.Aversion != 0 }

// create creates a znode and its missing parents.
//
// ZooKeeper does not tell clients which znodes are containers. So that looksLikeContainer can guess, a
// container gets empty data, as Curator's do, and a persistent znode without a value gets null.
func (s *session) create(znode string, data []byte, flags int32) (string, error) {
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
		switch dir := path.Dir(znode); flags {
		case zk.FlagEphemeralSequential:
			_, err = s.create(dir, nil, zk.FlagContainer)
		case zk.FlagPersistent:
			_, err = s.create(dir, nil, zk.FlagPersistent)
		default:
			err = s.createParents(dir)
		}
		if ignore(err, zk.ErrNodeExists) != nil {
			return "", err
		}
	}
}

// createParents creates dir and its ancestors where they are missing.
func (s *session) createParents(dir string) error {
	for {
		err := s.createParent(dir)
		if !errors.Is(err, zk.ErrNoNode) {
			return ignore(err, zk.ErrNodeExists)
		}
		if err := s.createParents(path.Dir(dir)); err != nil {
			return err
		}
	}
}

// createParent creates one parent. It is removable, unless its ACL has to stay or does not allow the mark.
func (s *session) createParent(dir string) error {
	mustStay, err := s.beginsProtectedTree(dir)
	if err != nil {
		return err
	}
	acl := s.client.cfg.ACL
	if !mustStay {
		_, err = s.conn.Multi(&zk.CreateRequest{Path: dir, Acl: acl}, &zk.SetDataRequest{Path: dir})
		if !errors.Is(err, zk.ErrNoAuth) {
			return err
		}
	}
	_, err = s.conn.Create(dir, nil, zk.FlagPersistent, acl)
	return err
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

// looksLikeContainer reports whether a znode has had a child, and still has the data that containers get.
func (s *session) looksLikeContainer(znode string) (bool, error) {
	exists, stat, err := s.conn.Exists(znode)
	switch {
	case err != nil:
		return false, err
	case !exists:
		return false, zk.ErrNoNode
	case stat.Version != 0 || stat.DataLength > 0 || stat.Cversion == 0:
		return false, nil
	}
	data, _, err := s.conn.Get(znode)
	return err == nil && data != nil && len(data) == 0, err
}

// keepIfContainer keeps a znode that looks like a container, or returns zk.ErrNoNode. Curator and release
// 0.4.0 make all parents containers, so a value stored at /a would vanish with their lock /a/lock.
func (s *session) keepIfContainer(znode string) error {
	if _, err := s.conn.Sync(znode); err != nil {
		return err
	}
	if isContainer, err := s.looksLikeContainer(znode); !isContainer {
		return err
	}
	return s.keep(znode)
}

// keepQueueIfWritten keeps a queue that release 0.4.0 has made of containers, if a value or an ACL might
// otherwise vanish with its last item.
func (s *session) keepQueueIfWritten(items string) error {
	if isContainer, err := s.looksLikeContainer(items); !isContainer {
		return err
	}
	if _, err := s.conn.Sync(items); err != nil {
		return err
	}
	for dir := items; dir != "/"; dir = path.Dir(dir) {
		exists, stat, err := s.conn.Exists(dir)
		if errors.Is(err, zk.ErrNoAuth) || err == nil && exists && isWritten(stat) {
			return s.keep(items)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

const keepName = "_recipes_keep"

// keep gives a znode a persistent child, so that ZooKeeper removes neither it nor the containers above it.
func (s *session) keep(znode string) error {
	_, err := s.conn.Create(znode+"/"+keepName, nil, zk.FlagPersistent, s.client.cfg.ACL)
	return ignore(err, zk.ErrNodeExists, zk.ErrNoChildrenForEphemerals)
}
