//go:build !unix

package scratch

import "io/fs"

// Owner returns -1 twice, as os.Getuid and os.Getgid do on a system without such ids.
func Owner(fs.FileInfo) (uid, gid int) { return -1, -1 }
