//go:build !unix

package inittool

import "os"

// keepOwner has nothing to do where a new file inherits its folder's permissions.
func keepOwner(*os.File, string) error { return nil }
