//go:build linux

package slow

import (
	"fmt"
	"log"
	"runtime"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// notification is the kernel's struct seccomp_notif.
type notification struct {
	id     uint64
	thread uint32
	_      uint32
	call   int32
	_      [60]byte
}

// verdict is the kernel's struct seccomp_notif_resp.
type verdict struct {
	id    uint64
	_     [12]byte
	flags uint32
}

// interceptSyncs has the kernel hold each sync of this process and its later children until the delay has
// passed. Syncs wait side by side, as on a network volume. Other system calls run at full speed.
func interceptSyncs(d *delay) error {
	listener, err := installFilter(slices.Concat(
		notifyOn(unix.SYS_FSYNC),
		notifyOn(unix.SYS_FDATASYNC),
		notifyOn(unix.SYS_SYNCFS),
		notifyOnFlags(unix.SYS_MSYNC, 2, unix.MS_SYNC),
		notifyOnFlags(unix.SYS_PWRITEV2, 5, unix.RWF_DSYNC|unix.RWF_SYNC),
		notifyOnFlags(unix.SYS_OPENAT, 2, unix.O_DSYNC),
		[]unix.SockFilter{{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW}},
	))
	if err != nil {
		return fmt.Errorf("installing a seccomp filter: %w", err)
	}
	go holdSyncs(listener, d)
	return nil
}

func holdSyncs(listener uintptr, d *delay) {
	release := delayLine(d, func(id uint64) {
		v := verdict{id: id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		// This fails if the caller was killed meanwhile.
		for ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, &v) == unix.EINTR {
			runtime.Gosched()
		}
	})
	for {
		var n notification
		errno := ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, &n)
		if errno == unix.EINTR || errno == unix.ENOENT {
			continue
		}
		if errno != 0 {
			log.Fatal("waiting for a sync: ", errno)
		}
		if n.call == unix.SYS_OPENAT && d.Load() > 0 { // A filter cannot tell which file a write goes to.
			log.Printf("thread %d opens a file with O_DSYNC: all writes to it count as one sync", n.thread)
		}
		release(n.id)
	}
}

func ioctl[T any](fd, request uintptr, argument *T) unix.Errno {
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, request, uintptr(unsafe.Pointer(argument)))
	return errno
}

// A filter reads a struct seccomp_data. These are its offsets on a little-endian machine.
const (
	callAt      = 0
	argumentsAt = 16
	loadWord    = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
)

// notifyOn returns the instructions that intercept a system call.
func notifyOn(call uint32) []unix.SockFilter {
	return []unix.SockFilter{
		{Code: loadWord, K: callAt},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: call, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
}

// notifyOnFlags intercepts a system call if the argument with that index has one of the flags.
func notifyOnFlags(call, argument, flags uint32) []unix.SockFilter {
	return []unix.SockFilter{
		{Code: loadWord, K: callAt},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: call, Jf: 3},
		{Code: loadWord, K: argumentsAt + 8*argument},
		{Code: unix.BPF_JMP | unix.BPF_JSET, K: flags, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
}

// installFilter filters all threads. As with a real sync, only a fatal signal ends an intercepted call.
func installFilter(filter []unix.SockFilter) (listener uintptr, _ error) {
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV |
		unix.SECCOMP_FILTER_FLAG_TSYNC | unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags,
		uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	return listener, nil
}
