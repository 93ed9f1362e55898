package platform

import "runtime"

// KeepPolling keeps the process serving its sockets while the caller waits for a disk.
//
// In a lightly loaded process, the thread that polls the sockets also runs the goroutine that it wakes. If
// that goroutine blocks in a system call, nothing polls until the runtime notices, after 10 to 20 ms.
// Yielding wakes a second thread, which takes over the polling. That costs some microseconds, so it is for
// calls that are likely to block.
func KeepPolling() { runtime.Gosched() }
