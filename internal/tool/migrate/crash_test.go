//go:build long

package migrate

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/survey"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/transport"
)

// failingNetwork delivers a set number of requests that mention the state's znode, as every write does. It
// drops the connection before the reply to the next one.
type failingNetwork struct {
	transport.Network
	left atomic.Int64
}

type failingConn struct {
	net.Conn
	left *atomic.Int64
}

func (n *failingNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return failingConn{conn, &n.left}, nil
}

func (c failingConn) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(znode.ConversionPath)) {
		c.left.Add(-1)
	}
	return c.Conn.Write(b)
}

func (c failingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.left.Load() < 0 {
		return 0, net.ErrClosed
	}
	return n, err
}

// comparableState is like snapshot, but omits timestamps and random directory ids.
func (f fixture) comparableState(n *clustertest.Node) map[string]string {
	all := f.snapshot(n)
	for name := range all {
		if dir, ok := strings.CutSuffix(name, "/meta.properties"); ok {
			p, err := sidefile.LoadProperties(n.Disk, dir)
			f.must(err)
			all[name] = string(rune('0'+p.Version)) + p.ClusterID
		} else if name == "znode /controller" || strings.HasSuffix(name, ".checkpoint") {
			all[name] = ""
		} else if strings.HasSuffix(name, "checkpoint.tmp") { // The broker overwrites it.
			delete(all, name)
		}
	}
	if all["/data/"+liveFolder] == "folder" {
		log, err := storage.ReadMetadataLog(n.Disk, survey.Folder(n.Disk, "/data/"+liveFolder))
		f.must(err)
		for r := range log.Image.Snapshot() {
			all["metadata"] += string(r)
		}
	}
	return all
}

// crashAtEveryStep interrupts a run after each file operation and each write to ZooKeeper. After each
// interruption, ZooKeeper must be fenced if the node has a metadata log, and a second run must give the same
// result as an uninterrupted one.
func (f fixture) crashAtEveryStep(n *clustertest.Node, o options, seeds ...uint64) {
	restore := f.checkpoint()
	f.convert(o, n)
	want := f.comparableState(n)
	complete := func(what string, count int) {
		if now := f.snapshot(n); now["/data/"+liveFolder] == "folder" && now["znode /controller"] == "" {
			f.t.Fatalf("after %d %s, both modes can start", count, what)
		}
		err := f.run(n, o)
		if diff := cmp.Diff(want, f.comparableState(n)); err != nil || diff != "" {
			f.t.Fatalf("after a crash at %d %s: %v\n%s", count, what, err, diff)
		}
	}
	for _, seed := range seeds {
		for count, done := 0, false; !done; count++ {
			restore()
			disk, faulty := vfstest.NewFaults(n.Disk), o
			disk.HaltAfter(count)
			faulty.fs = disk
			done = f.run(n, faulty) == nil
			n.Disk = n.Disk.AfterPowerLoss(seed)
			complete("file operations", count)
		}
	}
	for count, done := 0, false; !done; count++ {
		restore()
		network, faulty := &failingNetwork{Network: f.Net.Host(clustertest.ClientHost)}, o
		network.left.Store(int64(count))
		faulty.network = network
		if done = f.run(n, faulty) == nil; done && count < 2 {
			f.t.Fatal("no write to ZooKeeper was interrupted")
		}
		complete("requests", count)
	}
}

func TestCrashAfterEveryOperationOfAMigration(t *testing.T) {
	withStoppedCluster(t, 1, func(f fixture) {
		n, seeds := f.Nodes[0], []uint64{clustertest.LoseUnsynced, clustertest.KeepUnsynced}
		// As Kafka 2.7 leaves a topic: without an id.
		f.putZnode("/brokers/topics/t", []byte(`{"version":2,"partitions":{"0":[1]}}`))
		f.must(n.Disk.Remove(f.partitionFolder(n) + "/partition.metadata"))
		f.crashAtEveryStep(n, options{}, append(seeds, 2)...)
		f.start(kraftFile)
		f.Produce("t", 0, "b")
		f.CreateTopic("new", 2, 1)
		f.stop()
		f.crashAtEveryStep(n, rollbackOptions, seeds...)
		f.start(zooKeeperFile)
		f.expectValues("t", "ab")
		f.stop()
		f.crashAtEveryStep(n, options{}, clustertest.LoseUnsynced)
		f.start(kraftFile)
		f.expectValues("t", "ab")
	})
}

func TestCrashWhileCancellingARollback(t *testing.T) {
	withStoppedCluster(t, 3, func(f fixture) {
		f.convert(options{controllersOption: quorum}, f.Nodes...)
		f.start(kraftFile)
		f.stop()
		f.convert(rollbackOptions, f.Nodes[0])
		f.crashAtEveryStep(f.Nodes[0], options{}, clustertest.KeepUnsynced)
	})
}
