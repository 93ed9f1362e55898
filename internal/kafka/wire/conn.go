package wire

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/platform"
)

// Conn is one client connection. Its parts hold most of its state, and its methods take requests through
// those parts. Its goroutine (see serve) is always in one of these states:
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
//   - Writing. It sends the replies that have collected in the replier.
//   - Throttled. The client has exceeded a quota, and the goroutine waits until the delay is over.
//   - Closing. Any goroutine can set closing, through kill. That ends every read, write and wait above, after
//     which the goroutine releases its memory and closes the socket.
type Conn struct {
	ID                        int64
	Listener                  string
	Local, Remote             netip.AddrPort
	Principal                 principal.Principal // anonymous until the client authenticates
	Software, SoftwareVersion string              // set by ApiVersions v3+

	// These never change.
	srv      *Server
	table    *Table   // the APIs that the connection serves
	priority priority // its rank when max.connections is reached

	// Each part changes its own fields, and its comment says which goroutines may use it.
	stream        stream         // the socket and TLS
	login         login          // the progress of authentication
	reader        reader         // the bytes that have been read but not served
	waiter        waiter         // the request whose handler has returned without answering
	replier       replier        // the replies that have not been written
	pipeline      pipeline       // the deferred replies
	outboundFiles filesInTransit // the ranges of files that are being sent
	throttle      throttle       // the delay that a quota has imposed
	accounting    accounting     // the client's traffic
	wakeup        wakeup         // how other goroutines wake the connection's goroutine

	// These belong to the connection's goroutine.
	req             *Request      // what the next frame is parsed into
	clientID        string        // of the last request, kept to avoid an allocation for each
	lastRequestTime time.Time     // when the last request arrived
	decodeMemory    reservation   // for the decoded body of the current request
	observed        *observedAPIs // the old requests that were reported lately; nil until the first one
	onClose         func()        // called when the connection closes; nil unless a handler has set it
	onHangUp        func()        // called when the client stops sending, and nil afterwards

	// If closeReason is not empty, the connection closes and logs it. It belongs to the goroutine that is
	// answering the current request, and at all other times to the connection's goroutine.
	closeReason string

	// These show other goroutines, such as the deadline checker, which of the states above it is in.
	awaitingReply  atomic.Bool // it waits for an answer or for deferred replies
	waitsForMemory atomic.Bool // it waits in the queue of a share
	closing        atomic.Bool // it has ended or must end; this is never cleared

	// Other packages keep their state for this connection here.
	AuthorizerCache any // the authorizer's cache of permissions
	// AuditorState belongs to the Auditor.
	AuditorState   any
	RefusedBatches any // the batches that the Produce handler has refused
	// RemoteMissAt is when the last Fetch last found a read of remote storage pending, or else zero.
	RemoteMissAt time.Time
	// SendsThrottledCopy is set while a reply has records for a throttled replica, which are often not cached.
	SendsThrottledCopy bool
	// FetchWithheldSince is when a quota began to empty the replies to Fetch; zero if it let the last one pass.
	FetchWithheldSince time.Time
	// FetchWidth and ProduceWidth select the pooled requests that those handlers use.
	FetchWidth, ProduceWidth RequestWidth
}

// Table returns the APIs that this connection's listener serves.
func (c *Conn) Table() *Table { return c.table }

// OnClose sets a function that is called once, on the connection's goroutine, when the connection closes.
// Only the handler of one of the connection's requests may call OnClose.
func (c *Conn) OnClose(fn func()) { c.onClose = fn }

// kill makes the connection close, and may be called from any goroutine. The connection's own goroutine
// notices and cleans up.
func (c *Conn) kill() {
	if !c.closing.Swap(true) {
		c.stream.stopReading()
		c.stream.stopWriting()
	}
	c.wakeup.signal()
}

// resumeAfter calls Resume after d. It replaces any earlier call that is still scheduled.
func (c *Conn) resumeAfter(d time.Duration) {
	if c.waiter.resetTimer(d) {
		return
	}
	c.waiter.startTimer(d, func() {
		platform.GrowStack()
		c.Resume()
	})
}

// serve is the connection's goroutine. It reads, serves the complete requests and writes their replies, until
// the connection ends.
func (c *Conn) serve() {
	defer c.srv.unregister(c)
	defer c.cleanup()
	if c.stream.usesTLS() && !c.startTLS() {
		return
	}
	for {
		if err := c.readMore(); err != nil {
			if errors.Is(err, io.EOF) { // A client that has closed only its sending side still expects replies.
				c.waitForDeferredReplies(0)
			}
			c.logDisconnect(err)
			return
		}
		ok := c.serveBufferedFrames()
		c.accounting.flush()
		if err := c.flushReplies(); err != nil {
			c.logDisconnect(err)
			return
		}
		if !ok {
			c.logCloseReason()
			c.waitForDeferredReplies(0)
			return
		}
	}
}

// logDisconnect logs why the connection ended. An ordinary close or reset is logged at debug level only.
func (c *Conn) logDisconnect(err error) {
	switch {
	case c.closeReason != "":
		c.logCloseReason()
	case c.stream.readStopped.Load(), errors.Is(err, io.EOF), errors.Is(err, net.ErrClosed),
		errors.Is(err, platform.ErrConnReset), errors.Is(err, platform.ErrBrokenPipe):
		c.srv.cfg.Log.Debug("connection ended", "remote", c.Remote, "listener", c.Listener)
	default:
		c.srv.limitedLog.Info("connection failed", "remote", c.Remote, "listener", c.Listener, "error", err)
	}
}

func (c *Conn) logCloseReason() {
	if c.closeReason != "" {
		c.srv.limitedLog.Warn("closing connection", "remote", c.Remote, "listener", c.Listener,
			"client", obs.Clip(c.clientID), "reason", c.closeReason)
	}
}

// cleanup releases all memory and closes the socket.
func (c *Conn) cleanup() {
	c.closing.Store(true)
	c.closePipeline()
	c.accounting.meter.Close()
	c.waiter.stopTimer()
	c.replier.release()
	c.reader.release()
	c.srv.budget.release(&c.decodeMemory)
	c.stream.close()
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

// readMore waits for bytes, and reads those that have arrived into the read buffer with one call. If another
// goroutine interrupts the wait, it returns nil without having read anything.
func (c *Conn) readMore() error {
	if c.closing.Load() {
		return io.EOF
	}
	if !c.reader.isEmpty() {
		if !c.reader.tryMakeRoom() {
			if !c.reserveWholeFrame() {
				return io.EOF
			}
			c.reader.replaceBuffer()
		}
		c.reader.beginClientWait()
		defer c.reader.endClientWait()
	}
	n, err := c.stream.read(&c.reader)
	if err != nil {
		if c.stream.wasInterrupted(err) {
			err = nil
		}
		return err
	}
	c.reader.recordRead(n)
	c.stream.recordActivityAt(c.reader.lastReadTime)
	return nil
}
