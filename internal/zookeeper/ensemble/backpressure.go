package ensemble

import (
	"slices"
	"time"
)

// A client that takes its replies more slowly than it asks for them makes its connection stop handling
// requests, pings among them. Its session must not expire for that, so two other signs of life count
// meanwhile: that bytes arrive, and that it takes replies.
const (
	maxUnsent    = 1 << 20   // may wait for a client before its next request is looked at
	maxReadAhead = 256 << 10 // of requests that are buffered meanwhile
	writePiece   = 64 << 10  // of replies that make a sign of life

	readAheadsPerTimeout = 8
	readAheadWait        = 10 * time.Millisecond
)

// awaitReplyRoom waits until the client has taken most of what it asked for: a few bytes can ask for many.
func (c *conn) awaitReplyRoom() bool {
	if c.hasReplyRoom() {
		return true
	}
	if c.send(); !c.admitted { // Its read deadline limits the time to authenticate.
		return c.park(c.hasReplyRoom)
	}
	look := time.NewTicker(max(readAheadWait, time.Duration(c.timeout)*time.Millisecond/readAheadsPerTimeout))
	defer look.Stop()
	return c.parkAndPoll(c.hasReplyRoom, look.C, c.readAhead)
}

func (c *conn) hasReplyRoom() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.out)+len(c.direct)+len(c.staged)+c.expected <= maxUnsent
}

// readAhead buffers the input that has arrived, without handling it. A lasting error is left for fill to
// find.
func (c *conn) readAhead() {
	_ = c.nc.SetReadDeadline(time.Now().Add(readAheadWait))
	for c.w-c.r < maxReadAhead {
		if c.r < c.w && c.w == len(c.in) {
			in := make([]byte, c.w-c.r+largeBuf)
			n := copy(in, c.in[c.r:c.w])
			c.releaseBuffer()
			c.in, c.w = in, n
		}
		n, err := c.sock.read(c)
		if err != nil {
			break
		}
		c.w += n
		c.s.metrics.BytesReceived.Add(int64(n))
		c.markHeard()
	}
	_ = c.nc.SetReadDeadline(time.Time{})
}

// writeInPieces writes all of b, and counts its progress as a sign of life while the connection is not read.
func (c *conn) writeInPieces(b []byte) error {
	for piece := range slices.Chunk(b, writePiece) {
		if err := c.sock.write(piece); err != nil {
			return err
		}
		if c.parked.Load() {
			c.markHeard()
		}
	}
	return nil
}
