//go:build unix

package vfs

import (
	"os"
	"syscall"
)

// KeepOwner gives file the owner and the group of the file at path, which it will replace, and lets that
// group read it if it could before. Otherwise a node could not read the keys that root has renewed.
func KeepOwner(file *os.File, path string) error {
	const groupReads = 0o040
	var old syscall.Stat_t
	if exists := syscall.Stat(path, &old) == nil; !exists {
		return nil
	}
	err := file.Chown(int(old.Uid), int(old.Gid))
	switch {
	case err == nil && old.Mode&groupReads != 0:
		return file.Chmod(0o600 | groupReads)
	case os.Geteuid() == 0 && old.Uid != 0:
		return err
	}
	return nil // Other users cannot give a file away.
}
