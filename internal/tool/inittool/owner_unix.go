//go:build unix

package inittool

import (
	"os"
	"syscall"
)

// keepOwner gives file the owner of the file at path, which it will replace. Otherwise a node could not read
// the keys that root has renewed.
func keepOwner(file *os.File, path string) error {
	if info, err := os.Lstat(path); err == nil && os.Geteuid() == 0 {
		if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Uid != 0 {
			return file.Chown(int(stat.Uid), int(stat.Gid))
		}
	}
	return nil
}
