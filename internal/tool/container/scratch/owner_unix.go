//go:build unix

package scratch

import (
	"io/fs"
	"syscall"
)

// Owner returns the user and the group of a file from os.Stat.
func Owner(info fs.FileInfo) (uid, gid int) {
	stat := info.Sys().(*syscall.Stat_t)
	return int(stat.Uid), int(stat.Gid)
}
