package wire

import (
	"slices"

	"github.com/kalda/kalda/internal/obs/requests"
)

// fileRangeBytes approximates the memory that one FileRange takes in a reply.
const fileRangeBytes = 96

// FileRange is a part of a reply that is stored in a file.
type FileRange interface {
	Len() int
	// ReadAt reads at offset off from the start of the range.
	ReadAt(p []byte, off int64) (int, error)
	// Descriptor returns the file's descriptor and the position of the range in the file. ok is false if there
	// is no descriptor for sendfile to use.
	Descriptor() (fd uintptr, pos int64, ok bool)
	// Removed reports whether the file has been deleted, so that only its readers keep its disk space in use. It
	// may be called concurrently with every method except Release.
	Removed() bool
	// Release is called once, when the range has been sent or dropped.
	Release()
}

// ReplyWriter collects replies before they are written to the socket. A handler appends the bytes of its
// reply to B, and calls AppendFile where a range of a file belongs.
type ReplyWriter struct {
	B       []byte
	files   []fileInsertion
	replier *replier       // set only for replier.out, whose B begins in a pooled buffer
	timer   requests.Timer // of the first timed reply, which stands for the whole write

	// These describe the current reply. Earlier ones may precede it in B and files.
	start         int  // the position of its size field in B
	firstFile     int  // the index of its first range in files
	externalBytes int  // the size of its file ranges and borrowed bytes, which are not in B
	optionalBytes int  // the size of its copied records; see Grow
	willBeSent    bool // false if the request was already answered or abandoned

	borrowed    []byte // bytes of the reply that are not copied into B; see AppendBorrowed
	borrowedAt  int    // the position in B where borrowed belongs
	filesBefore int    // how many elements of files precede borrowed
}

// fileInsertion is a range of a file and the place in a reply where it is sent.
type fileInsertion struct {
	position int // in ReplyWriter.B
	file     FileRange
}

// AppendFile adds a range of a file to the reply, after the bytes that B holds now.
func (o *ReplyWriter) AppendFile(f FileRange) {
	o.files = append(o.files, fileInsertion{len(o.B), f})
	o.externalBytes += f.Len()
}

// Grow makes room in B for required more bytes and, if the memory budget allows, for optional bytes beyond
// those. It reports whether the optional bytes were allowed. A handler asks for optional bytes in order to
// copy records into B, and sends the records from their file instead if that is refused.
func (o *ReplyWriter) Grow(required, optional int) bool {
	return o.replier != nil && o.replier.grow(required, optional)
}

// AppendBorrowed adds b to the reply, after the bytes that B holds now. b is not copied if the reply can be
// sent at once, so it must stay valid until Request.End returns.
func (o *ReplyWriter) AppendBorrowed(b []byte) {
	if o.borrowed != nil {
		o.B = append(o.B, b...)
		return
	}
	o.borrowed, o.borrowedAt, o.filesBefore = b, len(o.B), len(o.files)
	o.externalBytes += len(b)
}

// pieces returns the bytes of the replies in order, without their ranges of files.
func (o *ReplyWriter) pieces() (before, borrowed, after []byte) {
	return o.B[:o.borrowedAt], o.borrowed, o.B[o.borrowedAt:]
}

// copyBorrowed copies the borrowed bytes into their place in B.
func (o *ReplyWriter) copyBorrowed() {
	if o.borrowed != nil {
		o.B = slices.Insert(o.B, o.borrowedAt, o.borrowed...)
		for i := o.filesBefore; i < len(o.files); i++ {
			o.files[i].position += len(o.borrowed)
		}
		o.borrowed, o.borrowedAt = nil, 0
	}
}

// requiredMemory returns the memory that the current reply would take without its optional bytes.
func (o *ReplyWriter) requiredMemory() int {
	return max(len(o.B)-o.start-o.optionalBytes, 0) + (len(o.files)-o.firstFile)*fileRangeBytes
}

// discard empties o and releases its files.
func (o *ReplyWriter) discard() {
	for i := range o.files {
		o.files[i].file.Release()
		o.files[i].file = nil
	}
	o.files = o.files[:0]
	o.B, o.timer.Weight = o.B[:0], 0
	o.borrowed, o.borrowedAt = nil, 0
}

// moveFrom appends the contents of other, and empties it.
func (o *ReplyWriter) moveFrom(other *ReplyWriter) {
	for _, f := range other.files {
		o.files = append(o.files, fileInsertion{len(o.B) + f.position, f.file})
	}
	o.B = append(o.B, other.B...)
	o.timer = other.timer
	*other = ReplyWriter{}
}
