package zookeeper

import (
	"bufio"
	"context"
	"net"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/testing/zkwire"
)

const (
	maxQueuedBatches = 1024
	maxFrame         = 1 << 20
)

// connection is one socket of a client. The client's goroutine reads it, and one of its own writes.
type connection struct {
	ctx      context.Context // ends when the client leaves it
	leave    context.CancelFunc
	server   *server
	socket   net.Conn
	reader   *bufio.Reader
	dialedAt time.Time
	out      chan []byte // closed by the client's goroutine once it has left
	pings    *time.Ticker

	// Guarded by run.mu.
	attachedAt   time.Time // when the handshake succeeded
	unanswered   []*request
	lastEvent    jute.Zxid
	stalledUntil time.Time
	staysOpen    bool
}

func (c *client) dial(ctx context.Context, to *server) (*connection, error) {
	dialing, cancel := context.WithTimeout(ctx, c.sessionTimeout()/3)
	defer cancel()
	socket, err := c.net.Host(c.name).Dial(dialing, to.address())
	if err != nil {
		return nil, err
	}
	conn := &connection{
		server: to, socket: socket, reader: bufio.NewReader(socket), dialedAt: time.Now(),
		out: make(chan []byte, maxQueuedBatches), pings: time.NewTicker(patience),
	}
	conn.ctx, conn.leave = context.WithCancel(ctx)
	context.AfterFunc(conn.ctx, func() { _ = socket.SetReadDeadline(time.Now()) })
	c.goroutines.Go(func() { c.writeFrames(conn) })
	return conn, nil
}

// writeFrames goes on after the client has left the connection, as a kernel does with what it has taken.
func (c *client) writeFrames(conn *connection) {
	defer conn.leave() // After a failed write, a slow reader must not spend its timeout on old replies.
	defer conn.socket.Close()
	defer conn.pings.Stop()
	defer context.AfterFunc(c.clientCtx, func() { conn.socket.Close() })()
	for {
		var frames []byte
		open := true
		select {
		case frames, open = <-conn.out:
		case <-conn.pings.C:
			frames = zkwire.AppendRequest(nil, jute.XidPing, jute.OpPing, nil)
		}
		var pause time.Duration
		c.locked(func() {
			pause = time.Until(conn.stalledUntil)
			if !open && conn.staysOpen {
				pause = patience
			}
		})
		if !clock.Sleep(c.clientCtx.Done(), pause) || !open {
			return
		}
		if _, err := conn.socket.Write(frames); err != nil {
			return
		}
	}
}

func (conn *connection) readFrame(timeout time.Duration) ([]byte, error) {
	_ = conn.socket.SetReadDeadline(time.Now().Add(timeout))
	if err := conn.ctx.Err(); err != nil {
		return nil, err
	}
	return zkwire.ReadFrame(conn.reader, nil, maxFrame)
}

// readReplies returns why the connection has ended.
func (c *client) readReplies(conn *connection) error {
	for {
		frame, err := conn.readFrame(c.sessionTimeout() * 2 / 3)
		var pause time.Duration
		c.locked(func() {
			if err == nil {
				err = conn.ctx.Err()
			}
			if err == nil {
				err = c.onFrame(frame)
			}
			if c.readRate > 0 {
				pause = time.Duration(len(frame)) * time.Second / time.Duration(c.readRate)
			}
		})
		if err != nil {
			return err
		}
		clock.Sleep(conn.ctx.Done(), pause)
	}
}
