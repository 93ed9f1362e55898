//go:build linux || darwin || freebsd

package vfs

import "syscall"

// Space returns the size of the file system that holds path, and the bytes that this process can still use.
// Both are -1 if they are unknown.
func Space(path string) (total, usable int64) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(path, &s); err != nil {
		return -1, -1
	}
	block := int64(s.Bsize) //nolint:unconvert // not an int64 everywhere
	return int64(s.Blocks) * block, int64(s.Bavail) * block
}
