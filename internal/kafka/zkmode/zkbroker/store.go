package zkbroker

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"path"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkmeta"
	"github.com/kalda/kalda/internal/core/zkview"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
)

// Store reads a cluster's znodes through one session.
type Store struct{ *zkclient.Session }

// SessionConfig returns the session settings of a broker's configuration and its Java system properties.
func SessionConfig(
	c *config.Server, properties map[string]string, log *slog.Logger,
) (zkclient.Config, error) {
	security, err := zkclient.LoadSecurity(properties, c.ZooKeeperSettings(), log)
	if err == nil && c.Bool(setting.ZooKeeperSetACL) && !security.Authenticates() {
		err = errors.New("zookeeper.set.acl is true, but the broker has no ZooKeeper identity: add a Client section to the JAAS file, or set zookeeper.ssl.keystore.location")
	}
	servers, chroot := zkclient.ParseConnectString(c.String(setting.ZooKeeperConnect))
	return zkclient.Config{
		Servers: servers, Chroot: chroot, MaxInFlight: c.Int(setting.ZooKeeperMaxInFlightRequests),
		SessionTimeout: c.Duration(setting.ZooKeeperSessionTimeoutMs), Security: security,
	}, err
}

// read returns those of the znodes that exist.
func (s Store) read(ctx context.Context, paths ...string) (znode.Tree, error) {
	ops := make([]zkclient.Op, len(paths))
	for i, path := range paths {
		ops[i] = zkclient.GetOp(path, false)
	}
	tree := znode.Tree{}
	for i, r := range s.Pipeline(ctx, ops) {
		if r.Err == nil {
			tree[paths[i]] = znode.Node{Data: r.Data, Version: r.Stat.Version, Czxid: int64(r.Stat.Czxid)}
		} else if !isAbsent(r.Err) {
			return nil, r.Err
		}
	}
	return tree, nil
}

// isAbsent reports whether err means that a znode does not exist. That includes an invalid path, which a
// malformed notification may name.
func isAbsent(err error) bool {
	code := zkclient.CodeOf(err)
	return code == jute.NoNode || code == jute.BadArguments
}

// list returns the paths of the parents' children. A missing parent has none.
func (s Store) list(ctx context.Context, parents ...string) (paths []string, err error) {
	ops := make([]zkclient.Op, len(parents))
	for i, parent := range parents {
		ops[i] = zkclient.ChildrenOp(parent, false)
	}
	for i, r := range s.Pipeline(ctx, ops) {
		if r.Err != nil && !isAbsent(r.Err) {
			return nil, r.Err
		}
		for _, name := range r.Children {
			paths = append(paths, parents[i]+"/"+name)
		}
	}
	return paths, nil
}

// sync makes later reads see what others have written through other servers of the ensemble.
func (s Store) sync(ctx context.Context) error { return s.Sync(ctx, "/") }

// ClusterID returns the cluster's id, or "" if there is no cluster yet. It refuses one that is in KRaft mode.
func (s Store) ClusterID(ctx context.Context) (string, error) {
	if err := s.sync(ctx); err != nil {
		return "", err
	}
	tree, err := s.read(ctx, znode.ClusterIDPath, znode.ControllerPath)
	if c, _ := znode.DecodeController(tree[znode.ControllerPath].Data); c.KRaftEpoch > 0 {
		return "", errors.New("the cluster in ZooKeeper has moved to KRaft: start with the configuration that `kalda migrate` wrote, or convert the cluster back")
	}
	node, exists := tree[znode.ClusterIDPath]
	if !exists {
		return "", err
	}
	id, err := znode.DecodeClusterID(node.Data)
	if err != nil {
		return "", &zkmeta.TreeError{Path: znode.ClusterIDPath, Err: err}
	}
	return id, nil
}

// topicNames returns the topics, with or without those that are marked for deletion.
func (s Store) topicNames(ctx context.Context, withMarked bool) (map[string]bool, error) {
	paths, err := s.list(ctx, znode.TopicsPath, znode.DeleteTopicsPath)
	names := map[string]bool{}
	for _, at := range paths {
		if znode.Within(at, znode.TopicsPath) {
			names[path.Base(at)] = true
		} else if !withMarked {
			delete(names, path.Base(at))
		}
	}
	return names, err
}

// readCluster reads the brokers, the topics and the states of their partitions.
func (s Store) readCluster(ctx context.Context, withMarked bool) (znode.Tree, error) {
	topics, err := s.topicNames(ctx, withMarked)
	if err != nil {
		return nil, err
	}
	paths, err := s.list(ctx, znode.BrokersPath)
	if err != nil {
		return nil, err
	}
	for name := range topics {
		paths = append(paths, znode.TopicPath(name))
	}
	tree, err := s.read(ctx, paths...)
	if err != nil {
		return nil, err
	}
	paths = nil
	for name := range topics {
		a, _ := znode.DecodeAssignment(tree[znode.TopicPath(name)].Data) // The view reports a malformed one.
		for number := range a.Partitions {
			paths = append(paths, znode.PartitionStatePath(name, number))
		}
	}
	states, err := s.read(ctx, paths...)
	maps.Copy(tree, states)
	return tree, err
}

// settingPaths lists the znodes of all configs, ACLs and tokens.
func (s Store) settingPaths(ctx context.Context) ([]string, error) {
	parents, err := s.list(ctx, znode.LiteralACLsPath, znode.PrefixedACLsPath, znode.Users.Path())
	if err != nil {
		return nil, err
	}
	for i, parent := range parents {
		if znode.Within(parent, znode.Users.Path()) {
			parents[i] += "/clients"
		}
	}
	for _, kind := range znode.EntityTypes() {
		parents = append(parents, kind.Path())
	}
	return s.list(ctx, append(parents, znode.TokensPath)...)
}

// ReadView reads the whole cluster as the broker c sees it, and returns an error for each malformed znode.
func (s Store) ReadView(
	ctx context.Context, c *config.Server, incarnation meta.UUID,
) (v *zkview.View, malformed []error, err error) {
	tree, err := s.readCluster(ctx, !c.Bool(setting.DeleteTopicEnable))
	if err != nil {
		return nil, nil, err
	}
	paths, err := s.settingPaths(ctx)
	if err != nil {
		return nil, nil, err
	}
	settings, err := s.read(ctx, paths...)
	if err != nil {
		return nil, nil, err
	}
	v, malformed = zkview.New(zkview.Config{
		Self: meta.NodeID(c.NodeID), Incarnation: incarnation,
		IsPassword: c.IsStoredEncrypted,
		Passwords:  c.PasswordEncoder(),
	}, tree)
	return v, append(malformed, v.OnSettings(paths, settings)...), nil
}
