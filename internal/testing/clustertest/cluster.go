package clustertest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/objectstore/storetest"
	"github.com/kalda/kalda/internal/transport/memnet"
)

const (
	// ClusterID is what the nodes are formatted with, unless the Config has another.
	ClusterID = "MkU3OEVBNTcwNTJENDM2Qg"
	// Patience is how long the helpers wait for a condition before they fail the test.
	Patience = 2 * time.Minute
)

// Config describes a cluster. Node ids count from 1, in the order of the first three fields.
type Config struct {
	Combined    int      // nodes with both roles
	Controllers int      // nodes that are only controllers
	Brokers     int      // nodes that are only brokers
	ZooKeepers  int      // ZooKeeper servers; with any, the Brokers run in ZooKeeper mode
	Dynamic     bool     // kraft.version 1: voters come from formatting, not from controller.quorum.voters
	Properties  []string // key=value, for every node
	Stopped     bool     // leave the nodes unstarted, so that the test can change their settings first

	ClusterID string // for a second cluster in one test; the default is the constant

	ZooKeeperProperties []string // key=value, for every zoo.cfg
	JVMFlags            string   // -Dkey=value flags, for every node and ZooKeeper server

	OnLog func(line string) // if set, gets every line of the log, one at a time
	// OnWrongErrorCode, if set, is told of each reply of a node that package errorcodes does not permit. It
	// needs listeners without TLS.
	OnWrongErrorCode func(error)
}

// Cluster is a set of nodes and their network. Methods that can fail the test belong on its goroutine.
type Cluster struct {
	Net        *memnet.Network
	Nodes      []*Node // in the order in which they were added
	ZooKeepers []*ZooKeeper
	// Store is what the brokers get if their properties name a remote store.
	Store storetest.Store

	t      testing.TB
	config Config
	log    *sharedLog
}

// Run calls test with a new cluster on a virtual clock. Every message takes a millisecond.
func Run(t *testing.T, config Config, test func(*testing.T, *Cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := New(t, config)
		c.Net.SetLatency(time.Millisecond)
		test(t, c)
	})
}

// New starts a cluster and waits until it serves. It ends with the test.
func New(t testing.TB, config Config) *Cluster {
	t.Helper()
	c := &Cluster{Net: memnet.New(), t: t, config: config, log: &sharedLog{observe: config.OnLog}}
	t.Cleanup(c.Store.Close)
	t.Cleanup(c.close)
	c.startZooKeepers()
	for i, roles := range slices.Concat(
		slices.Repeat([]Roles{Combined}, config.Combined),
		slices.Repeat([]Roles{Controller}, config.Controllers),
		slices.Repeat([]Roles{Broker}, config.Brokers),
	) {
		c.Add(int32(i+1), roles)
	}
	if config.Dynamic {
		initial := c.voterList(func(id int) string {
			return fmt.Sprintf("%d@node%d:%d:%s", id, id, controllerPort, storage.NewID())
		})
		for _, n := range c.Nodes[:c.voters()] {
			n.Format.InitialControllers = initial
		}
	}
	if !config.Stopped {
		c.Start()
	}
	c.awaitCallBacks()
	return c
}

// awaitCallBacks lets the nodes confirm that they reach each other, so that a test's first fault meets a
// settled cluster. It gives up after a while, because some tests configure wrong addresses.
func (c *Cluster) awaitCallBacks() {
	waits := func(n *Node) bool {
		server := n.Server()
		return server != nil && strings.Contains(fmt.Sprint(server.Ready()), "reach this node")
	}
	for polls := 0; polls < 200 && slices.ContainsFunc(c.Nodes, waits); polls++ {
		time.Sleep(10 * time.Millisecond)
	}
}

func (c *Cluster) voters() int { return c.config.Combined + c.config.Controllers }

func (c *Cluster) voterList(entry func(id int) string) string {
	entries := make([]string, c.voters())
	for i := range entries {
		entries[i] = entry(i + 1)
	}
	return strings.Join(entries, ",")
}

// Node returns the first node with that id.
func (c *Cluster) Node(id int32) *Node {
	c.t.Helper()
	i := slices.IndexFunc(c.Nodes, func(n *Node) bool { return n.ID == id })
	if i < 0 {
		c.t.Fatalf("the cluster has no node %d", id)
	}
	return c.Nodes[i]
}

// Except returns all nodes but the given ones.
func (c *Cluster) Except(nodes ...*Node) []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return slices.Contains(nodes, n) })
}

// Start starts nodes together, by default all, and waits until they serve.
func (c *Cluster) Start(nodes ...*Node) {
	c.t.Helper()
	if len(nodes) == 0 {
		nodes = c.Nodes
	}
	for _, n := range nodes {
		n.Launch()
	}
	for _, n := range nodes {
		if err := n.AwaitStarted(); err != nil {
			c.t.Fatalf("%s did not start: %v", n.Host, err)
		}
	}
}

// Seeds for PowerOff. Any other seed keeps, loses or tears each unsynced write at random.
const (
	LoseUnsynced = 0
	KeepUnsynced = 1
)

// PowerOff cuts the power of the nodes at the same instant. Their peers notice only silence.
func (c *Cluster) PowerOff(seed uint64, nodes ...*Node) {
	for _, n := range nodes {
		n.network.PowerOff()
		n.freeze("power off")
	}
	for _, n := range nodes {
		n.reap()
		n.Disk = n.Disk.AfterPowerLoss(seed)
	}
}

// PowerOffMidWrite is PowerOff in the middle of the first node's work: after that many more of its disk
// operations, or after a second if it makes too few. On the virtual clock, PowerOff alone finds every node
// at rest, never between a write and its sync.
func (c *Cluster) PowerOffMidWrite(seed uint64, operations int, nodes ...*Node) {
	ctx, reached := context.WithTimeout(c.t.Context(), time.Second)
	defer reached()
	p, crashed := nodes[0].process, make(chan *vfs.Mem, 1)
	disk := nodes[0].Disk
	p.disk.Watch(func(int, vfstest.Op, string) {
		operations--
		if operations == -1 {
			p.host.PowerOff()
			crashed <- disk.AfterPowerLoss(seed)
			reached()
		}
	})
	<-ctx.Done()
	p.disk.Watch(nil)
	c.PowerOff(seed, nodes...)
	if len(crashed) > 0 {
		nodes[0].Disk = <-crashed
	}
}

// Isolate partitions the nodes from the other nodes until Net.Heal. Clients still reach both sides.
func (c *Cluster) Isolate(nodes ...*Node) {
	for _, n := range nodes {
		c.Logf("%s: isolated", n.Host)
		for _, other := range c.Except(nodes...) {
			c.Net.Partition(n.Host, other.Host)
		}
	}
}

// Eventually calls check until it returns nil, and fails the test with its last error after Patience.
func (c *Cluster) Eventually(check func(context.Context) error) {
	c.t.Helper()
	deadline := time.Now().Add(Patience)
	backoff := clock.Backoff{First: 5 * time.Millisecond, Max: 250 * time.Millisecond}
	for attempt := 1; ; attempt++ {
		ctx, cancel := context.WithTimeout(c.t.Context(), Patience/8)
		err := check(ctx)
		cancel()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			c.t.Fatalf("after %v: %v", Patience, err)
		}
		time.Sleep(backoff.Pause(attempt))
	}
}

func (c *Cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *Cluster) close() {
	if c.t.Failed() {
		c.t.Logf("the nodes' logs:\n%s", c.log.text(""))
	}
	var kills sync.WaitGroup
	for _, n := range c.Nodes {
		kills.Go(n.Kill)
	}
	kills.Wait()
	for _, z := range c.ZooKeepers {
		z.Stop()
	}
}
