// Package kafkazk gives tools direct access to the znodes of a Kafka cluster in ZooKeeper mode.
package kafkazk

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/opt"
	"github.com/kalda/kalda/internal/tool/startscript"
	"github.com/kalda/kalda/internal/zkclient"
)

const (
	// connectTimeout is the same as in Apache's tools.
	connectTimeout = 30 * time.Second
	// maxTreeNodes limits the number of znodes that ReadTree reads. Each partition has two znodes.
	maxTreeNodes = 10_000_000
)

// Client is a ZooKeeper session whose paths are relative to a Kafka cluster's chroot.
type Client struct {
	*zkclient.Session
	// If Secure is set, new znodes get the ACLs that a broker with zookeeper.set.acl=true would give them.
	Secure bool
}

// Connect opens a session for a zookeeper.connect string, and waits until it is connected. The servers and
// the chroot come from that string, and all other settings from cfg.
func Connect(ctx context.Context, connect string, cfg zkclient.Config) (*Client, error) {
	cfg.Servers, cfg.Chroot = zkclient.ParseConnectString(connect)
	if len(cfg.Servers) == 0 {
		return nil, fmt.Errorf("the ZooKeeper connection string %q contains no server", connect)
	}
	session := zkclient.Open(cfg)
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, connectTimeout)
		defer cancel()
	}
	err := session.WaitConnected(ctx)
	if err == nil {
		// Let the server that this session uses catch up with the leader, because a previous command may have
		// written through another server of the ensemble.
		err = session.Sync(ctx, "/")
	}
	if err != nil {
		session.Close()
		return nil, fmt.Errorf("cannot connect to ZooKeeper at %s: %w", connect, err)
	}
	return &Client{Session: session}, nil
}

// TLSFlag returns the option --zk-tls-config-file, whose value is to be passed to ConnectForTool as tlsFile.
func TLSFlag() opt.Flag {
	return opt.Value("zk-tls-config-file", "file", "Properties file with the zookeeper.ssl.* settings for the ZooKeeper connection.")
}

// ConnectForTool is Connect with the security settings that a tool's user gave: those in KAFKA_OPTS and,
// unless tlsFile is "", those in that file. As in Apache's tools, Client.Secure is set if the client
// authenticates. ConnectForTool fails if the cluster has migrated to KRaft, because the znodes then no longer
// hold its metadata.
func ConnectForTool(ctx context.Context, env *cli.Env, connect, tlsFile string) (*Client, error) {
	jvm, err := startscript.KafkaTool.Read(env.Getenv)
	if err != nil {
		return nil, err
	}
	security, err := zkclient.LoadToolSecurity(jvm.Flags(), tlsFile)
	if err != nil {
		return nil, err
	}
	cfg := zkclient.Config{Security: security, OnRefused: cli.WarnZooKeeperRefused(env.Err)}
	cfg.OnWaiting = cli.WarnZooKeeperWaiting(env.Err)
	c, err := Connect(ctx, connect, cfg)
	if err != nil {
		return nil, err
	}
	c.Secure = security.Authenticates()
	data, _, _ := c.Get(ctx, znode.ControllerPath, false) // The next request reports any failure.
	if controller, _ := znode.DecodeController(data); controller.KRaftEpoch > 0 {
		c.Close()
		return nil, errors.New("the cluster has moved to KRaft; use --bootstrap-server")
	}
	return c, nil
}

// IsMissing reports whether a request failed because its znode does not exist.
func IsMissing(err error) bool { return zkclient.CodeOf(err) == jute.NoNode }

// CreateOp returns an operation that creates a persistent znode with the ACL that a broker would give it.
func (c *Client) CreateOp(zpath string, data []byte) zkclient.Op {
	return zkclient.CreateOp(zkclient.Node{Path: zpath, Data: data, ACL: znode.DefaultACL(zpath, c.Secure)})
}

// NotifyOp returns an operation that creates a change notification: a sequential znode that brokers watch
// for. prefix is the znode's path without the sequence number.
func (c *Client) NotifyOp(prefix string, data []byte) zkclient.Op {
	acl := znode.DefaultACL(prefix, c.Secure)
	node := zkclient.Node{Path: prefix, Data: data, ACL: acl, Flags: jute.FlagPersistentSequential}
	return zkclient.CreateOp(node)
}

// CreateOrSetOp returns an operation that stores data in a znode. snapshot is the result of an earlier
// ReadZnodes or ReadTree. If snapshot contains the znode, the operation replaces its data; otherwise it
// creates the znode. The operation fails if the znode has changed since the snapshot was read.
func (c *Client) CreateOrSetOp(snapshot znode.Tree, zpath string, data []byte) zkclient.Op {
	if n, exists := snapshot[zpath]; exists {
		return zkclient.SetOp(zpath, data, n.Version)
	}
	return c.CreateOp(zpath, data)
}

// CreateParents creates the missing ancestors of a znode. That includes the chroot, which may not exist yet,
// because the brokers' own SCRAM credentials must be stored before the first broker starts.
func (c *Client) CreateParents(ctx context.Context, zpath string) error {
	parent := path.Dir(zpath)
	if _, err := c.Exists(ctx, parent, false); !IsMissing(err) {
		return err
	} else if parent == "/" {
		return c.EnsurePath(ctx, parent, znode.DefaultACL(parent, c.Secure))
	}
	if err := c.CreateWithParents(ctx, parent, nil); zkclient.CodeOf(err) != jute.NodeExists {
		return err
	}
	return nil
}

// CreateWithParents creates a persistent znode and its missing ancestors.
func (c *Client) CreateWithParents(ctx context.Context, zpath string, data []byte) error {
	if err := c.CreateParents(ctx, zpath); err != nil {
		return err
	}
	return c.Do(ctx, c.CreateOp(zpath, data)).Err
}

// ListChildren returns the sorted children of a znode, and none if it does not exist.
func (c *Client) ListChildren(ctx context.Context, zpath string) ([]string, error) {
	names, _, err := c.Children(ctx, zpath, false)
	if IsMissing(err) {
		return nil, nil
	}
	slices.Sort(names)
	return names, err
}

// ReadZnodes reads the given znodes, and omits those that do not exist.
func (c *Client) ReadZnodes(ctx context.Context, paths ...string) (znode.Tree, error) {
	tree := znode.Tree{}
	_, err := c.readInto(ctx, tree, paths)
	return tree, err
}

// ReadTree reads the given znodes and all their descendants, and omits those that do not exist.
func (c *Client) ReadTree(ctx context.Context, roots ...string) (znode.Tree, error) {
	tree := znode.Tree{}
	for level := roots; len(level) > 0; {
		if len(tree)+len(level) > maxTreeNodes {
			return nil, fmt.Errorf("there are more than %d znodes under %v", maxTreeNodes, roots)
		}
		listings, err := c.readInto(ctx, tree, level)
		if err != nil {
			return nil, err
		}
		level = nil
		for i, r := range c.Pipeline(ctx, listings) {
			if r.Err != nil && !IsMissing(r.Err) {
				return nil, r.Err
			}
			for _, child := range r.Children {
				level = append(level, listings[i].Path()+"/"+child)
			}
		}
	}
	return tree, nil
}

// readInto reads the znodes at paths into tree. For each of them that has children, it returns a request that
// lists the children.
func (c *Client) readInto(ctx context.Context, tree znode.Tree, paths []string) ([]zkclient.Op, error) {
	var reads, listings []zkclient.Op
	for _, zpath := range paths {
		reads = append(reads, zkclient.GetOp(zpath, false))
	}
	for i, r := range c.Pipeline(ctx, reads) {
		if IsMissing(r.Err) {
			continue
		} else if r.Err != nil {
			return nil, r.Err
		}
		tree[paths[i]] = znode.Node{
			Data: r.Data, Version: r.Stat.Version, Czxid: int64(r.Stat.Czxid),
			HadChildDeleted: r.Stat.HadChildDeleted(),
		}
		if r.Stat.NumChildren > 0 {
			listings = append(listings, zkclient.ChildrenOp(paths[i], false))
		}
	}
	return listings, nil
}
