package wire

import (
	"errors"
	"fmt"
	"io"
	"math"
	"syscall"

	"golang.org/x/sys/unix"
)

// msgMore keeps the kernel from sending a short packet when a range of a file follows.
const msgMore = 0x8000

func sendBytes(fd int, b []byte, more bool) (int, error) {
	if more {
		return syscall.SendmsgN(fd, b, nil, nil, msgMore)
	}
	return writeNow(fd, b)
}

// maxSendfile is what one call is asked for: Linux moves at most this much.
const maxSendfile = 0x7ffff000

// sendFile sends a range from the page cache to the socket.
func (c *Conn) sendFile(f FileRange) error {
	if _, _, ok := f.Descriptor(); !ok || c.raw == nil || c.tls != nil || f.Len() == 0 {
		return c.copyFile(f, 0)
	}
	c.io.file, c.io.off, c.io.err = f, 0, nil
	err := c.raw.Write(c.io.onWrite)
	c.io.file = nil
	if err == nil {
		err = c.io.err
	}
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOSYS) { // a file system that can't
		return c.copyFile(f, c.io.off)
	}
	return err
}

func (c *Conn) sendReady(fd int) bool {
	f := c.io.file
	src, base, _ := f.Descriptor()
	for c.io.off < f.Len() {
		pos := base + int64(c.io.off)
		n, err := syscall.Sendfile(fd, int(src), &pos, min(f.Len()-c.io.off, maxSendfile))
		switch {
		case n > 0:
			c.io.off += n
		case errors.Is(err, syscall.EAGAIN):
			c.progress()
			return false
		case err == nil:
			c.io.err = fmt.Errorf("reading the log for a reply: %w", io.ErrUnexpectedEOF)
			return true
		case !errors.Is(err, syscall.EINTR):
			c.io.err = err
			return true
		}
	}
	return true
}

// unread is how many bytes have arrived that c hasn't read.
func (c *Conn) unread() int64 {
	n := int64(math.MaxInt64)
	if c.raw != nil {
		_ = c.raw.Control(func(fd uintptr) { // it fails once the connection is closed
			if have, err := unix.IoctlGetInt(int(fd), unix.TIOCINQ); err == nil {
				n = int64(have)
			}
		})
	}
	return n
}

// room is how much more c's client may send, by the last window that it was told: the kernel tells none when
// it drops what comes. 0 before Linux 6.2, which doesn't say.
func (c *Conn) room() int64 { return int64(c.info().Rcv_wnd) }

// sends says whether segments with data came since it was last asked, those that the kernel dropped for want
// of room among them.
func (c *Conn) sends() bool {
	was := c.segments
	c.segments = c.info().Data_segs_in
	return c.segments != was
}

// info is what the kernel tells of the connection; nothing once it is closed.
func (c *Conn) info() (info unix.TCPInfo) {
	if c.raw != nil {
		_ = c.raw.Control(func(fd uintptr) {
			if i, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
				info = *i
			}
		})
	}
	return info
}
