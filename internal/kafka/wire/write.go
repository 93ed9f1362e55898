package wire

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/kalda/kalda/internal/obs/requests"
	"github.com/kalda/kalda/internal/platform"
)

// Without sendfile, a reply is copied through memory in pieces, and a slow reader keeps one piece allocated.
// Large pieces are faster, and are used when the memory budget allows. Each size is a little below one of the
// sizes of pooled buffers (see buffer.go), so that a piece still fits into such a buffer after TLS has added
// its overhead.
const (
	largePieceBytes = 240 << 10
	smallPieceBytes = 15 << 10
)

// flushReplies sends the replier's replies and releases their memory. It first waits for all deferred
// replies, which belong to earlier requests.
func (c *Conn) flushReplies() error {
	defer c.replier.release()
	if c.replier.isEmpty() {
		return nil
	}
	c.waitForDeferredReplies(0)
	out := &c.replier.out
	out.timer.End(requests.ResponseQueue)
	defer out.timer.End(requests.ResponseSend)
	isLong := c.replier.recordMemory()
	defer c.replier.releasePiece()
	// Short replies hold no memory that other connections wait for. For all others, the deadline checker is told
	// which share they use, and the time that it takes to send them is measured.
	if !isLong {
		return c.writeReplies(out)
	}
	c.stream.recordActivity()
	began := c.stream.lastActivityMs.Load()
	c.replier.beginLongSend()
	err := c.writeReplies(out)
	c.replier.endLongSend(c.srv.uptimeMs(time.Now()) - began)
	return err
}

// writeReplies sends o in one write or, if it contains ranges of files, by alternating between writes and
// sendfile.
func (c *Conn) writeReplies(o *ReplyWriter) error {
	if len(o.files) > 0 {
		c.outboundFiles.set(o.files)
		defer c.outboundFiles.set(nil)
	}
	written, total := 0, len(o.B)
	for i := range o.files {
		f := &o.files[i]
		if f.position > written {
			if err := c.write(o.B[written:f.position], f.file.Len() > 0); err != nil {
				return err
			}
			written = f.position
		}
		if err := c.sendFile(f.file); err != nil {
			return err
		}
		total += f.file.Len()
	}
	if written < len(o.B) {
		if err := c.write(o.B[written:], false); err != nil {
			return err
		}
	}
	c.countReplyBytes(total)
	return nil
}

// write writes all of b. more hints that another write follows at once.
func (c *Conn) write(b []byte, more bool) error {
	if c.stream.usesTLS() {
		return c.stream.writeTLS(b, more, c.replier.pieceSize(len(b)))
	}
	return c.stream.writePlain(b, more)
}

// sendFile sends a range of a file, with sendfile where that can be used.
func (c *Conn) sendFile(f FileRange) error {
	sent, err := c.stream.sendFile(f, c.SendsThrottledCopy)
	if errors.Is(err, errCannotSendfile) {
		return c.sendFileByCopy(f, sent)
	}
	return err
}

// sendFileByCopy sends a range of a file, starting at offset off within it, by reading it into memory. It is
// used where sendfile cannot be.
func (c *Conn) sendFileByCopy(f FileRange, off int) error {
	piece := c.replier.pieceSize(f.Len() - off)
	b := newBuffer(piece)
	defer b.free()
	for off < f.Len() {
		if c.SendsThrottledCopy {
			platform.KeepPolling()
		}
		p := b.b[:min(f.Len()-off, piece)]
		n, err := f.ReadAt(p, int64(off))
		if n < len(p) {
			if err == nil || errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return fmt.Errorf("reading the log for a reply: %w", err)
		}
		if err := c.write(p, false); err != nil {
			return err
		}
		off += n
	}
	return nil
}
