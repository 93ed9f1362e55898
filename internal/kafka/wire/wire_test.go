package wire

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/internal/transport/memnet"
)

// logBuffer collects log output from several goroutines.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// The API keys of the fixture's table. The framing does not depend on what a key means in Kafka. The table
// also serves key 0, which answers with the size of its body, and Metadata (3) and ApiVersions (18).
const (
	keyEcho              = 10 // answers with the request's body
	keyHandOver          = 12 // hands the request to the test, through fixture.unanswered
	keyFile              = 13 // answers with a range of a file
	keyNoReply           = 14 // finishes without a reply
	keyDefer             = 11 // see serveDeferred
	keyParkUntilDeadline = 8  // parks the request and answers at its deadline

	keyFetch             = 1  // see serveFetch
	keyList              = 16 // answers with listingBytes bytes
	keyDecodeAndHandOver = 19 // decodes a Metadata request, and then behaves like keyHandOver
)

// hangTimeout bounds every wait on the real clock. It only ends a test that hangs, so no result depends on
// the speed of the machine.
const hangTimeout = 5 * time.Minute

// timeoutOn returns virtual for an in-memory network, whose tests run on the virtual clock, and hangTimeout
// for real sockets.
func timeoutOn(network transport.Network, virtual time.Duration) time.Duration {
	if _, ok := network.(*memnet.Host); ok {
		return virtual
	}
	return hangTimeout
}

// waitUntil polls a condition in a test that uses real sockets.
func waitUntil(t testing.TB, description string, condition func() bool) {
	t.Helper()
	for began := time.Now(); !condition(); time.Sleep(time.Millisecond) {
		if time.Since(began) > hangTimeout {
			t.Fatalf("timed out waiting until %s", description)
		}
	}
}

// fixture is a Server whose listener L serves the APIs above.
type fixture struct {
	*Server
	served     *Table
	t          testing.TB
	logs       *logBuffer
	unanswered chan *Request
	file       *os.File

	deferred   chan *testReply
	auth       *AuthMetrics
	wrapClient func(net.Conn) net.Conn // adds the client's TLS
}

func startServer(t testing.TB, cfg Config) *fixture {
	t.Helper()
	f := &fixture{t: t, logs: new(logBuffer), unanswered: make(chan *Request, 100)}
	cfg.Log = slog.New(slog.NewTextHandler(f.logs, nil))
	f.deferred = make(chan *testReply, 2*maxDeferred)
	cfg.Metrics = new(Metrics)
	if cfg.Listeners == nil {
		cfg.Listeners = []Listener{{Name: "L", Host: "127.0.0.1"}}
	}
	s, err := Listen(cfg)
	if err != nil {
		t.Fatal(err)
	}
	f.Server, f.served = s, f.table()
	if err := s.Serve("L", f.served); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		s.Shutdown(ctx)
		if n := s.Connections(); n != 0 {
			t.Errorf("Connections() = %d after Shutdown; want 0", n)
		}
		if n := s.MemoryUsed(); n != 0 {
			t.Errorf("MemoryUsed() = %d after Shutdown; want 0", n)
		}
	})
	return f
}

func (f *fixture) table() *Table {
	zero := int16(0)
	return NewTable(
		SASLAPIs()[0], SASLAPIs()[1],
		API{Key: 0, Min: 3, Max: 13, AdvertiseMin: &zero, MaxBody: 1 << 30, Access: Public, Serve: func(r *Request) {
			o := r.Begin()
			o.B = binary.BigEndian.AppendUint32(o.B, uint32(len(r.Body)))
			r.End(o)
		}},
		API{Key: keyEcho, Min: 0, Max: 3, ReuseRequest: true, Access: Public, Serve: func(r *Request) {
			o := r.Begin()
			o.B = append(o.B, r.Body...)
			r.End(o)
		}},
		API{Key: keyHandOver, Min: 0, Max: 0, Access: Public, Serve: func(r *Request) { f.unanswered <- r }},
		API{Key: keyFile, Min: 0, Max: 0, Access: Public, Serve: func(r *Request) {
			o := r.Begin()
			o.B = append(o.B, "head"...)
			o.AppendFile(&fileRange{f.file, 10, int(binary.BigEndian.Uint32(r.Body))})
			o.B = append(o.B, "tail"...)
			r.End(o)
		}},
		API{Key: keyFetch, Max: 0, ReuseRequest: true, Access: Public, Serve: serveFetch},
		API{Key: keyList, Max: 0, Access: Public, Serve: func(r *Request) {
			r.ReplyRaw(func(b []byte) []byte { return append(b, make([]byte, listingBytes)...) })
		}},
		API{Key: keyDecodeAndHandOver, Max: 0, Access: Public, Serve: func(r *Request) {
			if r.Decode(kmsg.NewPtrMetadataRequest()) {
				f.unanswered <- r
			}
		}},
		API{Key: keyDefer, ReuseRequest: true, Pipelined: true, Access: Public, Serve: f.serveDeferred},
		API{Key: keyNoReply, Min: 0, Max: 0, Access: Public, Serve: func(r *Request) { r.NoReply() }},
		API{Key: keyParkUntilDeadline, Min: 0, Max: 0, ReuseRequest: true, Access: Public, Serve: func(r *Request) {
			until := time.Now().Add(5 * time.Millisecond)
			r.Park(until, func(r *Request) {
				if r.Abandoned() || time.Now().Before(until) {
					return
				}
				r.ReplyRaw(func(b []byte) []byte { return append(b, "late"...) })
			})
		}},
		API{Key: 3, Min: 0, Max: 13, Access: Public, Serve: func(r *Request) {
			req := kmsg.NewPtrMetadataRequest()
			if !r.Decode(req) {
				return
			}
			resp := kmsg.NewPtrMetadataResponse()
			if req.Topics == nil && req.IsFlexible() {
				resp.Topics = make([]kmsg.MetadataResponseTopic, 5000)
			}
			r.Reply(resp)
		}},
		API{Key: 18, Min: 0, Max: 4, Access: Public, Serve: func(r *Request) {
			resp := kmsg.NewPtrApiVersionsResponse()
			resp.ApiKeys = r.Conn.Table().APIVersions()
			r.Reply(resp)
		}},
	).IdentifyNodes(func(r *Request) bool { return r.ClientID == "node" })
}

type fileRange struct {
	f   *os.File
	pos int64
	n   int
}

func (r *fileRange) Len() int                                { return r.n }
func (r *fileRange) ReadAt(p []byte, off int64) (int, error) { return r.f.ReadAt(p, r.pos+off) }
func (r *fileRange) Descriptor() (uintptr, int64, bool)      { return r.f.Fd(), r.pos, true }
func (r *fileRange) Removed() bool                           { return false }
func (r *fileRange) Release()                                {}

func (f *fixture) dial() *client {
	f.t.Helper()
	return f.dialListener("L")
}

func (f *fixture) dialListener(name string) *client {
	f.t.Helper()
	c, err := f.cfg.Network.Dial(f.t.Context(), f.Addr(name).String())
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(timeoutOn(f.cfg.Network, 20*time.Second)))
	if f.wrapClient != nil {
		return &client{f.wrapClient(c), f.t}
	}
	return &client{c, f.t}
}

type client struct {
	net.Conn
	t testing.TB
}

// frame returns a request with a header of version 1 or 2, and the client id "test".
func frame(key, version int16, correlationID int32, body []byte) []byte {
	b := []byte{0, 0, 0, 0}
	b = binary.BigEndian.AppendUint16(b, uint16(key))
	b = binary.BigEndian.AppendUint16(b, uint16(version))
	b = binary.BigEndian.AppendUint32(b, uint32(correlationID))
	b = append(b, 0, 4, 't', 'e', 's', 't')
	if key >= 0 && key <= maxAPIKey && isFlexible(key, version) {
		b = append(b, 0)
	}
	b = append(b, body...)
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}

func (c *client) send(b []byte) {
	c.t.Helper()
	if _, err := c.Write(b); err != nil {
		c.t.Fatal(err)
	}
}

// readReply reads one reply and checks its correlation id.
func (c *client) readReply(correlationID int32) []byte {
	c.t.Helper()
	var head [8]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		c.t.Fatal(err)
	}
	if got := int32(binary.BigEndian.Uint32(head[4:])); got != correlationID {
		c.t.Fatalf("reply to %d, want %d", got, correlationID)
	}
	b := make([]byte, binary.BigEndian.Uint32(head[:])-4)
	if _, err := io.ReadFull(c, b); err != nil {
		c.t.Fatal(err)
	}
	return b
}

// wantClosed checks that the server closes c without sending anything more, and that it has logged reason.
func (f *fixture) wantClosed(c *client, reason string) {
	f.t.Helper()
	if b, err := io.ReadAll(c); len(b) > 0 || (err != nil && !strings.Contains(err.Error(), "reset")) {
		f.t.Fatalf("read %q, %v; want a closed connection", b, err)
	}
	if reason != "" && !strings.Contains(f.logs.String(), reason) {
		f.t.Fatalf("the log does not contain %q:\n%s", reason, f.logs)
	}
}

func TestRepliesKeepTheOrderOfRequests(t *testing.T) {
	f := startServer(t, Config{})
	c := f.dial()
	var all []byte
	for i := range int32(300) { // The requests fill several read buffers of each size.
		all = append(all, frame(keyEcho, 3, i, bytes.Repeat([]byte{byte(i)}, int(i*i%5000)))...)
		if i%50 == 49 {
			all = append(all, frame(keyHandOver, 0, 1000+i, nil)...)
		}
	}
	go c.Write(all)
	for i := range int32(300) {
		if got := c.readReply(i); len(got) != int(i*i%5000)+1 {
			t.Fatalf("readReply(%d) returned %d bytes; want %d", i, len(got), i*i%5000+1)
		}
		if i%50 == 49 {
			r := <-f.unanswered
			go r.ReplyRaw(func(b []byte) []byte { return append(b, "parked"...) })
			if got := c.readReply(1000 + i); string(got) != "parked" {
				t.Fatalf("readReply(%d) = %q; want parked", 1000+i, got)
			}
		}
	}
}

func TestFramesOfAllSizes(t *testing.T) {
	f := startServer(t, Config{MemoryBudget: 8 << 20})
	for _, n := range []int{0, 1, 4000, 4096, 65536, 65550, 262144, 1 << 20, 5 << 20, 20 << 20} {
		c := f.dial()
		for i := range int32(3) {
			go c.Write(frame(0, 3, i, make([]byte, n)))
			if got := c.readReply(i); int(binary.BigEndian.Uint32(got)) != n {
				t.Fatalf("the handler got a body of %d bytes; want %d", binary.BigEndian.Uint32(got), n)
			}
		}
		c.Close()
	}
}

func TestNoReplySendsNothing(t *testing.T) {
	f := startServer(t, Config{})
	c := f.dial()
	c.send(append(frame(keyNoReply, 0, 1, nil), frame(keyEcho, 0, 2, []byte("x"))...))
	if got := c.readReply(2); string(got) != "x" {
		t.Fatalf("readReply(2) = %q; want x", got)
	}
}

func TestAParkedRequestIsResumedAtItsDeadline(t *testing.T) {
	f := startServer(t, Config{})
	c := f.dial()
	for i := range int32(3) {
		c.send(frame(keyParkUntilDeadline, 0, i, nil))
		if got := c.readReply(i); string(got) != "late" {
			t.Fatalf("readReply(%d) = %q; want late", i, got)
		}
	}
}

func TestFileRanges(t *testing.T) {
	f := startServer(t, Config{})
	content := make([]byte, 3<<20)
	for i := range content {
		content[i] = byte(i / 3)
	}
	name := t.TempDir() + "/x"
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	var err error
	if f.file, err = os.Open(name); err != nil {
		t.Fatal(err)
	}
	defer f.file.Close()
	c := f.dial()
	for i, n := range []int{0, 1, 100000, 3<<20 - 10} {
		c.send(frame(keyFile, 0, int32(i), binary.BigEndian.AppendUint32(nil, uint32(n))))
		got := c.readReply(int32(i))
		want := "head" + string(content[10:10+n]) + "tail"
		if string(got) != want {
			t.Fatalf("the reply with a range of %d bytes has the wrong contents", n)
		}
	}
	c.send(frame(keyFile, 0, 9, binary.BigEndian.AppendUint32(nil, 4<<20))) // longer than the file
	var head [8]byte
	_, _ = io.ReadFull(c, head[:])
	if b, _ := io.ReadAll(c); len(b) > 3<<20 {
		t.Fatalf("got %d bytes, more than the file has", len(b))
	}
	if !strings.Contains(f.logs.String(), "unexpected EOF") {
		t.Fatalf("the log does not mention the short file: %s", f.logs)
	}
}

func TestMalformedInputClosesTheConnection(t *testing.T) {
	size := func(n int32) []byte { return binary.BigEndian.AppendUint32(nil, uint32(n)) }
	for name, c := range map[string]struct {
		in     []byte
		reason string
	}{
		"negative length": {size(-1), "frame of -1 bytes"},
		"zero length":     {size(0), "frame of 0 bytes"},
		"over the limit":  {size(1<<20 + 1), "socket.request.max.bytes is 1048576"},
		"HTTP":            {[]byte("GET / HTTP/1.1\r\n\r\n"), "frame of 1195725856 bytes"},
		"short header":    {append(size(9), 0, 3, 0, 0, 0, 0, 0, 0, 0), "truncated after 9 bytes"},
		"unknown key":     {frame(95, 0, 1, nil), "unknown API 95"},
		"negative key":    {frame(-1, 0, 1, nil), "unknown API -1"},
		"key not served":  {frame(4, 0, 1, nil), "(API 4) is not supported on this listener"},
		"unknown version": {frame(3, 14, 1, nil), "Metadata v14 is not supported (newest: v13)"},
		"Produce below 3": {frame(0, 2, 1, nil), "Produce v2 is not supported (oldest: v3); upgrade the client"},
		"client id longer than the frame": {
			append(size(12), 0, 3, 0, 0, 0, 0, 0, 1, 1, 0, 'x', 'x'),
			"client id of 256 bytes",
		},
		"truncated header tags": {append(size(13), 0, 3, 0, 12, 0, 0, 0, 1, 0xff, 0xff, 1, 0, 200), "tagged fields"},
		"truncated body":        {frame(3, 0, 1, []byte{0, 0, 0, 2, 0, 1, 'x'}), "cannot decode the Metadata request"},
		"huge array count":      {frame(3, 1, 1, []byte{0x7f, 0xff, 0xff, 0xff}), "cannot decode the Metadata request"},
		"huge compact array count": {
			frame(3, 12, 1, []byte{0xff, 0xff, 0xff, 0xff, 0x0f}),
			"cannot decode the Metadata request",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := startServer(t, Config{MaxFrame: 1 << 20})
			conn := f.dial()
			conn.send(append(frame(keyEcho, 0, 7, []byte("before")), c.in...))
			if got := conn.readReply(7); string(got) != "before" {
				t.Fatalf("the request before it got %q; want its echo", got)
			}
			f.wantClosed(conn, c.reason)
		})
	}
}

func TestBodiesAreBounded(t *testing.T) {
	f := startServer(t, Config{})
	c := f.dial()
	go c.Write(frame(3, 1, 1, make([]byte, defaultMaxBody+1)))
	f.wantClosed(c, "at most 16777216")
}

func TestApiVersionsAnswersUnknownVersions(t *testing.T) {
	f := startServer(t, Config{})
	c := f.dial()
	for _, v := range []int16{5, 32767, -1} {
		b := frame(18, v, 3, nil)
		if v < 0 {
			b = frame(18, v, 3, []byte{1, 2, 3})
		}
		c.send(b)
		if got := c.readReply(3); string(got) != "\x00\x23\x00\x00\x00\x01\x00\x12\x00\x00\x00\x04" {
			t.Fatalf("ApiVersions v%d = %q; want UNSUPPORTED_VERSION with the range v0 to v4", v, got)
		}
	}
	for v := int16(0); v <= 4; v++ {
		c.send(frame(18, v, 4, []byte{2, 'x', 2, 'y', 0}))
		resp := kmsg.NewPtrApiVersionsResponse()
		resp.Version = v
		if err := resp.ReadFrom(c.readReply(4)); err != nil {
			t.Fatal(err)
		}
		if k := resp.ApiKeys[0]; k.ApiKey != 0 || k.MinVersion != 0 || k.MaxVersion != 13 {
			t.Errorf("Produce is advertised as %+v, want v0 to v13", k)
		}
	}
}

func TestFlexibleVersionsMatchKmsg(t *testing.T) {
	for k := range int16(maxAPIKey + 1) {
		req := kmsg.RequestForKey(k)
		if req == nil {
			continue
		}
		for v := int16(0); v <= req.MaxVersion(); v++ {
			req.SetVersion(v)
			if req.IsFlexible() != isFlexible(k, v) {
				t.Errorf("key %d version %d: flexible %v, kmsg says %v", k, v, isFlexible(k, v), req.IsFlexible())
			}
		}
	}
}

func TestIdleConnectionsAreClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startServer(t, Config{Network: memnet.New().Host("h"), MaxIdle: 50 * time.Millisecond})
		silent, half := f.dial(), f.dial()
		half.send(frame(keyEcho, 0, 1, make([]byte, 100))[:50])
		f.wantClosed(silent, "")
		f.wantClosed(half, "")
		if n := f.cfg.Metrics.IdleClosed.Load(); n != 2 {
			t.Errorf("%d closed as idle, want 2", n)
		}
	})
}

func TestPerIPConnectionLimits(t *testing.T) {
	f := startServer(t, Config{MaxConnsPerIP: 2})
	a, b := f.dial(), f.dial()
	for _, c := range []*client{a, b} {
		c.send(frame(keyEcho, 0, 1, nil))
		c.readReply(1)
	}
	f.wantClosed(f.dial(), "too many connections from one address")
	a.Close()
	waitUntil(t, "the closed connection is released", func() bool { return f.Connections() == 1 })
	replacement := f.dial()
	replacement.send(frame(keyEcho, 0, 1, nil))
	replacement.readReply(1)
	g := startServer(t, Config{PerIPOverrides: map[string]int{"127.0.0.1": 0}})
	g.wantClosed(g.dial(), "limit=0")
}

func TestClientsWaitInTheBacklogAtMaxConnections(t *testing.T) {
	f := startServer(t, Config{MaxConns: 1})
	a := f.dial()
	a.send(frame(keyEcho, 0, 1, nil))
	a.readReply(1)
	b := f.dial() // in the backlog
	b.send(frame(keyEcho, 0, 2, nil))
	a.Close()
	b.readReply(2)
}

func TestShutdownClosesIdleAndWaitingConnections(t *testing.T) {
	f := startServer(t, Config{})
	parked, idle := f.dial(), f.dial()
	parked.send(frame(keyHandOver, 0, 1, nil))
	r := <-f.unanswered
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	f.Shutdown(ctx)
	f.wantClosed(idle, "")
	f.wantClosed(parked, "")
	r.ReplyRaw(func(b []byte) []byte { return append(b, "too late"...) }) // A late answer is dropped.
	r.ReplyRaw(func(b []byte) []byte { return append(b, "again"...) })
}

func TestShutdownClosesAClientThatDoesNotRead(t *testing.T) {
	shutDownDuringReply := func(ctx context.Context, t *testing.T, network transport.Network) {
		f := startServer(t, Config{Network: network, MaxIdle: -1, SlowFrameTimeout: time.Hour})
		c := f.dial()
		c.send(frame(keyHandOver, 0, 1, nil))
		r := <-f.unanswered
		go r.ReplyRaw(func(b []byte) []byte { return append(b, make([]byte, 32<<20)...) })
		if _, err := c.Read(make([]byte, 1)); err != nil { // The reply has begun.
			t.Fatal(err)
		}
		f.Shutdown(ctx)
		if n := f.Connections(); n != 0 {
			t.Errorf("Connections() = %d after Shutdown; want 0", n)
		}
	}
	t.Run("at drainTimeout", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { shutDownDuringReply(t.Context(), t, memnet.New().Host("h")) })
	})
	t.Run("when the context ends", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		shutDownDuringReply(ctx, t, transport.OS())
	})
}

func TestSecondAnswerIsDropped(t *testing.T) {
	f := startServer(t, Config{})
	c := f.dial()
	c.send(append(frame(keyHandOver, 0, 1, nil), frame(keyHandOver, 0, 2, nil)...))
	first := <-f.unanswered
	say := func(s string) func([]byte) []byte { return func(b []byte) []byte { return append(b, s...) } }
	first.ReplyRaw(say("one"))
	c.readReply(1)
	second := <-f.unanswered
	first.ReplyRaw(say("stray"))
	second.ReplyRaw(say("two"))
	if got := c.readReply(2); string(got) != "two" {
		t.Fatalf("readReply(2) = %q; want two", got)
	}
}

func TestNoAllocationPerRequest(t *testing.T) {
	f := startServer(t, Config{})
	c := f.dial()
	req := frame(keyEcho, 3, 1, []byte("0123456789"))
	got := make([]byte, 4+4+1+10)
	round := func() {
		if _, err := c.Write(req); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(c, got); err != nil {
			t.Fatal(err)
		}
	}
	round()
	if n := testing.AllocsPerRun(500, round); n > allocBudget {
		t.Errorf("a request made %v allocations; want at most %v", n, allocBudget)
	}
}

// Whatever a connection has carried before, while it is idle it costs only a goroutine and a few structures,
// and holds no buffer.
func TestIdleConnectionsAreSmall(t *testing.T) {
	const conns, bytesPerConn = 200, 12 << 10 // each includes the client's side, which is in this process too
	f := startServer(t, Config{MaxFrame: 1 << 20})
	big := frame(keyEcho, 3, 1, bytes.Repeat([]byte("x"), 200<<10))
	reply := make([]byte, 4+4+1+200<<10)
	measure := func() uint64 {
		var m runtime.MemStats
		for range 3 { // A sync.Pool drops its items only in the second collection.
			runtime.GC()
		}
		runtime.ReadMemStats(&m)
		return m.HeapInuse + m.StackInuse
	}
	before := measure()
	for range conns {
		c := f.dial()
		if _, err := c.Write(big); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(c, reply); err != nil {
			t.Fatal(err)
		}
	}
	waitUntil(t, "all buffers are released", func() bool { return f.MemoryUsed() == 0 })
	if after := measure(); after > before+conns*bytesPerConn {
		t.Errorf("an idle connection takes %d bytes; want at most %d", (after-before)/conns, bytesPerConn)
	}
	if used := f.MemoryUsed(); used > 0 {
		t.Errorf("MemoryUsed() = %d with idle connections; want 0", used)
	}
}

func TestSizeClasses(t *testing.T) {
	for n := 1; n < 300<<20; n = n*9/8 + 1 {
		class, size := sizeClassOf(n)
		if size < n || class >= sizeClassCount || (n > largeBufferBytes && size > n+n/4+1) {
			t.Fatalf("sizeClassOf(%d) = %d, %d; want a valid class that fits and wastes at most a quarter", n, class, size)
		}
		if c, s := sizeClassOf(size); c != class || s != size {
			t.Fatalf("sizeClassOf(%d) = %d, %d; want %d, %d", size, c, s, class, size)
		}
	}
}

func FuzzServeBufferedFrames(f *testing.F) {
	f.Add([]byte("\x16\x03\x000")) // TLS, which is answered with an alert
	f.Add(frame(keyEcho, 3, 1, []byte("x")))
	f.Add(frame(3, 12, 1, []byte{1, 0, 0, 0, 0}))
	f.Add(append(frame(18, 9, 1, nil), frame(0, 13, 2, nil)...))
	s := &Server{cfg: Config{MaxFrame: 1 << 20, Log: slog.New(slog.DiscardHandler)}}
	s.cfg.applyDefaults()
	s.budget.init(1 << 30)
	fix := &fixture{unanswered: make(chan *Request, 1)}
	table := fix.table()
	table.apis[keyFetch], table.apis[keyDecodeAndHandOver] = nil, nil
	table.apis[keyHandOver], table.apis[keyFile], table.apis[keyParkUntilDeadline] = nil, nil, nil
	f.Fuzz(func(t *testing.T, b []byte) {
		nc, client := net.Pipe()
		client.Close()
		defer nc.Close()
		c := &Conn{srv: s, table: table, req: new(Request)}
		c.wakeup.init()
		c.stream.init(s, nc)
		c.login.init(s, nil)
		c.reader.init(s)
		c.replier.init(&s.budget)
		r := &c.reader
		r.buffer, r.end = newBuffer(len(b)), len(b)
		copy(r.buffer.b, b)
		c.serveBufferedFrames()
		if r.start > r.end || r.partialFrameSize < 0 {
			t.Fatalf("serveBufferedFrames() left start %d, end %d and a partial frame of %d bytes; want start <= end and no negative size",
				r.start, r.end, r.partialFrameSize)
		}
	})
}

func TestConnectionLimitsChangeAtRuntime(t *testing.T) {
	f := startServer(t, Config{MaxConns: 1})
	a := f.dial()
	a.send(frame(keyEcho, 0, 1, nil))
	a.readReply(1)
	b := f.dial() // in the backlog
	b.send(frame(keyEcho, 0, 2, nil))
	f.SetConnectionLimits(&Config{MaxConnsPerIP: 2})
	b.readReply(2)
	f.wantClosed(f.dial(), "too many connections from one address")
	a.send(frame(keyEcho, 0, 3, nil))
	a.readReply(3)
}
