package ensemble

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/jute"
)

// Handshakes use tokens, which refill with time. The probability of a random drop grows while the bucket is
// empty, and shrinks once it has enough tokens again.
func TestConnectionThrottle_Tokens(t *testing.T) {
	chance := 0.5
	d := connectionThrottle{
		tokens: 4, available: 4, fill: 2, fillMs: 10, freezeMs: -1, createCost: 3, resumeCost: 1, dropIncrease: 0.3, dropDecrease: 0.2, decreaseRatio: 0.5,
		random: func() float64 { return chance },
	}
	for i, c := range []struct {
		now       int64
		comesBack bool
		want      bool
		gone      int
	}{
		{0, false, true, 3},
		{5, false, false, 3},
		{5, true, true, 4},
		{9, true, false, 4},
		{10, true, true, 3},
		{19, true, true, 4},
		{45, false, true, 3},
		{1000, false, true, 3},
	} {
		if got := d.allow(c.now, c.comesBack); got != c.want {
			t.Errorf("step %d: allow(%d, %t) = %t; want %t", i, c.now, c.comesBack, got, c.want)
		}
		if gone, _ := d.state(); gone != c.gone {
			t.Errorf("%d: %d tokens are gone, not %d", i, gone, c.gone)
		}
	}
	d.freezeMs, d.available, d.fillMs = 100, 0, 1<<40
	for i, want := range []float64{0.3, 0.6, 0.9, 1, 1} {
		d.allow(int64(2000+101*i), true)
		if _, refuse := d.state(); refuse < want-1e-9 || refuse > want+1e-9 {
			t.Errorf("after %d times without a token it is %v", i+1, refuse)
		}
	}
	d.available = 4
	if d.allow(5000, true) {
		t.Error("no handshake is dropped at random")
	}
	for now := int64(6000); now < 7000; now += 200 {
		d.available = 4
		d.allow(now, true)
	}
	if _, refuse := d.state(); refuse > 1e-9 || !d.allow(7000, true) {
		t.Errorf("the drop probability stays at %v", refuse)
	}
}

// Without enough tokens, a handshake ends the connection without a reply.
func TestConnectionThrottle(t *testing.T) {
	s := serve(t, "connection_throttle_tokens=5", "connection_throttle_fill_time=100000000",
		"connection_throttle_weight_enabled=true", "connection_throttle_renew_session_weight=2")
	a := open(t, s)
	a.reconnect(s)
	b := dial(t, s)
	b.write(frameOf((&jute.ConnectRequest{Timeout: 9000, Password: b.passwd}).Append(nil)))
	b.awaitClosed()
	text := ask(t, s, "mntr")
	if !strings.Contains(text, "zk_connection_rejected\t1\n") || !strings.Contains(text, "zk_max_connection_token_deficit\t5\n") {
		t.Error(text)
	}
}

// ask returns the answer to a four-letter word.
func ask(t *testing.T, s *Server, word string) string {
	t.Helper()
	c := dial(t, s)
	c.write([]byte(word))
	var b strings.Builder
	buf := make([]byte, 4096)
	for {
		_ = c.nc.SetReadDeadline(time.Now().Add(testTimeout))
		n, err := c.nc.Read(buf)
		b.Write(buf[:n])
		if err != nil {
			return b.String()
		}
	}
}

// slowDisk is a disk on which, after stall, the next sync of a log closes began and waits for resume to be
// closed.
type slowDisk struct {
	*vfstest.Faults
	began, resume chan struct{}
}

func newSlowDisk() *slowDisk {
	return &slowDisk{vfstest.NewFaults(vfs.NewMem()), make(chan struct{}), make(chan struct{})}
}

func (d *slowDisk) stall() {
	var once sync.Once
	d.Watch(func(_ int, op vfstest.Op, name string) {
		if op == vfstest.OpSync && strings.Contains(name, "/log.") {
			once.Do(func() {
				close(d.began)
				<-d.resume
			})
		}
	})
}

func serveSlow(t *testing.T, lines ...string) (*Server, *slowDisk) {
	t.Helper()
	d := newSlowDisk()
	return serveOn(t, d, testConfig(t, "/zk", lines...)), d
}

func setOf(path string, size int) *jute.SetDataRequest {
	return &jute.SetDataRequest{Path: path, Data: make([]byte, size), Version: -1}
}

// A write that has waited too long to be prepared is not executed, and its refusal keeps its place among the
// replies.
func TestThrottledOps(t *testing.T) {
	withStandalone(t, "throttled_op_wait_time=30\nrequest_throttle_max_requests=1", func(t *testing.T, m *member) {
		a, b := m.session(), m.session()
		a.create("/n", "", 0)
		resumeDisk := m.stallDisk()
		defer resumeDisk()
		a.send(jute.OpSetData, setOf("/n", 1))
		eventually(t, "the first write is proposed", func() bool { return pipelineHolds(m.Server, 1, 0) })
		b.send(jute.OpSetData, setOf("/n", 2))
		b.send(jute.OpGetData, &jute.PathWatch{Path: "/n"})
		b.send(jute.OpSetData, setOf("/n", 3))
		b.send(jute.OpExists, &jute.PathWatch{Path: "/none"})
		eventually(t, "the requests are read", func() bool { return m.outstanding.Load() == 5 })
		time.Sleep(50 * time.Millisecond) // longer than throttled_op_wait_time
		resumeDisk()
		if h, _ := a.reply(); h.Err != jute.OK {
			t.Errorf("the first write: %+v", h)
		}
		for i, want := range []jute.Code{jute.ThrottledOp, jute.OK, jute.ThrottledOp, jute.NoNode} {
			if h, _ := b.reply(); h.Xid != int32(i)+1 || h.Err != want {
				t.Errorf("%d: %+v, not %v", i, h, want)
			}
		}
		if data, stat, _ := b.get("/n", false); len(data) != 1 || stat.Version != 1 {
			t.Errorf("%d bytes, version %d", len(data), stat.Version)
		}
		b.must(jute.OpSetData, setOf("/n", 4), nil)
		if n := m.outstanding.Load(); n != 0 {
			t.Errorf("%d requests in the pipeline", n)
		}
	})
}

// A refused write is answered before a later write that is executed, and a read between them does not see the
// later one.
func TestThrottledOps_BeforeOthers(t *testing.T) {
	s := serve(t, "throttled_op_wait_time=30000")
	c, in := open(t, s), &s.engine.inbox
	c.create("/n", "", 0)
	resume := pauseEngine(s)
	c.write(slices.Concat(
		requestFrame(11, jute.OpSetData, setOf("/n", 1)),
		requestFrame(12, jute.OpExists, &jute.PathWatch{Path: "/new"}),
		requestFrame(13, jute.OpCreate, createOf("/new", "", 0)),
	))
	eventually(t, "the first one is old", func() bool {
		in.mu.Lock()
		defer in.mu.Unlock()
		if len(in.ops) < 2 {
			return false
		}
		in.ops[0].arrivedAt -= 40000
		return true
	})
	resume()
	for i, want := range []jute.Code{jute.ThrottledOp, jute.NoNode, jute.OK} {
		if h, _ := c.reply(); h.Xid != int32(i)+11 || h.Err != want {
			t.Errorf("%d: %+v, not %v", i, h, want)
		}
	}
	if n := s.outstanding.Load(); n != 0 {
		t.Errorf("%d requests in the pipeline", n)
	}
}

// With request_throttle_max_requests, the waiting requests of a closed connection are dropped.
func TestStaleRequests(t *testing.T) {
	s, disk := serveSlow(t, "request_throttle_max_requests=1")
	a, b, c := open(t, s), open(t, s), open(t, s)
	a.create("/n", "", 0)
	disk.stall()
	c.send(jute.OpSetData, setOf("/n", 1))
	<-disk.began
	b.send(jute.OpCreate, createOf("/stale", "", 0))
	for range 6 {
		a.send(jute.OpSetData, setOf("/n", 2))
	}
	eventually(t, "the requests are read", func() bool { return s.outstanding.Load() == 8 })
	_ = b.nc.Close()
	eventually(t, "b is gone", func() bool { return s.conns.count() == 2 })
	close(disk.resume)
	for _, c := range []*client{c, a, a, a, a, a, a} {
		if h, _ := c.reply(); h.Err != jute.OK {
			t.Errorf("the reply is %+v; want OK", h)
		}
	}
	eventually(t, "the pipeline is empty", func() bool { return s.outstanding.Load() == 0 })
	if _, _, code := a.get("/stale", false); code != jute.NoNode {
		t.Errorf("the write of the closed connection was executed: %v", code)
	}
	if n := s.metrics.StaleDropped.Load(); n != 1 {
		t.Errorf("%d dropped", n)
	}
}

// A large request that would exceed largeRequestMaxBytes ends its connection.
func TestLargeRequests(t *testing.T) {
	s, disk := serveSlow(t, "largeRequestThreshold=1000", "largeRequestMaxBytes=5000")
	a, b, c := open(t, s), open(t, s), open(t, s)
	a.create("/n", "", 0)
	disk.stall()
	a.send(jute.OpSetData, setOf("/n", 3000))
	<-disk.began
	b.write([]byte{0, 0, 11, 0xb8}) // Announcing a frame of 3,000 bytes is enough.
	b.awaitClosed()
	c.send(jute.OpSetData, setOf("/n", 900))
	close(disk.resume)
	for _, c := range []*client{a, c} {
		if h, _ := c.reply(); h.Err != jute.OK {
			t.Errorf("the reply is %+v; want OK", h)
		}
	}
	c.must(jute.OpSetData, setOf("/n", 4000), nil)
	c.must(jute.OpCreate, createOf("/m", strings.Repeat("x", 4000), 0), nil)
	if h := c.call(jute.OpGetData, &jute.PathWatch{Path: "/" + strings.Repeat("x", 4000)}, nil); h.Err != jute.NoNode {
		t.Errorf("a large read: %+v", h)
	}
	if n := s.largeBytes.Load(); n != 0 || s.metrics.LargeRejected.Load() != 1 {
		t.Errorf("%d bytes are in process, %d requests were refused", n, s.metrics.LargeRejected.Load())
	}
}

// More sessions than fit into a batch are resumed at once, with no write among them.
func TestReconnectStorm(t *testing.T) {
	s := serve(t, "maxBatchSize=1", "maxClientCnxns=0")
	clients := make([]*client, 60)
	for i := range clients {
		clients[i] = open(t, s)
	}
	var wg sync.WaitGroup
	for _, c := range clients {
		wg.Go(func() { c.reconnect(s) })
	}
	wg.Wait()
}

// The bytes of an incomplete request do not count as activity, so the session expires and its connection is
// closed.
func TestIncompleteFrameDoesNotRenewSession(t *testing.T) {
	withStandalone(t, "", func(t *testing.T, m *member) {
		c, _ := m.connect(jute.ConnectRequest{Timeout: 1000})
		frame := requestFrame(1, jute.OpCreate, createOf("/late", strings.Repeat("x", 1<<20-100), 0))
		for i := range 300 { // for three times the timeout
			_, _ = c.nc.Write(frame[i : i+1])
			time.Sleep(10 * time.Millisecond)
		}
		if m.View().SessionCount() != 0 {
			t.Error("the session has not expired")
		}
		c.awaitClosed()
	})
}
