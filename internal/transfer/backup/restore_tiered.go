package backup

import (
	"time"

	"github.com/kalda/kalda/internal/transfer/destination"
)

// uploadTimeouts is for how many further timeouts a partition may wait for an upload to tiered storage. Its
// segment may be queued behind those of many other partitions.
const uploadTimeouts = 15

// awaitsUploads reports whether an append that was due by the deadline is repeated after ErrUploading.
func (s *replay) awaitsUploads(deadline time.Time) bool {
	if !s.waitNoted {
		s.waitNoted = true
		s.repo.noticef("the restore slows down: %v", destination.ErrUploading)
	}
	return time.Since(deadline) < uploadTimeouts*s.Timeout
}
