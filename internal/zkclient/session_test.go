package zkclient

import (
	"bufio"
	"context"
	"encoding/binary"
	"net"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/transport"
)

// peer is the server's end of a connection, played by the test.
type peer struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func (p *peer) read() *jute.Decoder {
	p.t.Helper()
	_ = p.conn.SetReadDeadline(time.Now().Add(20 * time.Second))
	b, err := readFrame(p.in)
	if err != nil {
		p.t.Fatalf("the client sends nothing: %v", err)
	}
	return jute.NewDecoder(b, 0)
}

func (p *peer) write(b []byte) {
	p.t.Helper()
	if _, err := p.conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...)); err != nil {
		p.t.Fatal(err)
	}
}

// accept answers a handshake, and returns what was asked for.
func (p *peer) accept(r jute.ConnectResponse) *jute.ConnectRequest {
	p.t.Helper()
	req := &jute.ConnectRequest{}
	req.Decode(p.read())
	r.Password, r.HasReadOnly = make([]byte, 16), true
	r.Password[0] = byte(r.SessionID)
	p.write(r.Append(nil))
	return req
}

// expect reads a request of that type, other than pings.
func (p *peer) expect(op jute.OpCode, body jute.Record) jute.RequestHeader {
	p.t.Helper()
	for {
		d := p.read()
		var h jute.RequestHeader
		h.Decode(d)
		if h.Type == jute.OpPing {
			continue
		}
		if h.Type != op {
			p.t.Fatalf("the client sends %v, not %v", h.Type, op)
		}
		if body != nil {
			body.Decode(d)
		}
		return h
	}
}

func (p *peer) reply(h jute.ReplyHeader, body jute.Record) {
	p.t.Helper()
	b := h.Append(nil)
	if body != nil {
		b = body.Append(b)
	}
	p.write(b)
}

type dialFunc func(context.Context, string) (net.Conn, error)

func (f dialFunc) Dial(ctx context.Context, addr string) (net.Conn, error) { return f(ctx, addr) }
func (dialFunc) Listen(string) (net.Listener, error)                       { return nil, net.ErrClosed }

// cluster hands the test the server's end of each connection that a session makes.
func cluster(t *testing.T, cfg Config) (*Session, chan *peer, chan Event) {
	peers, events := make(chan *peer), make(chan Event, 100)
	cfg.Servers = []string{"one"}
	cfg.SessionTimeout = time.Minute
	cfg.OnEvent = func(e Event) { events <- e }
	cfg.Network = dialFunc(func(ctx context.Context, _ string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		select {
		case peers <- &peer{t, theirs, bufio.NewReader(theirs)}:
			return ours, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	})
	s := Open(cfg)
	t.Cleanup(s.Close)
	return s, peers, events
}

func next(t *testing.T, events chan Event) string {
	t.Helper()
	select {
	case e := <-events:
		return e.String()
	case <-time.After(20 * time.Second):
		t.Fatal("no event")
		return ""
	}
}

func TestSession_EndsWhenAnIdentityIsRefused(t *testing.T) {
	s, peers, events := cluster(t, Config{})
	p := <-peers
	p.accept(jute.ConnectResponse{Timeout: 60000, SessionID: 7})
	next(t, events)
	s.AddAuth("nobody", nil)
	p.expect(jute.OpAuth, nil)
	p.reply(jute.ReplyHeader{Xid: jute.XidAuth, Err: jute.AuthFailed}, nil)
	if got := next(t, events); got != "WatchedEvent state:AuthFailed type:None path:null zxid: -1" {
		t.Error(got)
	}
	if s.State().Alive() {
		t.Error("the session goes on")
	}
}

func TestWatchTable(t *testing.T) {
	const created, changed = jute.EventNodeCreated, jute.EventNodeDataChanged
	const deleted, children = jute.EventNodeDeleted, jute.EventNodeChildrenChanged
	for _, c := range []struct {
		kinds  watchKinds
		at     string
		events []jute.EventType // about /a/b
		want   []bool
	}{
		{watchData, "/a/b", []jute.EventType{children, changed, changed}, []bool{false, true, false}},
		{watchExist, "/a/b", []jute.EventType{created, changed}, []bool{true, false}},
		{watchChild, "/a/b", []jute.EventType{changed, children, children}, []bool{false, true, false}},
		{watchChild, "/a/b", []jute.EventType{deleted, children}, []bool{true, false}},
		{watchPersistent, "/a/b", []jute.EventType{changed, children, deleted}, []bool{true, true, true}},
		{watchRecursive, "/a", []jute.EventType{created, children, deleted}, []bool{true, false, true}},
		{watchRecursive, "/", []jute.EventType{changed}, []bool{true}},
		{watchPersistent, "/a", []jute.EventType{changed}, []bool{false}},
	} {
		w := watchTable{}
		w.add(c.at, c.kinds)
		var got []bool
		for _, e := range c.events {
			got = append(got, w.onEvent(e, "/a/b"))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%b at %s, events %v: %v, want %v", c.kinds, c.at, c.events, got, c.want)
		}
	}
}

func TestWatchTable_RestoresInPieces(t *testing.T) {
	w := watchTable{}
	name := make([]byte, 1000)
	for i := range name {
		name[i] = 'x'
	}
	for i := range 300 {
		w.add("/"+string(name)+string(rune('a'+i%26))+string(rune('a'+i/26)), watchData|watchChild)
	}
	total := 0
	all := w.restore(9)
	for _, r := range all {
		total += len(r.Data)
		if size := len(r.Append(nil)); size > 2*restoreBytes {
			t.Errorf("a request of %d bytes", size)
		}
		if r.Version2 {
			t.Error("setWatches2 without need: servers before 3.6 don't know it")
		}
	}
	if len(all) < 2 || total != 300 {
		t.Errorf("%d requests with %d paths", len(all), total)
	}
}

func TestParseConnectString(t *testing.T) {
	servers, chroot := ParseConnectString("a:1, b,[::1]:3,::1/x/y/")
	want := []string{"a:1", "b:2181", "[::1]:3", "[::1]:2181"}
	if !slices.Equal(servers, want) || chroot != "/x/y" {
		t.Errorf(`ParseConnectString() = %v, %q; want %v, "/x/y"`, servers, chroot, want)
	}
}

func TestTheFirstRequestWaitsUntilEveryServerWasTried(t *testing.T) {
	for _, lastAnswers := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := net.Pipe()
			defer theirs.Close()
			dials := 0
			s := Open(Config{
				Servers: []string{"one", "two", "three"},
				Network: dialFunc(func(context.Context, string) (net.Conn, error) {
					time.Sleep(time.Second)
					if dials++; dials == 3 && lastAnswers {
						return ours, nil
					}
					return nil, syscall.ECONNREFUSED
				}),
			})
			defer s.Abandon()
			result := make(chan error, 1)
			go func() { result <- s.Delete(t.Context(), "/a", -1) }()
			want := ConnectionLoss
			if lastAnswers {
				p := &peer{t, theirs, bufio.NewReader(theirs)}
				p.accept(jute.ConnectResponse{SessionID: 7, Timeout: 30000})
				p.reply(jute.ReplyHeader{Xid: p.expect(jute.OpDelete, nil).Xid}, nil)
				want = jute.OK
			}
			if err := <-result; CodeOf(err) != want || dials != 3 {
				t.Errorf("the last server answers: %t; after %d attempts: %v", lastAnswers, dials, err)
			}
		})
	}
}

// Silence before or during Dial, as in a TLS handshake, must leave time for the name's other address.
func TestSession_SharesItsTimeoutAmongTheAddressesOfAName(t *testing.T) {
	for _, dialHangs := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			const timeout = 18 * time.Second
			began, reached := time.Now(), make(chan time.Duration, 1)
			dial := func(ctx context.Context, _ string) (net.Conn, error) {
				if transport.Rotate(ctx, []string{"hangs", "serves"})[0] == "serves" {
					reached <- time.Since(began)
				} else if !dialHangs {
					ours, _ := net.Pipe()
					return ours, nil
				}
				<-ctx.Done()
				return nil, ctx.Err()
			}
			s := Open(Config{Servers: []string{"all"}, SessionTimeout: timeout, Network: dialFunc(dial)})
			defer s.Abandon()
			if after := <-reached; after > timeout*2/3 {
				t.Errorf("the second address was dialed after %v", after)
			}
		})
	}
}

// The first request waits for each address that accepts connections, and not for a second refusal.
func TestTheFirstRequestWaitsUntilEveryAddressWasTried(t *testing.T) {
	for accepts, want := range map[bool][]string{true: {"a", "b"}, false: {"a"}} {
		synctest.Test(t, func(t *testing.T) {
			addrs, tried := []string{"a", "b"}, []string{}
			dial := func(ctx context.Context, _ string) (net.Conn, error) {
				time.Sleep(time.Millisecond)
				first := transport.Rotate(ctx, addrs)[0]
				slices.Reverse(addrs) // The name server turns its records.
				if tried = append(tried, first); !accepts {
					return nil, net.ErrClosed
				}
				transport.RecordAccepted(ctx, first)
				ours, _ := net.Pipe()
				return ours, nil
			}
			s := Open(Config{Servers: []string{"all"}, Network: dialFunc(dial)})
			_, _, err := s.Get(t.Context(), "/", false)
			s.Abandon()
			if err == nil || !slices.Equal(tried, want) {
				t.Errorf("%v after %v, want a failure after %v", err, tried, want)
			}
		})
	}
}

// With enforce.auth.schemes=digest, a server lets nobody close a session without credentials.
func TestCloseAbandoned_SendsTheCredentials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, peers, _ := cluster(t, Config{})
		s.AddAuth("digest", []byte("user:password"))
		first := <-peers
		first.accept(accepted)
		first.expect(jute.OpAuth, nil)
		done := make(chan struct{})
		go func() {
			defer close(done)
			s.CloseAbandoned(t.Context())
		}()
		second := <-peers
		if got := second.accept(accepted).SessionID; got != accepted.SessionID {
			t.Errorf("CloseAbandoned resumes the session %v, want %v", got, accepted.SessionID)
		}
		second.expect(jute.OpAuth, nil)
		second.reply(jute.ReplyHeader{Xid: second.expect(jute.OpCloseSession, nil).Xid}, nil)
		<-done
	})
}
