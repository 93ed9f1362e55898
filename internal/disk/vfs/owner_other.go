//go:build !unix

package vfs

import "os"

// KeepOwner has nothing to do where a new file inherits its folder's permissions.
func KeepOwner(*os.File, string) error { return nil }
