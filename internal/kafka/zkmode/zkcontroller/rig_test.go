//go:build long

package zkcontroller_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkmeta"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/kafka/controller"
	"github.com/kalda/kalda/internal/kafka/zkmode/zkcontroller"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/internal/zkclient"
)

const allPermissions = 31

func worldACL(permissions int32) []jute.ACL {
	return []jute.ACL{{Perms: permissions, ID: jute.ID{Scheme: "world", ID: "anyone"}}}
}

// rig is a real ZooKeeper server, real controllers and three model brokers, on a virtual clock.
type rig struct {
	*clustertest.Cluster
	t          *testing.T
	zk         *zkclient.Session
	config     zkcontroller.Config // for the next candidate
	brokers    map[int32]*broker
	candidates []*candidate
	leaders    sync.Map // the leader of each leader epoch that a broker was told
	logLines   sync.Map
}

func run(t *testing.T, test func(*rig)) {
	clustertest.Run(t, clustertest.Config{ZooKeepers: 1}, func(t *testing.T, c *clustertest.Cluster) {
		r := &rig{Cluster: c, t: t, zk: c.ZooKeeperSession(), brokers: map[int32]*broker{}}
		r.config = zkcontroller.Config{
			Protocol: 28, Listener: "PLAINTEXT", ACL: func(string) []jute.ACL { return worldACL(allPermissions) },
		}
		for _, path := range znode.BrokerStartupPaths() {
			r.must(r.zk.EnsurePath(t.Context(), path, worldACL(allPermissions)))
		}
		for id := int32(1); id <= 3; id++ {
			r.brokers[id] = &broker{rig: r, id: id, logs: map[string]bool{}}
			r.brokers[id].start()
			t.Cleanup(r.brokers[id].stop)
		}
		test(r)
	})
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// equal compares the printed form of a value.
func (r *rig) equal(what string, got, want any) {
	r.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		r.t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func (r *rig) Write(line []byte) (int, error) {
	r.Logf("%s", line[:len(line)-1])
	r.logLines.Store(string(line), true)
	return len(line), nil
}

func (r *rig) wantLogged(text string) {
	r.t.Helper()
	for line := range r.logLines.Range {
		if strings.Contains(line.(string), text) {
			return
		}
	}
	r.t.Fatalf("nothing logged %q", text)
}

func (r *rig) checkOneLeader(topic meta.UUID, p *kmsg.LeaderAndISRRequestTopicPartition) {
	epoch := fmt.Sprint(topic, "-", p.Partition, " at epoch ", p.LeaderEpoch)
	if other, _ := r.leaders.LoadOrStore(epoch, p.Leader); other != p.Leader {
		r.t.Errorf("%s has the leaders %d and %d", epoch, other, p.Leader)
	}
}

// candidate is a controller whose connection to ZooKeeper can break at a chosen write.
type candidate struct {
	*zkcontroller.Controller
	transport.Network
	stop       func()
	paused     atomic.Bool  // it gets no watch events
	writesLeft atomic.Int32 // the multi that brings this to 0 is executed, but its reply is lost
	crash      atomic.Bool  // and the candidate dies then
	cancel     context.CancelFunc
}

type cutConn struct {
	net.Conn
	owner *candidate
}

func (c *candidate) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := c.Network.Dial(ctx, addr)
	return cutConn{conn, c}, err
}

func (c cutConn) Write(frame []byte) (int, error) {
	n, err := c.Conn.Write(frame)
	if jute.OpCode(binary.BigEndian.Uint32(frame[8:])) == jute.OpMulti && c.owner.writesLeft.Add(-1) == 0 {
		if c.owner.crash.Load() {
			c.owner.cancel()
		} else {
			time.Sleep(1500 * time.Microsecond) // The reply is on its way.
			c.Close()
		}
	}
	return n, err
}

func (r *rig) addCandidate() *candidate {
	id, cfg := 101+len(r.candidates), r.config
	c := &candidate{Network: r.Net.Host(fmt.Sprint("controller", id))}
	cfg.Controller.Self, cfg.Controller.Rand = meta.NodeID(id), rand.New(rand.NewPCG(uint64(id), 0))
	cfg.Controller.Logger = slog.New(slog.NewTextHandler(r, nil)).With("controller", id)
	cfg.NewPeer = func(p peer.Config) *peer.Client {
		p.Network = c.Network
		return peer.New(p)
	}
	cfg.MaxMultiOps = 1
	c.Controller = zkcontroller.New(cfg)
	servers, chroot := zkclient.ParseConnectString(r.ZooKeeperConnect())
	session := zkclient.Open(zkclient.Config{
		Servers: servers, Chroot: chroot, Network: c,
		OnEvent: func(e zkclient.Event) {
			if !c.paused.Load() {
				c.OnEvent(e)
			}
		},
	})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	c.cancel, c.stop = cancel, func() { cancel(); running.Wait() }
	running.Go(func() {
		c.Run(ctx, session)
		session.Close()
	})
	r.t.Cleanup(c.stop)
	r.candidates = append(r.candidates, c)
	return c
}

// active returns the controller, and starts one if there is none.
func (r *rig) active() (c *candidate) {
	r.t.Helper()
	r.Eventually(func(context.Context) error {
		for _, c = range r.candidates {
			if c.Active() && !c.paused.Load() {
				return nil
			}
		}
		if !r.exists(znode.ControllerPath) {
			r.addCandidate()
			time.Sleep(50 * time.Millisecond)
		}
		return errors.New("no controller is active")
	})
	return c
}

func (c *candidate) call(req kmsg.Request) kmsg.Response {
	reply := make(chan kmsg.Response, 1)
	c.Handle(req, controller.Origin{}, func(resp kmsg.Response) { reply <- resp })
	return <-reply
}

// call retries after NOT_CONTROLLER, as clients do.
func (r *rig) call(req kmsg.Request) (resp kmsg.Response) {
	r.Eventually(func(context.Context) error {
		if resp = r.active().call(req); controller.IsNotController(resp) {
			return kerr.NotController
		}
		return nil
	})
	return resp
}

func createRequest(name string, partitions ...[]int32) kmsg.Request {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	t.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: new("compact")}}
	for i, replicas := range partitions {
		t.ReplicaAssignment = append(t.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas})
	}
	return &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{t}}
}

func (r *rig) create(name string, partitions ...[]int32) kerr.Code {
	return kerr.Code(r.call(createRequest(name, partitions...)).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
}

func (r *rig) delete(name string) { r.call(&kmsg.DeleteTopicsRequest{TopicNames: []string{name}}) }

func (r *rig) reassign(topic string, replicas ...int32) {
	r.call(&kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}},
	}})
}

// put writes a znode as the old tools do, without a version check.
func (r *rig) put(path, data string) {
	r.t.Helper()
	_, err := r.zk.Set(r.t.Context(), path, []byte(data), zkclient.AnyVersion)
	if zkclient.CodeOf(err) == jute.NoNode {
		node := zkclient.Node{Path: path, Data: []byte(data), ACL: worldACL(allPermissions)}
		_, err = r.zk.Create(r.t.Context(), node)
	}
	r.must(err)
}

func (r *rig) exists(path string) bool {
	_, err := r.zk.Exists(r.t.Context(), path, false)
	return err == nil
}

func (r *rig) tree() znode.Tree {
	tree := znode.Tree{}
	for level := []string{"/"}; len(level) > 0; {
		var ops []zkclient.Op
		for _, at := range level {
			ops = append(ops, zkclient.GetOp(at, false), zkclient.ChildrenOp(at, false))
		}
		results, parents := r.zk.Pipeline(r.t.Context(), ops), level
		level = nil
		for i, at := range parents {
			got := results[2*i]
			tree[at] = znode.Node{Data: got.Data, Version: got.Stat.Version, Czxid: int64(got.Stat.Czxid)}
			for _, name := range results[2*i+1].Children {
				level = append(level, path.Join(at, name))
			}
		}
	}
	return tree
}

// settle lets everything run to its end. The clock is virtual.
func (r *rig) settle() *meta.Image {
	for {
		c := r.active()
		if time.Sleep(3 * time.Second); c.Active() {
			return c.Controller.Controller().Image()
		}
	}
}

// want checks a partition as the live brokers describe it to clients.
func (r *rig) want(partition, state string) {
	r.t.Helper()
	r.settle()
	for _, b := range r.brokers {
		got := "unknown"
		b.locked(func() {
			if p, ok := b.metadata[partition]; ok {
				got = fmt.Sprint("leader ", p.Leader, " isr ", p.ISR, " of ", p.Replicas)
			}
		})
		if b.session != nil {
			r.equal(partition+" on "+b.host(), got, state)
		}
	}
}

func dump(img *meta.Image) string {
	out := fmt.Sprintln("producer id", img.NextProducerID())
	for b := range img.Brokers() {
		out += fmt.Sprintln(b.ID, b.Epoch, b.Endpoints)
	}
	for t := range img.Topics() {
		for i, p := range t.Partitions {
			out += fmt.Sprintln(t.Name, i, t.ID, img.Config(meta.ConfigTopic, t.Name), p.Replicas, p.Adding,
				p.Removing, p.Leader, p.ISR, p.LeaderEpoch, p.PartitionEpoch, p.Recovering)
		}
	}
	return out
}

// verify checks that the tree reloads to the controller's image, and that the brokers know that image.
func (r *rig) verify() {
	r.t.Helper()
	img, tree := r.settle(), r.tree()
	for _, name := range tree.Children(znode.DeleteTopicsPath) {
		delete(tree, znode.TopicPath(name))
	}
	recs, errs := zkmeta.FromTree(tree)
	reloaded, _, err := meta.Empty().Apply(0, 0, 0, zkmeta.EncodeRecords(recs))
	r.must(errors.Join(append(errs, err)...))
	r.equal("the tree", dump(reloaded), dump(img))
	for _, b := range r.brokers {
		if b.session != nil {
			b.locked(func() { r.verifyBroker(b, img) })
		}
	}
}

func (r *rig) verifyBroker(b *broker, img *meta.Image) {
	id, count := meta.NodeID(b.id), 0
	for t := range img.Topics() {
		for i, p := range t.Partitions {
			k := key(t.Name, int32(i))
			if p.Leader == meta.NoNode && slices.Contains(p.ISR, id) && img.Broker(id).Active() ||
				p.Leader != meta.NoNode && (img.Broker(p.Leader) == nil || !slices.Contains(p.ISR, p.Leader)) {
				r.t.Fatalf("%s has the wrong leader: %+v", k, p)
			}
			if !zkmeta.HasState(p) {
				continue
			}
			count++
			m, role := b.metadata[k], b.roles[k]
			want := fmt.Sprint(p.Leader, p.LeaderEpoch, p.Replicas)
			r.equal(k+" described by "+b.host(), fmt.Sprint(m.Leader, m.LeaderEpoch, m.Replicas), want)
			r.equal(k+"'s ISR on "+b.host(), m.ISR, p.ISR)
			if slices.Contains(p.Replicas, id) && img.Broker(id).Active() {
				r.equal(k+" hosted by "+b.host(), fmt.Sprint(role.Leader, role.LeaderEpoch, role.Replicas), want)
			}
			if p.Leader == id {
				r.equal(k+"'s epoch on its leader", role.ZKVersion, p.PartitionEpoch)
			}
		}
	}
	r.equal("partitions on "+b.host(), len(b.metadata), count)
}
