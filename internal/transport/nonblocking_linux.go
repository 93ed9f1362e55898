//go:build linux && !race

package transport

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// These calls bypass the Go scheduler, which on an idle node would wake its monitor thread for each.

// ReadNonBlocking reads from a non-blocking socket. recv(2) skips the file layer that read(2) passes through.
func ReadNonBlocking(fd int, b []byte) (int, error) { return rawSyscall(unix.SYS_RECVFROM, fd, b) }

// WriteNonBlocking is write(2) on a non-blocking socket.
func WriteNonBlocking(fd int, b []byte) (int, error) { return rawSyscall(syscall.SYS_WRITE, fd, b) }

// WritevNonBlocking writes three buffers to a non-blocking socket with one call.
func WritevNonBlocking(fd int, b *[3][]byte) (int, error) {
	if len(b[1]) == 0 && len(b[0]) == 0 {
		return WriteNonBlocking(fd, b[2])
	}
	var v [3]syscall.Iovec
	for i := range b {
		v[i].Base = unsafe.SliceData(b[i])
		v[i].SetLen(len(b[i]))
	}
	p := unsafe.Pointer(&v)
	n, _, errno := syscall.RawSyscall(syscall.SYS_WRITEV, uintptr(fd), uintptr(p), uintptr(len(v)))
	if errno != 0 {
		return -1, errno
	}
	return int(n), nil
}

func rawSyscall(call uintptr, fd int, b []byte) (int, error) {
	p := unsafe.Pointer(unsafe.SliceData(b))
	n, _, errno := syscall.RawSyscall6(call, uintptr(fd), uintptr(p), uintptr(len(b)), 0, 0, 0)
	if errno != 0 {
		return -1, errno
	}
	return int(n), nil
}
