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

// Conn is one client connection. Its goroutine (see serve) is always in one of these states:
//
//   - Handshaking. On a TLS listener it first completes the TLS handshake. SASL follows as ordinary requests,
//     which saslAllowsRequest restricts until the client has authenticated.
//   - Reading. It blocks until the client sends more bytes.
//   - Serving. It runs the handler of a complete request.
//   - Waiting for an answer. A handler has returned without answering, and awaitingReply is set. The
//     goroutine serves no other request, but it reads if it can, to notice when the client leaves.
//   - Waiting for deferred replies. The next request or write must follow replies that are still in the
//     pipeline. This sets awaitingReply too.
//   - Waiting for memory. Its reservation is in the queue of a share, and waitsForMemory is set.
//   - Writing. It sends the replies that have collected in out.
//   - Throttled. The client has exceeded a quota, and throttled is set until the delay is over.
//   - Closing. Any goroutine can set closing, through kill. That ends every read, write and wait above, after
//     which the goroutine releases its memory and closes the socket.
//
// Outside a read or a write, the goroutine waits on the wakeup channel. It sets blockedOnWakeup first and
// then checks its condition, whereas other goroutines change the condition first and then call signalWakeup.
// With that order no wakeup is lost. A wakeup can be spurious, so every wait is a loop.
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
	raw      syscall.RawConn // nil if the socket has no file descriptor

	security     *Security    // nil on a PLAINTEXT listener
	tls          *tlsStream   // nil without TLS
	sasl         *saslSession // nil without SASL
	maxFrame     int32        // the current size limit, which is lower until SASL has succeeded
	authDeadline atomic.Int64 // in uptimeMs; 0 unless the client is authenticating

	// Only the connection's goroutine uses these.
	in             *buffer     // see read_buffer.go
	r, w           int         // readBuffer.b[readPos:writePos] has been read but not handled
	need           int         // of the incomplete frame at readPos, including its size field; else 0
	readSize       int         // the size of the next read buffer
	shortReads     int         // consecutive reads that would have fitted a quarter of nextReadSize
	sawFrame       bool        // at least one complete frame has arrived
	fastFrame      int         // the largest frame since the last slow one; see recordUploadSpeed
	readMemory     reservation // for readBuffer
	nextReadMemory reservation // for the buffer that is about to replace readBuffer
	decodeMemory   reservation // for the decoded body of the current request
	lastSendMs     int64       // how long the last long reply took to send
	req            *Request    // what the next frame is parsed into
	traffic        traffic     // of the current request
	replyEstimate  int         // bytes to reserve before the current request is served or resumed
	clientID       string      // of the last request, kept to avoid an allocation for each
	now            time.Time
	timer          *time.Timer // resumes a parked request at its deadline
	io             ioState

	// These belong to the goroutine that is answering the current request, and at all other times to the
	// connection's goroutine.
	out            Out         // the replies that have not been written yet
	replyBuffer    *buffer     // the pooled buffer in which out.B began; nil while out is empty
	replySizeHint  int         // the size of the next reply buffer
	replyMemory    reservation // for out
	copyMemory     reservation // for records copied into out; see ReplyWriter.Grow
	pieceMemory    reservation // see pieceSize
	lastFetchReply int         // the memory that the last fetch's reply required
	failure        string      // if not empty, the connection closes and logs this reason

	pipeline pipeline

	// Other packages keep their state for this connection here. This package does not read it.
	Grants   any // the authorizer's cache of permissions
	Refusals any // the batches that the Produce handler has refused

	onClose  func()
	onHangUp func()

	// These describe the request that waits for its answer; see await.go.
	offered    any  // see ResumeWith
	readClosed bool // the client has closed its sending side
	gone       bool // the connection is closing, so no answer will be sent
	awaited    *Request

	// Other goroutines use these to find out what the connection's goroutine is doing, and to wake it.
	wake           chan struct{}
	turn           atomic.Int32 // which goroutine may run the waiting request's resume function
	listening      atomic.Bool  // the goroutine is in a read, although a request is waiting
	waiting        atomic.Bool  // it waits for an answer or for deferred replies
	notReading     atomic.Bool  // it waits without reading, so it would miss a close by the client
	waitsForMemory atomic.Bool
	paused         atomic.Bool // it waits out a quota's delay
	parked         atomic.Bool // it is, or is about to be, blocked on wakeup
	draining       atomic.Bool // stopReading was called, so a read timeout is final
	woken          atomic.Bool // the waiting request's resume function should run
	dead           atomic.Bool
	muted          atomic.Int64 // end of the throttle delay in ns since Server.started; 0: none

	// The deadline checker reads these; see deadline.go.
	last     atomic.Int64 // uptimeMs when bytes were last read or written
	inbound  requestTransfer
	outbound transfer
	sending  filesInTransit

	separatedReplies int // counts pauses among the requests of one read; see MaySeparateReply
}

// Table returns the APIs that this connection's listener serves.
func (c *Conn) Table() *Table { return c.table }

// OnClose sets a function that is called once, on the connection's goroutine, when the connection closes.
// Only the handler of one of the connection's requests may call OnClose.
func (c *Conn) OnClose(fn func()) { c.onClose = fn }

// kill makes the connection close, and may be called from any goroutine. The connection's own goroutine
// notices and cleans up.
func (c *Conn) kill() {
	if !c.dead.Swap(true) {
		c.stopReading()
		c.stopWriting()
	}
	c.signal()
}

// alarm calls Resume after d. It replaces any earlier call that is still scheduled.
func (c *Conn) alarm(d time.Duration) {
	if c.timer == nil {
		c.timer = time.AfterFunc(d, c.Resume)
		return
	}
	c.timer.Reset(d)
}

// serve is the connection's goroutine. It reads, serves the complete requests and writes their replies, until
// the connection ends.
func (c *Conn) serve() {
	defer c.srv.forget(c)
	defer c.cleanup()
	if c.tls != nil && !c.startTLS() {
		return
	}
	for {
		if err := c.fill(); err != nil {
			if errors.Is(err, io.EOF) { // A client that has closed only its sending side still expects replies.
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

// logDisconnect logs why the connection ended. An ordinary close or reset is logged at debug level only.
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

// OnHangUp is like OnClose, but calls fn earlier if the client closes its sending side while a request is
// waiting. The connection then stays open until that request is answered.
func (c *Conn) OnHangUp(fn func()) { c.onHangUp = fn }

func (c *Conn) reportHangUp() {
	if fn := c.onHangUp; fn != nil {
		c.onHangUp = nil
		fn()
	}
}

// fill waits for bytes, and reads those that have arrived into the read buffer with one call. If another
// goroutine interrupts the wait, it returns nil without having read anything.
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
