// Package partition is one hosted replica of a partition: its log, its role, its producers, and the requests
// that wait on it. The decisions are those of core/replica; this package holds the lock and does the I/O.
//
// A Partition has no goroutine. Appends and role changes take its mutex. Reads use atomics and the log, and
// take no lock. Whoever moves the high watermark notifies the waiting requests after releasing the mutex.
package partition
