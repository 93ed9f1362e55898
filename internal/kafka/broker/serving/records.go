package serving

import (
	"sync"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// MaxCopiedRange is the largest range of records that is copied into the reply instead of being sent with
// sendfile. The reply then goes out in a single write, which wakes the client only once. For larger ranges,
// sendfile's extra system calls cost less than the copy.
const MaxCopiedRange = 64 << 10

// maxCopiedTotal is the size of a reply from which no further ranges are copied, however small they are. The
// copies stay in memory until a slow client has read them, so nothing is copied if the connection's memory
// budget does not allow it.
const maxCopiedTotal = 256 << 10

// CopySizes counts the bytes of a reply's records. The optional bytes may be copied into the reply, or sent
// with sendfile. The remote bytes must be copied, because they come from remote storage and have no file.
type CopySizes struct{ optional, remote int }

// Add counts one partition, which has n bytes of records. s is the result of reading its log.
func (c *CopySizes) Add(s *seglog.Slice, n int) {
	if s.InMemory() {
		c.remote += n
	} else if n <= MaxCopiedRange {
		c.optional += n
	}
}

// GrowReply makes room for a reply's headers and, if memory allows, for copies of its records. It returns the
// copy limit: once o.B has that length, no more records should be copied into it.
func GrowReply(o *wire.ReplyWriter, headers int, copies CopySizes) int {
	if !o.Grow(headers, min(copies.optional, maxCopiedTotal+MaxCopiedRange)+copies.remote) {
		return 0
	}
	return len(o.B) + maxCopiedTotal
}

// fileRange is a slice of a log that a reply holds until it is sent.
type fileRange struct {
	s seglog.Slice
	// readAhead has the following records read once the range is sent. A throttled copy shares its fetches with
	// in-sync partitions, whose producers would otherwise wait for the disk.
	readAhead bool
}

var fileRanges = sync.Pool{New: func() any { return new(fileRange) }}

// AppendFileRange adds s to a reply, for sendfile. The connection releases s once the reply is sent.
func AppendFileRange(o *wire.ReplyWriter, s seglog.Slice, readAhead bool) {
	f := fileRanges.Get().(*fileRange)
	*f = fileRange{s: s, readAhead: readAhead}
	o.AppendFile(f)
}

// Len returns the number of bytes.
func (f *fileRange) Len() int { return f.s.Len() }

// ReadAt implements io.ReaderAt. off counts from the start of the range.
func (f *fileRange) ReadAt(p []byte, off int64) (int, error) { return f.s.ReadAt(p, off) }

// Descriptor returns the file and the position to send from.
func (f *fileRange) Descriptor() (fd uintptr, pos int64, ok bool) {
	file := f.s.File()
	if file == nil {
		return 0, 0, false
	}
	return file.Fd(), f.s.Pos(), true
}

// Removed reports whether the segment has been removed.
func (f *fileRange) Removed() bool { return f.s.Removed() }

// Release releases the file, and returns f to its pool.
func (f *fileRange) Release() {
	if f.readAhead {
		f.s.ReadAhead()
	}
	f.s.Release()
	fileRanges.Put(f)
}
