package replica

import (
	"encoding/binary"

	"github.com/kalda/kalda/internal/format/batch"
)

// Span says where the leader has read an answer, and where it will read the next. The records do not show
// that, because compaction leaves gaps between their offsets.
type Span struct{ From, Next batch.Offset }

// SpanBytes is the size of an encoded Span.
const SpanBytes = 16

// AppendTo appends the value of tags.Span.
func (s Span) AppendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(s.From))
	return binary.BigEndian.AppendUint64(b, uint64(s.Next))
}

// DecodeSpan reads the value of tags.Span.
func DecodeSpan(b []byte) (Span, bool) {
	if len(b) < SpanBytes {
		return Span{}, false
	}
	return Span{batch.Offset(binary.BigEndian.Uint64(b)), batch.Offset(binary.BigEndian.Uint64(b[8:]))}, true
}

// FetchStream decides which of a leader's answers for one partition a follower may use. With several fetches
// in flight, an answer can be about a position that the follower has left.
//
// A stream starts at a position that the leader checks for divergence, and each answer must begin where the
// previous one ended. Anything else breaks the stream, and all answers are ignored until it starts again.
// Requests are numbered in the order in which they are sent. The zero value is a broken stream.
type FetchStream struct {
	intact     bool
	startedIn  int64        // the request that started it
	reportedIn int64        // the latest request that named the partition
	reported   batch.Offset // the fetch offset in that request
	next       batch.Offset // where the next answer must begin
}

// ContinuesAt reports whether the answers in flight continue a log that ends at logEnd.
func (s *FetchStream) ContinuesAt(logEnd batch.Offset) bool { return s.intact && s.next == logEnd }

// Start notes that a request asks for the records from logEnd, whatever was sent before.
func (s *FetchStream) Start(request int64, logEnd batch.Offset) {
	*s = FetchStream{intact: true, startedIn: request, reportedIn: request, reported: logEnd, next: logEnd}
}

// Acknowledge notes that a request reports all accepted answers as stored, with tags.Continue.
func (s *FetchStream) Acknowledge(request int64) { s.reportedIn, s.reported = request, s.next }

// Break notes that an accepted answer was not appended.
func (s *FetchStream) Break() { s.intact = false }

// AcceptSpan reports whether the follower may append an answer that has a Span.
func (s *FetchStream) AcceptSpan(request int64, span Span) bool {
	if request < s.startedIn {
		return false
	}
	s.intact = s.ContinuesAt(span.From)
	s.next = span.Next
	return s.intact
}

// Accept reports whether the follower may act on an answer without a Span, such as an error or a
// divergence. It may if the answer is about its present position, which is always so without pipelining.
func (s *FetchStream) Accept(request int64) bool {
	if request < s.startedIn {
		return false
	}
	s.intact = s.ContinuesAt(s.reported) && request >= s.reportedIn
	return s.intact
}
