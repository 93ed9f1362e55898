//go:build long

package migrate

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/tool/kafkazk"
)

// fixture is a cluster with one node on each host.
type fixture struct {
	*clustertest.Cluster
	t *testing.T
}

// withStoppedCluster runs brokers in ZooKeeper mode, writes "a" to the topic t, and stops them.
func withStoppedCluster(t *testing.T, brokers int, test func(fixture)) {
	t.Parallel()
	config := clustertest.Config{ZooKeepers: 1, Brokers: brokers, Stopped: true}
	clustertest.Run(t, config, func(t *testing.T, c *clustertest.Cluster) {
		f := fixture{c, t}
		for _, n := range c.Nodes {
			f.configure(n, "")
		}
		f.start(zooKeeperFile)
		c.CreateTopic("t", 1, int16(brokers), "message.timestamp.difference.max.ms=7200000")
		c.Produce("t", 0, "a")
		f.stop()
		test(f)
	})
}

func (f fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f fixture) configure(n *clustertest.Node, extra string) {
	f.must(vfs.WriteFile(n.Disk, zooKeeperFile, fmt.Appendf(nil, "broker.id=%d\nlisteners=PLAINTEXT://%s\n"+
		"zookeeper.connect=%s\nlog.dirs=/data,/more\npassword.encoder.secret=secret\n%s",
		n.ID, n.Addr(), f.ZooKeeperConnect(), extra)))
}

func (f fixture) start(file string, nodes ...*clustertest.Node) {
	f.t.Helper()
	for _, n := range f.Nodes {
		n.ConfigFile = file
	}
	f.Start(nodes...)
}

func (f fixture) stop() {
	time.Sleep(time.Second) // This lets the followers catch up. The clock is virtual.
	for _, n := range f.Nodes {
		if n.Running() {
			n.Stop()
		}
	}
}

func (f fixture) expectStartFailure(n *clustertest.Node, file, reason string) {
	f.t.Helper()
	n.ConfigFile = file
	n.Launch()
	if err := n.AwaitStarted(); err == nil || !strings.Contains(err.Error(), reason) {
		f.t.Fatalf("%s started with %s: %v; want an error with %q", n.Host, file, err, reason)
	}
	n.Kill()
}

func (f fixture) run(n *clustertest.Node, o options) error {
	if o.fs == nil {
		o.fs = n.Disk
	}
	if o.network == nil {
		o.network = f.Net.Host(clustertest.ClientHost)
	}
	o.files, o.out = append(o.files, zooKeeperFile), io.Discard
	return run(f.t.Context(), o)
}

func (f fixture) convert(o options, nodes ...*clustertest.Node) {
	f.t.Helper()
	for _, n := range nodes {
		f.must(f.run(n, o))
	}
}

// expectNoChange runs the command and checks that it changes no file or znode. The run must be refused with
// the reason, or succeed if reason is empty.
func (f fixture) expectNoChange(n *clustertest.Node, o options, reason string) {
	f.t.Helper()
	before := f.snapshot(n)
	if err := f.run(n, o); (err == nil) != (reason == "") || !strings.Contains(fmt.Sprint(err), reason) {
		f.t.Errorf("got %v; want %q", err, reason)
	}
	if !maps.Equal(before, f.snapshot(n)) {
		f.t.Errorf("the run with the outcome %q changed files or znodes", reason)
	}
}

// snapshot returns the data of all znodes, and the digests of a node's files.
func (f fixture) snapshot(n *clustertest.Node) map[string]string {
	all := map[string]string{}
	for at, node := range f.tree() {
		all["znode "+at] = string(node.Data)
	}
	for dirs := []string{"/"}; len(dirs) > 0; dirs = dirs[1:] {
		entries, err := n.Disk.ReadDir(dirs[0])
		f.must(err)
		for _, e := range entries {
			name := path.Join(dirs[0], e.Name())
			if all[name] = "folder"; e.IsDir() {
				dirs = append(dirs, name)
			} else {
				data, err := vfs.ReadFile(n.Disk, name)
				f.must(err)
				all[name] = fmt.Sprintf("%x", sha256.Sum256(data))
			}
		}
	}
	return all
}

func (f fixture) withZooKeeper(do func(context.Context, *kafkazk.Client) error) {
	f.t.Helper()
	zk := &kafkazk.Client{Session: f.ZooKeeperSession()}
	defer zk.Close()
	f.must(do(f.t.Context(), zk))
}

func (f fixture) tree() (tree znode.Tree) {
	f.withZooKeeper(func(ctx context.Context, zk *kafkazk.Client) (err error) {
		tree, err = zk.ReadTree(ctx, znode.SecureRoots()...)
		return err
	})
	return tree
}

func (f fixture) putZnode(at string, data []byte) {
	f.withZooKeeper(func(ctx context.Context, zk *kafkazk.Client) error {
		f.must(zk.CreateParents(ctx, at))
		return zk.Do(ctx, zk.CreateOrSetOp(f.tree(), at, data)).Err
	})
}

// checkpoint returns a function that brings ZooKeeper and the stopped nodes back to their present state.
func (f fixture) checkpoint() (restore func()) {
	zk := f.ZooKeepers[0]
	disks := map[**vfs.Mem]*vfs.Mem{&zk.Disk: zk.Disk.AfterPowerLoss(clustertest.KeepUnsynced)}
	for _, n := range f.Nodes {
		disks[&n.Disk] = n.Disk.AfterPowerLoss(clustertest.KeepUnsynced)
	}
	return func() {
		zk.Stop()
		for disk, saved := range disks {
			*disk = saved.AfterPowerLoss(clustertest.KeepUnsynced)
		}
		zk.Start()
	}
}

func (f fixture) expectValues(topic, values string) {
	f.t.Helper()
	if got := strings.Join(f.Consume(topic, 0), ""); got != values {
		f.t.Fatalf("topic %s holds %q, want %q", topic, got, values)
	}
}

// partitionFolder returns the folder in which a node keeps the partition t-0.
func (f fixture) partitionFolder(n *clustertest.Node) string {
	if _, err := n.Disk.Stat("/data/t-0"); err == nil {
		return "/data/t-0"
	}
	return "/more/t-0"
}
