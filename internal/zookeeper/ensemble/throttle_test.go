package ensemble

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/jute"
)

// TestDoor: tokens go with sessions and come back with time; while there is none the chance to be refused grows,
// and it shrinks when enough are there again.
func TestDoor(t *testing.T) {
	chance := 0.5
	d := connectionThrottle{
		tokens: 4, left: 4, fill: 2, fillMs: 10, freezeMs: -1, fresh: 3, renewed: 1, more: 0.3, less: 0.2, ratio: 0.5,
		roll: func() float64 { return chance },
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
		if got := d.pass(c.now, c.comesBack); got != c.want {
			t.Errorf("%d: %v", i, got)
		}
		if gone, _ := d.state(); gone != c.gone {
			t.Errorf("%d: %d tokens are gone, not %d", i, gone, c.gone)
		}
	}
	d.freezeMs, d.left, d.fillMs = 100, 0, 1<<40
	for i, want := range []float64{0.3, 0.6, 0.9, 1, 1} {
		d.pass(int64(2000+101*i), true)
		if _, refuse := d.state(); refuse < want-1e-9 || refuse > want+1e-9 {
			t.Errorf("after %d times without a token it is %v", i+1, refuse)
		}
	}
	d.left = 4
	if d.pass(5000, true) {
		t.Error("nobody is refused by chance")
	}
	for now := int64(6000); now < 7000; now += 200 {
		d.left = 4
		d.pass(now, true)
	}
	if _, refuse := d.state(); refuse > 1e-9 || !d.pass(7000, true) {
		t.Errorf("it stays at %v", refuse)
	}
}

// TestConnectionThrottle: beyond the tokens a handshake ends the connection without a word.
func TestConnectionThrottle(t *testing.T) {
	s := serve(t, "connection_throttle_tokens=5", "connection_throttle_fill_time=100000000",
		"connection_throttle_weight_enabled=true", "connection_throttle_renew_session_weight=2")
	a := open(t, s)
	a.again(s)
	b := dial(t, s)
	b.write(frameOf((&jute.ConnectRequest{Timeout: 9000, Password: b.passwd}).Append(nil)))
	b.closed()
	text := ask(t, s, "mntr")
	if !strings.Contains(text, "zk_connection_rejected\t1\n") || !strings.Contains(text, "zk_max_connection_token_deficit\t5\n") {
		t.Error(text)
	}
}

// ask is the answer to a four-letter word.
func ask(t *testing.T, s *Server, word string) string {
	t.Helper()
	c := dial(t, s)
	c.write([]byte(word))
	var b strings.Builder
	buf := make([]byte, 4096)
	for {
		_ = c.nc.SetReadDeadline(time.Now().Add(patience))
		n, err := c.nc.Read(buf)
		b.Write(buf[:n])
		if err != nil {
			return b.String()
		}
	}
}

// slowDisk is a disk on which the next sync of a log waits until it is told to go on.
type slowDisk struct {
	*vfs.Faults
	began, goOn chan struct{}
}

func newSlowDisk() *slowDisk {
	return &slowDisk{vfs.NewFaults(vfs.NewMem()), make(chan struct{}), make(chan struct{})}
}

func (d *slowDisk) stall() {
	var once sync.Once
	d.Watch(func(_ int, op vfs.Op, name string) {
		if op == vfs.OpSync && strings.Contains(name, "/log.") {
			once.Do(func() {
				close(d.began)
				<-d.goOn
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

// TestThrottledOps: what waited too long to be prepared is refused at its place among the answers, and not done.
func TestThrottledOps(t *testing.T) {
	s, disk := serveSlow(t, "throttled_op_wait_time=30", "request_throttle_max_requests=1")
	a, b := open(t, s), open(t, s)
	a.create("/n", "", 0)
	disk.stall()
	a.send(jute.OpSetData, setOf("/n", 1))
	<-disk.began
	b.send(jute.OpSetData, setOf("/n", 2))
	b.send(jute.OpGetData, &jute.PathWatch{Path: "/n"})
	b.send(jute.OpSetData, setOf("/n", 3))
	b.send(jute.OpExists, &jute.PathWatch{Path: "/none"})
	eventually(t, "its requests are read", func() bool { return s.outstanding.Load() == 5 })
	time.Sleep(50 * time.Millisecond) // what the setting is about
	close(disk.goOn)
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
	if n := s.outstanding.Load(); n != 0 {
		t.Errorf("%d requests in the pipeline", n)
	}
}

// TestThrottledOps_BeforeOthers: what is refused is answered before a later request that is done, though that
// was written by then; a read between them doesn't see it.
func TestThrottledOps_BeforeOthers(t *testing.T) {
	s := serve(t, "throttled_op_wait_time=30000")
	c, in := open(t, s), &s.engine.inbox
	c.create("/n", "", 0)
	resume := pauseEngine(s)
	c.write(slices.Concat(
		bytesOf(11, jute.OpSetData, setOf("/n", 1)),
		bytesOf(12, jute.OpExists, &jute.PathWatch{Path: "/new"}),
		bytesOf(13, jute.OpCreate, createOf("/new", "", 0)),
	))
	eventually(t, "the first one is old", func() bool {
		in.mu.Lock()
		defer in.mu.Unlock()
		if len(in.ops) < 2 {
			return false
		}
		in.ops[0].at -= 40000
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

// TestStaleRequests: with a limit on what is in process, nobody waits for what a client left behind.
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
	eventually(t, "b is gone", func() bool { return s.table.count() == 2 })
	close(disk.goOn)
	for _, c := range []*client{c, a, a, a, a, a, a} {
		if h, _ := c.reply(); h.Err != jute.OK {
			t.Errorf("%+v", h)
		}
	}
	eventually(t, "the pipeline is empty", func() bool { return s.outstanding.Load() == 0 })
	if _, _, code := a.get("/stale", false); code != jute.NoNode {
		t.Errorf("what b left behind was done: %v", code)
	}
	if n := s.metrics.StaleDropped.Load(); n != 1 {
		t.Errorf("%d dropped", n)
	}
}

// TestLargeRequests: beyond so many bytes of large requests in process, the next one ends its connection.
func TestLargeRequests(t *testing.T) {
	s, disk := serveSlow(t, "largeRequestThreshold=1000", "largeRequestMaxBytes=5000")
	a, b, c := open(t, s), open(t, s), open(t, s)
	a.create("/n", "", 0)
	disk.stall()
	a.send(jute.OpSetData, setOf("/n", 3000))
	<-disk.began
	b.write([]byte{0, 0, 11, 0xb8}) // of 3,000 bytes: its announcement is enough
	b.closed()
	c.send(jute.OpSetData, setOf("/n", 900))
	close(disk.goOn)
	for _, c := range []*client{a, c} {
		if h, _ := c.reply(); h.Err != jute.OK {
			t.Errorf("%+v", h)
		}
	}
	c.must(jute.OpSetData, setOf("/n", 4000), nil)
	c.must(jute.OpCreate, createOf("/m", strings.Repeat("x", 4000), 0), nil)
	if h := c.call(jute.OpGetData, &jute.PathWatch{Path: "/" + strings.Repeat("x", 4000)}, nil); h.Err != jute.NoNode {
		t.Errorf("a large read: %+v", h)
	}
	if n := s.large.Load(); n != 0 || s.metrics.LargeRejected.Load() != 1 {
		t.Errorf("%d bytes are in process, %d requests were refused", n, s.metrics.LargeRejected.Load())
	}
}

// TestReconnectStorm: more sessions than a batch has room for come back at once, and no write among them.
func TestReconnectStorm(t *testing.T) {
	s := serve(t, "maxBatchSize=1", "maxClientCnxns=0")
	clients := make([]*client, 60)
	for i := range clients {
		clients[i] = open(t, s)
	}
	var wg sync.WaitGroup
	for _, c := range clients {
		wg.Go(func() { c.again(s) })
	}
	wg.Wait()
}

// TestCrawlingFrame: a request that comes at a byte now and then is no sign of life: its session ends in time,
// and its connection with it.
func TestCrawlingFrame(t *testing.T) {
	s := serve(t)
	c := dial(t, s)
	if r := c.connect(&jute.ConnectRequest{Timeout: 200}); r.Timeout != 200 {
		t.Fatalf("%+v", r)
	}
	frame := bytesOf(1, jute.OpCreate, createOf("/late", strings.Repeat("x", 1<<20-100), 0))
	go func() {
		for i := range frame[:1000] {
			if _, err := c.nc.Write(frame[i : i+1]); err != nil {
				return
			}
			time.Sleep(10 * time.Millisecond)
		}
	}()
	c.closed()
	eventually(t, "the session has expired", func() bool { return s.View().SessionCount() == 0 })
}
