package platform

import (
	"time"

	"golang.org/x/sys/unix"
)

// BirthTime returns when a file was created, if its file system records that.
func BirthTime(path string) (born time.Time, ok bool) {
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &stat)
	return time.Unix(stat.Btime.Sec, int64(stat.Btime.Nsec)), err == nil && stat.Mask&unix.STATX_BTIME != 0
}
