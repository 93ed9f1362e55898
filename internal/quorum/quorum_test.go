package quorum

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"path"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/transport/porttest"
)

// listMachine is a Machine whose state is the list of all applied records.
type listMachine struct {
	mu       sync.Mutex
	recs     []string
	leading  bool
	restored int
	changed  chan struct{}
}

func newListMachine() *listMachine { return &listMachine{changed: make(chan struct{}, 1)} }

func (l *listMachine) update(fn func()) {
	l.mu.Lock()
	fn()
	l.mu.Unlock()
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

func (l *listMachine) Apply(b Batch) {
	l.update(func() {
		for _, r := range b.Records {
			l.recs = append(l.recs, string(r))
		}
	})
}

func (l *listMachine) Restore(s *Snapshot) {
	l.update(func() {
		l.recs = nil
		for r := range s.Records {
			l.recs = append(l.recs, string(r))
		}
		l.restored++
	})
}

func (l *listMachine) CaughtUp()   {}
func (l *listMachine) Lead(Writer) { l.update(func() { l.leading = true }) }

func (l *listMachine) Follow(NodeID, int32)                  { l.update(func() { l.leading = false }) }
func (l *listMachine) Tick(time.Time, Writer) (at time.Time) { return at }

func (l *listMachine) Snapshot() func(func([]byte) bool) {
	l.mu.Lock()
	recs := slices.Clone(l.recs)
	l.mu.Unlock()
	return func(yield func([]byte) bool) {
		for _, r := range recs {
			if !yield([]byte(r)) {
				return
			}
		}
	}
}

func (l *listMachine) equals(want []string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Equal(l.recs, want)
}

// equalsIgnoringDuplicates is like equals, but ignores records that were written again after a change of
// leader.
func (l *listMachine) equalsIgnoringDuplicates(want []string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	var unique []string
	for _, r := range l.recs {
		if !slices.Contains(unique, r) {
			unique = append(unique, r)
		}
	}
	return slices.Equal(unique, want)
}

func (l *listMachine) has(rec string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.recs, rec)
}

func (l *listMachine) leads() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leading
}

// testNode is a Quorum with a TCP listener that serves it.
type testNode struct {
	t   *testing.T
	cfg Config
	q   *Quorum
	m   *listMachine
	ln  net.Listener
	wg  sync.WaitGroup
}

func (n *testNode) start() {
	n.t.Helper()
	n.m = newListMachine()
	var err error
	if n.q, err = Open(n.cfg, n.m); err != nil {
		n.t.Fatal(err)
	}
	if len(n.cfg.Endpoints) > 0 {
		if n.ln, err = net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", n.cfg.Endpoints[0].Port)); err != nil {
			n.t.Fatal(err)
		}
		n.wg.Add(1)
		go n.serve(n.ln, n.q)
	}
	if err := n.q.Start(); err != nil {
		n.t.Fatal(err)
	}
}

func (n *testNode) stop() {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if err := n.q.Close(ctx); err != nil {
		n.t.Error(err)
	}
	if n.ln != nil {
		n.ln.Close()
		n.wg.Wait()
	}
}

func (n *testNode) serve(ln net.Listener, q *Quorum) {
	defer n.wg.Done()
	var conns []net.Conn
	for {
		c, err := ln.Accept()
		if err != nil {
			for _, c := range conns {
				c.Close()
			}
			return
		}
		conns = append(conns, c)
		n.wg.Go(func() {
			defer c.Close()
			for serveOne(c, q) == nil {
			}
		})
	}
}

func serveOne(c net.Conn, q *Quorum) error {
	var head [4]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return err
	}
	b := make([]byte, binary.BigEndian.Uint32(head[:]))
	if _, err := io.ReadFull(c, b); err != nil {
		return err
	}
	req := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(b)))
	req.SetVersion(int16(binary.BigEndian.Uint16(b[2:])))
	correl := b[4:8]
	b = b[10+binary.BigEndian.Uint16(b[8:]):]
	out := []byte{0, 0, 0, 0}
	out = append(out, correl...)
	if req.IsFlexible() {
		b = b[1:]
		out = append(out, 0)
	}
	if err := req.ReadFrom(b); err != nil {
		return err
	}
	reply := make(chan kmsg.Response, 1)
	if versions, ok := req.ResponseKind().(*kmsg.ApiVersionsResponse); ok {
		for key := range int16(kmsg.MaxKey) {
			versions.ApiKeys = append(versions.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: 18})
		}
		reply <- versions
	} else {
		q.Handle(RaftRequest{Request: req, Listener: "CONTROLLER", Reply: func(r kmsg.Response) { reply <- r }})
	}
	out = (<-reply).AppendTo(out)
	binary.BigEndian.PutUint32(out, uint32(len(out)-4))
	_, err := c.Write(out)
	return err
}

func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for range 2000 {
		if ok() {
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
	t.Fatalf("timed out waiting for %s", what)
}

// write appends records through a leader and waits for the commit.
func write(t *testing.T, q *Quorum, recs ...string) {
	t.Helper()
	res := make(chan error, 1)
	var last int64
	err := q.Submit(func(w Writer) {
		var err error
		for _, r := range recs {
			if last, err = w.Append([][]byte{[]byte(r)}); err != nil {
				break
			}
		}
		res <- err
	})
	if err == nil {
		err = <-res
	}
	if err != nil {
		t.Fatal(err)
	}
	await(t, "commit", func() bool { return q.HighWatermark() > last })
}

func newSingleVoter(t *testing.T, fsys vfs.FS) *testNode {
	return &testNode{t: t, cfg: Config{
		NodeID: 1, ClusterID: "c", Dir: "/data", Controller: true, FS: fsys,
		Voters: []Voter{{1, "127.0.0.1", 1}},
	}}
}

func TestSingleVoter(t *testing.T) {
	fsys := vfs.NewMem()
	var want []string
	for run := range 3 {
		n := newSingleVoter(t, fsys)
		n.start()
		if !n.m.leads() {
			t.Fatal("a sole voter does not lead as soon as it has started")
		}
		if _, epoch := n.q.Leader(); epoch != int32(run+1) {
			t.Errorf("epoch %d in run %d", epoch, run)
		}
		for i := range 3 {
			want = append(want, fmt.Sprint(run, i))
			write(t, n.q, want[len(want)-1])
		}
		if !n.m.equals(want) {
			t.Errorf("run %d: %v", run, n.m.recs)
		}
		if run == 1 {
			fsys = fsys.AfterPowerLoss(0)
			continue // The power failed, so the node is not stopped.
		}
		n.stop()
	}
}

// A group of metadata changes costs one write and one sync, and nothing else adds to their latency.
func TestCommitIsOneSync(t *testing.T) {
	mem := vfs.NewMem()
	faults := vfstest.NewFaults(mem)
	n := newSingleVoter(t, faults)
	n.start()
	defer n.stop()
	write(t, n.q, "warm", "up")
	var mu sync.Mutex
	var ops []string
	faults.Watch(func(_ int, op vfstest.Op, name string) {
		mu.Lock()
		defer mu.Unlock()
		ops = append(ops, string(op)+" "+path.Base(name))
	})
	write(t, n.q, "a", "b", "c")
	faults.Watch(nil)
	mu.Lock()
	defer mu.Unlock()
	want := []string{"write 00000000000000000000.log", "sync 00000000000000000000.log"}
	if !slices.Equal(ops, want) {
		t.Errorf("the commit did %q; want %q", ops, want)
	}
}

// The power fails at arbitrary moments and leaves the disk in any state that a power failure can. All
// committed records must survive, in order. A prefix of the uncommitted records may survive too.
func TestPowerFailures(t *testing.T) {
	for seed := range uint64(40) {
		mem := vfs.NewMem()
		var want []string
		for run := range 4 {
			faults := vfstest.NewFaults(mem)
			n := newSingleVoter(t, faults)
			n.cfg.SnapshotBytes = 600
			n.start()
			if len(n.m.recs) < len(want) || !slices.Equal(n.m.recs[:len(want)], want) {
				t.Fatalf("seed %d, run %d: %q, committed were %q", seed, run, n.m.recs, want)
			}
			want = slices.Clone(n.m.recs)
			faults.HaltAfter(int(seed%7)*3 + run)
			for i := range 20 {
				rec := fmt.Sprintf("seed %d run %d record %d", seed, run, i)
				if !tryWrite(n.q, rec) {
					break
				}
				want = append(want, rec)
			}
			mem = mem.AfterPowerLoss(seed)
			n.kill()
		}
	}
}

// tryWrite appends a record and waits for its commit. It returns false if the quorum stops first.
func tryWrite(q *Quorum, rec string) bool {
	last := int64(-1)
	if q.Submit(func(w Writer) { last, _ = w.Append([][]byte{[]byte(rec)}) }) != nil {
		return false
	}
	for {
		res := make(chan bool, 1)
		if q.Submit(func(w Writer) { res <- last >= 0 && w.HighWatermark() > last }) != nil {
			return false
		}
		select {
		case ok := <-res:
			if ok {
				return true
			}
		case <-q.Done():
			return false
		}
	}
}

// kill closes a node without waiting for a resignation, and ignores the errors of its disk.
func (n *testNode) kill() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = n.q.Close(ctx) // The disk may have been made to fail.
	if n.ln != nil {
		n.ln.Close()
		n.wg.Wait()
	}
}

func TestSingleVoterRestoresFromASnapshot(t *testing.T) {
	fsys := vfs.NewMem()
	n := newSingleVoter(t, fsys)
	n.cfg.SnapshotBytes = 500
	n.start()
	var want []string
	for i := range 100 {
		want = append(want, fmt.Sprintf("record %d", i))
		write(t, n.q, want[i])
	}
	n.stop()
	n = newSingleVoter(t, fsys)
	n.start()
	defer n.stop()
	if n.m.restored != 1 || !n.m.equals(want) {
		t.Errorf("restored %d, %d records", n.m.restored, len(n.m.recs))
	}
}

func newThreeVoters(t *testing.T) []*testNode {
	ports := []uint16{uint16(porttest.Port(t)), uint16(porttest.Port(t)), uint16(porttest.Port(t))}
	var voters []Voter
	for i, p := range ports {
		voters = append(voters, Voter{NodeID(i + 1), "127.0.0.1", p})
	}
	var nodes []*testNode
	for i, p := range ports {
		nodes = append(nodes, &testNode{t: t, cfg: Config{
			NodeID: NodeID(i + 1), ClusterID: "c", Dir: "/data", Controller: true, FS: vfs.NewMem(), Voters: voters,
			Endpoints:       []Endpoint{{"CONTROLLER", "127.0.0.1", p}},
			ElectionTimeout: 100 * time.Millisecond, FetchTimeout: 200 * time.Millisecond,
			RequestTimeout: time.Second, ElectionBackoffMax: 50 * time.Millisecond,
			SnapshotBytes: 2000, RetentionBytes: 1,
		}})
	}
	return nodes
}

func awaitLeader(t *testing.T, nodes []*testNode) (l *testNode) {
	t.Helper()
	await(t, "a leader", func() bool {
		for _, n := range nodes {
			if n.m.leads() {
				l = n
				return true
			}
		}
		return false
	})
	return l
}

func TestThreeVotersOverLoopback(t *testing.T) {
	nodes := newThreeVoters(t)
	for _, n := range nodes {
		n.start()
	}
	broker := &testNode{t: t, cfg: nodes[0].cfg}
	broker.cfg.NodeID, broker.cfg.Controller, broker.cfg.FS, broker.cfg.Endpoints = 9, false, vfs.NewMem(), nil
	broker.start()
	var want []string
	writeRecords := func(alive []*testNode, count int) {
		for range count {
			rec := fmt.Sprintf("record number %d", len(want))
			// On a slow machine the leader may change during the write, which may then be lost.
			for l := awaitLeader(t, alive); !l.m.has(rec); l = awaitLeader(t, alive) {
				tryWrite(l.q, rec)
			}
			want = append(want, rec)
		}
	}
	awaitAllRecords := func(ns ...*testNode) {
		t.Helper()
		for _, n := range ns {
			await(t, fmt.Sprintf("node %d to have all records", n.cfg.NodeID), func() bool { return n.m.equalsIgnoringDuplicates(want) })
		}
	}
	writeRecords(nodes, 10)
	l := awaitLeader(t, nodes)
	awaitAllRecords(append(nodes, broker)...)

	l.stop() // The leader resigns, and another node takes over.
	rest := slices.DeleteFunc(slices.Clone(nodes), func(n *testNode) bool { return n == l })
	writeRecords(rest, 60) // These are enough records to cause snapshots.
	awaitAllRecords(append(rest, broker)...)

	l.cfg.FS = vfs.NewMem() // The old leader loses its disk, and must catch up from a snapshot.
	for _, n := range rest {
		await(t, "snapshots", func() bool { return n.q.Status().LogEnd > 60 })
	}
	l.start()
	awaitAllRecords(l)
	writeRecords(nodes, 5)
	awaitAllRecords(append(nodes, broker)...)
	if l.m.restored == 0 {
		t.Error("no snapshot was fetched")
	}
	// The leader's power fails. The others elect a new leader, and the old one restarts with what its disk has
	// kept.
	l = awaitLeader(t, nodes)
	l.cfg.FS = l.cfg.FS.(*vfs.Mem).AfterPowerLoss(7)
	l.kill()
	rest = slices.DeleteFunc(slices.Clone(nodes), func(n *testNode) bool { return n == l })
	writeRecords(rest, 5)
	l.start()
	awaitAllRecords(append(nodes, broker)...)
	broker.stop()
	for _, n := range nodes {
		n.stop()
	}
}
