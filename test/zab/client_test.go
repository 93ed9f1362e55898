//go:build processes

package zab

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

var errExpired = errors.New("the session has expired")

// client is a session that shows what client libraries hide: zxids, and the order of events and replies.
type client struct {
	t         testing.TB
	addrs     []string
	ioTimeout time.Duration
	hello     jute.ConnectRequest

	conn           net.Conn // nil: the next call connects to any server
	in             *bufio.Reader
	frame, out     []byte
	sent, received int32 // xids

	zxid  jute.Zxid // the highest in any reply
	watch string    // a path with a data watch that has not fired
}

// connect opens a session.
func connect(t testing.TB, e ensemble, sessionTimeout time.Duration) *client {
	t.Helper()
	c := newClient(t, e, sessionTimeout)
	eventually(t, c.reconnect)
	return c
}

func newClient(t testing.TB, e ensemble, sessionTimeout time.Duration) *client {
	c := &client{t: t, addrs: e.addrs(), ioTimeout: 20 * time.Second}
	c.hello = jute.ConnectRequest{Timeout: int32(sessionTimeout.Milliseconds()), Password: make([]byte, 16)}
	return c
}

func (c *client) disconnect() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

// reconnect resumes the session on a random server, with its watch.
func (c *client) reconnect() (err error) {
	c.disconnect()
	if c.conn, err = net.Dial("tcp", c.addrs[rand.IntN(len(c.addrs))]); err != nil {
		return err
	}
	c.in, c.received, c.hello.LastZxidSeen = bufio.NewReaderSize(c.conn, 64<<10), c.sent, c.zxid
	c.out = jute.AppendBuffer(nil, c.hello.Append(nil))
	d, err := c.readFrame()
	if err != nil {
		return err
	}
	var r jute.ConnectResponse
	if r.Decode(d); r.Timeout <= 0 {
		c.disconnect()
		return errExpired
	}
	c.hello.SessionID, c.hello.Password = r.SessionID, bytes.Clone(r.Password)
	if c.watch != "" {
		_, err = c.call(jute.OpSetWatches, &jute.SetWatches{RelativeZxid: c.zxid, Data: []string{c.watch}}, nil)
	}
	return err
}

// send queues a request. It goes out when receive has to wait.
func (c *client) send(op jute.OpCode, body jute.Record) {
	c.sent++
	at := len(c.out)
	c.out = (&jute.RequestHeader{Xid: c.sent, Type: op}).Append(append(c.out, 0, 0, 0, 0))
	if body != nil {
		c.out = body.Append(c.out)
	}
	binary.BigEndian.PutUint32(c.out[at:], uint32(len(c.out)-at-4))
}

func (c *client) readFrame() (*jute.Decoder, error) {
	if c.in.Buffered() == 0 && len(c.out) > 0 {
		_ = c.conn.SetDeadline(time.Now().Add(c.ioTimeout))
		_, _ = c.conn.Write(c.out) // If this fails, so does the read.
		c.out = c.out[:0]
	}
	head, err := c.in.Peek(4)
	if err == nil {
		n := 4 + int(binary.BigEndian.Uint32(head))
		c.frame = slices.Grow(c.frame[:0], n)[:n]
		_, err = io.ReadFull(c.in, c.frame)
	}
	if err != nil {
		c.disconnect()
		return nil, err
	}
	return jute.NewDecoder(c.frame[4:], 0), nil
}

// receive reads the next reply. After an error, the outcome of the request is unknown.
func (c *client) receive(into jute.Record) (jute.Code, error) {
	for {
		d, err := c.readFrame()
		if err != nil {
			return 0, err
		}
		var h jute.ReplyHeader
		if h.Decode(d); h.Xid == jute.XidNotification {
			c.watch = ""
			continue
		}
		if c.received++; h.Xid != c.received || h.Zxid < c.zxid && c.zxid.Counter() > 0 {
			c.t.Errorf("session %v expects xid %d and has seen %v, but got %+v", c.hello.SessionID, c.received, c.zxid, h)
		}
		c.zxid = max(c.zxid, h.Zxid)
		if h.Err == jute.OK && into != nil {
			into.Decode(d)
		}
		return h.Err, d.Err()
	}
}

func (c *client) call(op jute.OpCode, body, into jute.Record) (jute.Code, error) {
	if c.conn == nil {
		if err := c.reconnect(); err != nil {
			return 0, err
		}
	}
	c.send(op, body)
	return c.receive(into)
}

// retry repeats a request until it is answered.
func (c *client) retry(op jute.OpCode, body, into jute.Record) (code jute.Code) {
	c.t.Helper()
	eventually(c.t, func() (err error) {
		if code, err = c.call(op, body, into); errors.Is(err, errExpired) {
			c.t.Fatalf("session %v has expired", c.hello.SessionID)
		}
		return err
	})
	return code
}

func newNode(path string, flags int32) *jute.CreateRequest {
	return &jute.CreateRequest{Path: path, ACL: jute.OpenACL(), Flags: flags}
}

func (c *client) create(path string, flags int32) {
	c.t.Helper()
	if code := c.retry(jute.OpCreate, newNode(path, flags), nil); code != jute.OK && code != jute.NodeExists {
		c.t.Fatalf("create %s: %v", path, code)
	}
}

// catchUp makes later reads see all earlier writes. It is a write, because sync does not involve a quorum.
func (c *client) catchUp() {
	c.t.Helper()
	c.create("/zookeeper", jute.FlagPersistent)
}

// stat returns the zero value for a missing node.
func (c *client) stat(path string) jute.Stat {
	c.t.Helper()
	var r jute.StatResponse
	c.retry(jute.OpExists, &jute.PathWatch{Path: path}, &r)
	return r.Stat
}

// closeSession reports whether the server confirmed it.
func (c *client) closeSession() bool {
	defer c.disconnect()
	code, err := c.call(jute.OpCloseSession, nil, nil)
	return err == nil && code == jute.OK
}
