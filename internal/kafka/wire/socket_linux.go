package wire

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/kalda/kalda/internal/platform"
	"github.com/kalda/kalda/internal/transport"
)

// msgMore is MSG_MORE. It keeps the kernel from sending a short packet when a range of a file follows.
const msgMore = 0x8000

func sendBytes(fd int, b []byte, more bool) (int, error) {
	if more {
		return syscall.SendmsgN(fd, b, nil, nil, msgMore)
	}
	return transport.WriteNonBlocking(fd, b)
}

// maxSendfile is the most bytes that Linux transfers in one call of sendfile.
const maxSendfile = 0x7ffff000

// sendFile sends a range from the page cache to the socket, and returns how many bytes it sent. If it returns
// errCannotSendfile, the caller must copy the rest. keepPolling means that the range is often not cached.
func (s *stream) sendFile(f FileRange, keepPolling bool) (sent int, err error) {
	if _, _, ok := f.Descriptor(); !ok || s.raw == nil || s.tls != nil || f.Len() == 0 {
		return 0, errCannotSendfile
	}
	s.rawIO.file, s.rawIO.fileOffset, s.rawIO.keepPolling, s.rawIO.err = f, 0, keepPolling, nil
	err = s.raw.Write(s.rawIO.onWrite)
	s.rawIO.file = nil
	if err == nil {
		err = s.rawIO.err
	}
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOSYS) { // The file system lacks sendfile.
		err = errCannotSendfile
	}
	return s.rawIO.fileOffset, err
}

// sendfileUntilBlocked continues to send s.rawIO.file. It returns false if the socket is full, and true when
// the range has been sent or an error has occurred.
func (s *stream) sendfileUntilBlocked(fd int) bool {
	if s.rawIO.keepPolling {
		platform.KeepPolling()
	}
	f := s.rawIO.file
	src, base, _ := f.Descriptor()
	for s.rawIO.fileOffset < f.Len() {
		pos := base + int64(s.rawIO.fileOffset)
		n, err := syscall.Sendfile(fd, int(src), &pos, min(f.Len()-s.rawIO.fileOffset, maxSendfile))
		switch {
		case n > 0:
			s.rawIO.fileOffset += n
		case errors.Is(err, syscall.EAGAIN):
			s.recordActivity()
			return false
		case err == nil:
			s.rawIO.err = fmt.Errorf("reading the log for a reply: %w", io.ErrUnexpectedEOF)
			return true
		case !errors.Is(err, syscall.EINTR):
			s.rawIO.err = err
			return true
		}
	}
	return true
}

// limitUnsentBytes keeps clients that read slowly from filling send buffers of megabytes each. A thousand
// such buffers reach the kernel's memory limit for all of TCP, and then every connection of the machine loses
// packets.
func limitUnsentBytes(tcp *net.TCPConn, limit int) {
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // Without the option, the connection still works.
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, limit)
		})
	}
}

// raiseSendBuffer sets a send buffer of up to wanted bytes, unless the kernel's own sizing can reach as much.
func raiseSendBuffer(tcp *net.TCPConn, wanted int) {
	automatic := lastNumberIn("/proc/sys/net/ipv4/tcp_wmem")
	size := min(wanted, 2*lastNumberIn("/proc/sys/net/core/wmem_max")) // Linux doubles what it is given.
	if automatic > 0 && size > automatic {
		_ = tcp.SetWriteBuffer(size / 2)
	}
}

// lastNumberIn returns the last number in a kernel setting, or 0 if it cannot be read.
func lastNumberIn(path string) (n int) {
	text, _ := os.ReadFile(path)
	for field := range strings.FieldsSeq(string(text)) {
		n, _ = strconv.Atoi(field)
	}
	return n
}
