package recipes

import (
	"errors"
	"path"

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
	request, parentFlags := s.conn.Create, int32(zk.FlagContainer)
	switch flags {
	case zk.FlagContainer:
		request, data = s.conn.CreateContainer, []byte{}
	case zk.FlagPersistent:
		parentFlags = zk.FlagPersistent
		if len(data) == 0 {
			data = nil
		}
	}
	for {
		created, err := request(znode, data, flags, s.client.cfg.ACL)
		if !errors.Is(err, zk.ErrNoNode) {
			return created, err
		}
		if _, err := s.create(path.Dir(znode), nil, parentFlags); ignore(err, zk.ErrNodeExists) != nil {
			return "", err
		}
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
	}
	if data, _, err := s.conn.Get(znode); err != nil || data == nil || len(data) > 0 {
		return err
	}
	_, err = s.conn.Create(znode+"/"+keepName, nil, zk.FlagPersistent, s.client.cfg.ACL)
	return ignore(err, zk.ErrNodeExists, zk.ErrNoChildrenForEphemerals)
}
