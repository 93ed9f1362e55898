// Package kafkazk gives tools direct access to the znodes of a Kafka cluster in ZooKeeper mode.
package kafkazk

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/opt"
	"github.com/kalda/kalda/internal/zkclient"
)

const (
	// connectTimeout is that of Apache's tools.
	connectTimeout = 30 * time.Second
	// maxTreeNodes bounds ReadTree. A partition takes two znodes.
	maxTreeNodes = 10_000_000
)

// Client is a session under a cluster's chroot.
type Client struct {
	*zkclient.Session
	// Secure gives new znodes the ACLs of zookeeper.set.acl=true.
	Secure bool
}

// Connect opens a session for a zookeeper.connect string. cfg supplies the network and the security.
func Connect(ctx context.Context, connect string, cfg zkclient.Config) (*Client, error) {
	if cfg.Servers, cfg.Chroot = zkclient.ParseConnectString(connect); len(cfg.Servers) == 0 {
		return nil, fmt.Errorf("%q names no ZooKeeper server", connect)
	}
	session := zkclient.Open(cfg)
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, connectTimeout)
		defer cancel()
	}
	err := session.WaitConnected(ctx)
	if err == nil {
		// The previous command may have written through another server of the ensemble.
		err = session.Sync(ctx, "/")
	}
	if err != nil {
		session.Close()
		return nil, fmt.Errorf("cannot connect to ZooKeeper at %s: %w", connect, err)
	}
	return &Client{Session: session}, nil
}

// TLSFlag is the option that names ConnectTool's file.
func TLSFlag() opt.Flag {
	return opt.Value("zk-tls-config-file", "file", "The zookeeper.ssl.* properties for the connection.")
}

// ConnectTool connects with the security of KAFKA_OPTS and of an optional file. Like Apache's tools, a client
// that authenticates creates secure znodes. It refuses a cluster whose znodes are no longer its metadata.
func ConnectTool(ctx context.Context, env *cli.Env, connect, tlsFile string) (*Client, error) {
	security, err := zkclient.LoadToolSecurity(schema.KafkaFlags(env.Getenv), tlsFile)
	if err != nil {
		return nil, err
	}
	cfg := zkclient.Config{Security: security, OnRefused: cli.WarnZooKeeperRefused(env.Err)}
	c, err := Connect(ctx, connect, cfg)
	if err != nil {
		return nil, err
	}
	c.Secure = security.Authenticates()
	data, _, _ := c.Get(ctx, znode.ControllerPath, false) // The tool's own requests report what is wrong.
	if controller, _ := znode.DecodeController(data); controller.KRaftEpoch > 0 {
		c.Close()
		return nil, errors.New("the cluster has moved to KRaft; use --bootstrap-server")
	}
	return c, nil
}

// IsMissing reports whether a request failed because its znode does not exist.
func IsMissing(err error) bool { return zkclient.CodeOf(err) == jute.NoNode }

// CreateOp creates a persistent znode with the ACL that a broker would give it.
func (c *Client) CreateOp(at string, data []byte) zkclient.Op {
	return zkclient.CreateOp(zkclient.Node{Path: at, Data: data, ACL: znode.DefaultACL(at, c.Secure)})
}

// NotifyOp creates a sequential notification.
func (c *Client) NotifyOp(prefix string, data []byte) zkclient.Op {
	acl := znode.DefaultACL(prefix, c.Secure)
	node := zkclient.Node{Path: prefix, Data: data, ACL: acl, Flags: jute.FlagPersistentSequential}
	return zkclient.CreateOp(node)
}

// PutOp creates a znode, or replaces it provided that it has not changed since it was read into the tree.
func (c *Client) PutOp(read znode.Tree, at string, data []byte) zkclient.Op {
	if n, exists := read[at]; exists {
		return zkclient.SetOp(at, data, n.Version)
	}
	return c.CreateOp(at, data)
}

// CreateParents creates the missing ancestors of a znode, including the chroot: the brokers' own SCRAM
// credentials are stored before the first broker starts.
func (c *Client) CreateParents(ctx context.Context, at string) error {
	parent := path.Dir(at)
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
func (c *Client) CreateWithParents(ctx context.Context, at string, data []byte) error {
	if err := c.CreateParents(ctx, at); err != nil {
		return err
	}
	return c.Do(ctx, c.CreateOp(at, data)).Err
}

// List returns the sorted children of a znode, and none if it does not exist.
func (c *Client) List(ctx context.Context, at string) ([]string, error) {
	names, _, err := c.Children(ctx, at, false)
	if IsMissing(err) {
		return nil, nil
	}
	slices.Sort(names)
	return names, err
}

// Read returns those of the znodes that exist.
func (c *Client) Read(ctx context.Context, paths ...string) (znode.Tree, error) {
	tree := znode.Tree{}
	_, err := c.readInto(ctx, tree, paths)
	return tree, err
}

// ReadTree returns those of the roots that exist, and all their descendants.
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

// readInto adds znodes to the tree, and returns the requests that list their children.
func (c *Client) readInto(ctx context.Context, tree znode.Tree, paths []string) ([]zkclient.Op, error) {
	var reads, listings []zkclient.Op
	for _, at := range paths {
		reads = append(reads, zkclient.GetOp(at, false))
	}
	for i, r := range c.Pipeline(ctx, reads) {
		if IsMissing(r.Err) {
			continue
		} else if r.Err != nil {
			return nil, r.Err
		}
		tree[paths[i]] = znode.Node{
			Data: r.Data, Version: r.Stat.Version, Czxid: int64(r.Stat.Czxid),
			LostAChild: r.Stat.LostAChild(),
		}
		if r.Stat.NumChildren > 0 {
			listings = append(listings, zkclient.ChildrenOp(paths[i], false))
		}
	}
	return listings, nil
}
