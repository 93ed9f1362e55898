package recipes_test

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"iter"
	"log"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"go.uber.org/goleak"

	"github.com/kalda/kalda/embed"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/recipes"
)

var (
	external = flag.String("servers", "", "a scratch ensemble to use instead of an embedded one")
	servers  []string
	admin    *zk.Conn // looks at the tree from outside
	paths    atomic.Int64
)

func TestMain(m *testing.M) {
	flag.Parse()
	code := runWithEnsemble(m)
	for i := 0; i < 30 && goleak.Find() != nil; i++ { // Each call waits a moment.
	}
	if err := goleak.Find(); err != nil {
		log.Fatal(err)
	}
	os.Exit(code)
}

func runWithEnsemble(m *testing.M) int {
	if servers = strings.Split(*external, ","); *external == "" {
		zoo, err := embed.StartZooKeeper(context.Background(), embed.Nodes(3))
		check(err)
		defer zoo.Close()
		servers = zoo.Addrs()
	}
	var err error
	admin, _, err = zk.Connect(servers, time.Minute, zk.WithLogInfo(false))
	check(err)
	defer admin.Close()
	return m.Run()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// fixture is a parallel test with a deadline and a path of its own.
type fixture struct {
	*testing.T
	ctx  context.Context
	path string
}

func newFixture(t *testing.T) fixture {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return fixture{t, ctx, fmt.Sprintf("/tests/%d/path", paths.Add(1))}
}

func (f fixture) must(err error) {
	f.Helper()
	f.wantError(err, nil)
}

func (f fixture) wantError(err, want error) {
	f.Helper()
	if !errors.Is(err, want) {
		f.Fatalf("got error %v, want %v", err, want)
	}
}

func (f fixture) held(lease *recipes.Lease, err error) *recipes.Lease {
	f.Helper()
	f.must(err)
	return lease
}

func (f fixture) eventually(what string, holds func() bool) {
	f.Helper()
	for ; !holds(); time.Sleep(2 * time.Millisecond) {
		if f.ctx.Err() != nil {
			f.Fatal("timed out waiting for", what)
		}
	}
}

func (f fixture) children(below string) []string {
	_, err := admin.Sync("/")
	f.must(err)
	names, _, _ := admin.Children(f.path + below)
	return names
}

func (f fixture) awaitChildren(n int) {
	f.Helper()
	f.eventually(fmt.Sprint(n, " children"), func() bool { return len(f.children("")) == n })
}

// enqueue starts a contender and waits until it stands in line.
func (f fixture) enqueue(lock func(context.Context, string) (*recipes.Lease, error)) <-chan *recipes.Lease {
	granted, before := make(chan *recipes.Lease, 1), len(f.children(""))
	go func() {
		if lease, err := lock(f.ctx, f.path); err == nil {
			granted <- lease
		}
	}()
	f.awaitChildren(before + 1)
	return granted
}

func receive[T any](f fixture, from <-chan T) (value T) {
	f.Helper()
	select {
	case value = <-from:
	case <-f.ctx.Done():
		f.Fatal("timed out")
	}
	return value
}

// pull returns a function that gives the next value of a watch.
func pull[T any](f fixture, watch iter.Seq2[T, error]) func() T {
	next, stop := iter.Pull2(watch)
	f.Cleanup(stop)
	return func() T {
		value, err, _ := next()
		f.must(err)
		return value
	}
}

// client is a recipes.Client on a network that the test controls.
type client struct {
	*recipes.Client
	baseDial      func(ctx context.Context, network, address string) (net.Conn, error)
	partitioned   atomic.Bool
	loseReplyTo   atomic.Int32 // the connection breaks instead of delivering the next success of this operation
	staysDown     atomic.Bool  // and the client is then partitioned
	cutOffBefore  atomic.Int32 // the client is partitioned instead of sending the next such operation
	notifications atomic.Int32
	connectReply  atomic.Pointer[[]byte]
}

func (f fixture) connect() *client {
	return f.connectWith(recipes.Config{SessionTimeout: 10 * time.Minute})
}

func (f fixture) connectWith(cfg recipes.Config) *client {
	c := &client{baseDial: cfg.Dial}
	if c.baseDial == nil {
		c.baseDial = new(net.Dialer).DialContext
	}
	if cfg.Dial = c.dial; cfg.Servers == nil {
		cfg.Servers = servers
	}
	var err error
	c.Client, err = recipes.Connect(f.ctx, cfg)
	f.must(err)
	f.Cleanup(c.Close)
	return c
}

func (c *client) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if c.partitioned.Load() {
		return nil, errors.New("no route to host")
	}
	conn, err := c.baseDial(ctx, network, address)
	return &faultyConn{Conn: conn, client: c}, err
}

// expire ends the client's session at the server, by resuming it on another connection and closing it there.
func (f fixture) expire(c *client) {
	reply := *c.connectReply.Load() // length, version, timeout, session id, password
	resume := append(make([]byte, 16), reply[8:40]...)
	resume[3] = byte(len(resume) - 4)
	f.eventually("the session to end", func() bool {
		conn, err := net.Dial("tcp", servers[0])
		f.must(err)
		defer conn.Close()
		// Apache's server may never answer for a session that it is closing.
		f.must(conn.SetDeadline(time.Now().Add(2 * time.Second)))
		conn.Write(resume)
		answer, err := readFrame(conn)
		conn.Write([]byte{0, 0, 0, 8, 0, 0, 0, 1, 0xff, 0xff, 0xff, 0xf5}) // closeSession
		readFrame(conn)
		return err == nil && binary.BigEndian.Uint32(answer[8:]) == 0
	})
}

func readFrame(r io.Reader) ([]byte, error) {
	frame := make([]byte, 4)
	if _, err := io.ReadFull(r, frame); err != nil {
		return nil, err
	}
	frame = slices.Concat(frame, make([]byte, binary.BigEndian.Uint32(frame)))
	_, err := io.ReadFull(r, frame[4:])
	return frame, err
}

type faultyConn struct {
	net.Conn
	client    *client
	doomedXid atomic.Int32
	connected bool
	unread    []byte
}

func int32At(frame []byte, at int) int32 { return int32(binary.BigEndian.Uint32(frame[at:])) }

// Write passes the frames on one at a time.
func (c *faultyConn) Write(frames []byte) (int, error) {
	for rest := frames; len(rest) > 0; {
		size := 4 + int32At(rest, 0)
		if _, err := c.writeFrame(rest[:size]); err != nil {
			return 0, err
		}
		rest = rest[size:]
	}
	return len(frames), nil
}

func (c *faultyConn) writeFrame(frame []byte) (int, error) {
	if c.client.partitioned.Load() {
		return len(frame), nil
	}
	op := int32At(frame, 8)
	if op != 0 && c.client.cutOffBefore.CompareAndSwap(op, 0) {
		c.client.partitioned.Store(true)
		return 0, io.ErrClosedPipe
	}
	if op != 0 && op == c.client.loseReplyTo.Load() {
		c.doomedXid.Store(int32At(frame, 4))
	}
	return c.Conn.Write(frame)
}

func (c *faultyConn) Read(p []byte) (int, error) {
	for len(c.unread) == 0 {
		frame, err := readFrame(c.Conn)
		switch {
		case err != nil:
			return 0, err
		case c.client.partitioned.Load():
			continue
		case !c.connected:
			c.connected = true
			c.client.connectReply.Store(&frame)
		case int32At(frame, 4) == -1:
			c.client.notifications.Add(1)
		case c.doomedXid.Load() == 0: // SASL uses that number.
		case int32At(frame, 4) == c.doomedXid.Load() && int32At(frame, 16) == 0:
			c.client.partitioned.Store(c.client.staysDown.Load())
			c.client.loseReplyTo.Store(0)
			return 0, io.ErrUnexpectedEOF
		}
		c.unread = frame
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// withLostReply runs act while one reply to the operation is lost.
func (f fixture) withLostReply(c *client, op jute.OpCode, act func() error) {
	f.Helper()
	c.loseReplyTo.Store(int32(op))
	f.must(act())
	f.eventually("the reply to be lost", func() bool { return c.loseReplyTo.Load() == 0 })
}
