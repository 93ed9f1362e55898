// Package alloctest measures allocated memory for tests.
package alloctest

import "runtime"

// Bytes returns how much memory the whole process allocates while f runs.
func Bytes(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}
