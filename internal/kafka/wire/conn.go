package wire

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/platform"
)

// Conn is one client connection.
type Conn struct {
	ID                     int64
	Listener               string
	Protocol               int16 // the listener's security protocol
	Local, Remote          netip.AddrPort
	Principal              principal.Principal // anonymous until the client authenticates
	Software, SoftwareVers string              // set by ApiVersions v3+

	srv      *Server
	table    *Table
	priority priority
	nc       net.Conn
	raw      syscall.RawConn // nil: only nc's own Read and Write

	security     *Security    // nil on a PLAINTEXT listener
	tls          *tlsStream   // nil without TLS
	sasl         *saslSession // nil without SASL
	maxFrame     int32
	authDeadline atomic.Int64 // in ticks; 0 unless the client is authenticating

	// These belong to the connection's goroutine.
	in             *buffer // the read buffer; see read_buffer.go
	r, w           int     // in.b[r:w] is not handled yet
	need           int     // the size of the partial frame at r, with its size field; 0 if there is none
	readSize       int     // the size of the next read buffer
	shortReads     int     // consecutive reads that would have fitted a quarter of readSize
	sawFrame       bool    // a whole frame has arrived
	fastFrame      int     // the largest frame since the last slow one; see recordUpload
	readMemory     reservation
	nextReadMemory reservation // for the buffer that is about to replace in
	decodeMemory   reservation
	lastSendMs     int64 // how long the last long reply took to send
	req            *Request
	traffic        traffic // of the current request
	replyEstimate  int     // what to reserve before the current request is served or resumed
	clientID       string
	now            time.Time // of the last read
	timer          *time.Timer
	io             ioState

	// These belong to the goroutine that answers the current request, and otherwise to the connection's.
	out            Out
	replyBuffer    *buffer // in which out.B began; nil while out is empty
	replySizeHint  int     // the size of the next reply buffer
	replyMemory    reservation
	copyMemory     reservation // see Out.Grow
	pieceMemory    reservation // see pieceSize
	lastFetchReply int         // the memory that the last fetch's reply required
	failure        string      // why the connection is to be closed

	pipeline pipeline

	Grants   any // the authorizer's cache
	Refusals any // the batches that Produce has refused

	onClose  func()
	onHangUp func()

	offered    any      // see Offer
	readClosed bool     // the client has closed its side
	gone       bool     // the waiting request is abandoned
	awaited    *Request // the waiting request

	wake           chan struct{}
	turn           atomic.Int32 // see await.go
	listening      atomic.Bool  // the goroutine blocks in a read although a request waits
	waiting        atomic.Bool  // a request waits for its answer
	notReading     atomic.Bool  // while it waits, no read would show that the client has gone
	waitsForMemory atomic.Bool
	paused         atomic.Bool // the goroutine waits for a quota
	parked         atomic.Bool // the goroutine waits for wake
	draining       atomic.Bool // a read that times out was ended by stopReading
	woken          atomic.Bool // the waiting request is to be resumed
	dead           atomic.Bool
	muted          atomic.Int64 // nothing is handled until this many ns after the server's start; 0: not muted

	// The deadline checker reads these.
	last     atomic.Int64 // ticks at the last bytes in or out
	inbound  requestTransfer
	outbound transfer
	sending  filesInTransit

	separatedReplies int // since the read buffer was last empty; see MaySeparateReply
}

// Table returns the APIs that this connection's listener serves.
func (c *Conn) Table() *Table { return c.table }

// OnClose sets the function that is called once, on the connection's goroutine, when it closes. Only a
// handler that has a request of the connection may call it.
func (c *Conn) OnClose(fn func()) { c.onClose = fn }

// kill ends the connection from any goroutine. Its own goroutine notices that and cleans up.
func (c *Conn) kill() {
	if !c.dead.Swap(true) {
		c.stopReading()
		c.stopWriting()
	}
	c.signal()
}

// alarm wakes the connection after d.
func (c *Conn) alarm(d time.Duration) {
	if c.timer == nil {
		c.timer = time.AfterFunc(d, c.Resume)
		return
	}
	c.timer.Reset(d)
}

// serve is the connection's goroutine.
func (c *Conn) serve() {
	defer c.srv.forget(c)
	defer c.cleanup()
	if c.tls != nil && !c.startTLS() {
		return
	}
	for {
		if err := c.fill(); err != nil {
			if errors.Is(err, io.EOF) { // a client that has closed its half may still read
				c.awaitDeferred(0)
			}
			c.logEnd(err)
			return
		}
		ok := c.process()
		if err := c.flush(); err != nil {
			c.logEnd(err)
			return
		}
		if !ok {
			c.logFailure()
			c.awaitDeferred(0)
			return
		}
	}
}

func (c *Conn) logEnd(err error) {
	switch {
	case c.failure != "":
		c.logFailure()
	case c.draining.Load(), errors.Is(err, io.EOF), errors.Is(err, net.ErrClosed),
		errors.Is(err, platform.ErrConnReset), errors.Is(err, platform.ErrBrokenPipe):
		c.srv.cfg.Log.Debug("connection ended", "remote", c.Remote, "listener", c.Listener)
	default:
		c.srv.refusals.Info("connection failed", "remote", c.Remote, "listener", c.Listener, "error", err)
	}
}

func (c *Conn) logFailure() {
	if c.failure != "" {
		c.srv.refusals.Warn("closing connection", "remote", c.Remote, "listener", c.Listener, "client", c.clientID,
			"reason", c.failure)
	}
}

// cleanup releases all memory and closes the socket.
func (c *Conn) cleanup() {
	c.dead.Store(true)
	c.closePipeline()
	if c.timer != nil {
		c.timer.Stop()
	}
	c.releaseReplyBuffer()
	c.releaseReadBuffer()
	c.srv.budget.release(&c.decodeMemory)
	if c.tls != nil {
		c.closeTLS()
	}
	_ = c.nc.Close()
	c.reportHangUp()
	if c.onClose != nil {
		c.onClose()
	}
}

// OnHangUp is like OnClose, but also calls fn when the client closes its side while a request waits. The
// connection then stays open until that request is answered.
func (c *Conn) OnHangUp(fn func()) { c.onHangUp = fn }

func (c *Conn) reportHangUp() {
	if fn := c.onHangUp; fn != nil {
		c.onHangUp = nil
		fn()
	}
}

// fill waits for bytes and reads what is there, in one call.
func (c *Conn) fill() error {
	if c.dead.Load() {
		return io.EOF
	}
	if c.r < c.w {
		if !c.makeRoom() {
			return io.EOF
		}
		c.inbound.start(c.readMemory.share)
		defer c.inbound.stop()
	}
	n, err := c.read()
	if err != nil {
		if c.wasInterrupted(err) {
			err = nil
		}
		return err
	}
	c.w += n
	c.now = time.Now()
	c.last.Store(c.srv.ticks(c.now))
	c.srv.cfg.Metrics.RequestBytes.Add(int64(n))
	return nil
}
