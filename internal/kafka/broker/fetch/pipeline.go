package fetch

import (
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
)

// A follower may send further fetches before it has the response to the first (ADR 20). Each one's fetch
// offset is still the end of the follower's log, and only that counts as replicated. But the records are read
// after those that the session has already sent.

// sentEnd returns the offset up to which the follower has the records, or will have them once it has read
// the responses in flight.
func (q *fetch) sentEnd(f *fetchPartition) batch.Offset {
	if !q.pipelined {
		return f.offset
	}
	return f.sessionEntry.SentEnd()
}

// readPipelined reads the whole batches after those in flight, if the follower has asked for that.
func (q *fetch) readPipelined(f *fetchPartition, limit int, minOne bool) {
	from := q.sentEnd(f)
	f.result.withheld = from > f.offset && (!f.sessionEntry.Continue || f.hosted.HasGapIn(from, from+1))
	if from >= f.bound || f.result.withheld {
		return
	}
	q.readSlice(f, from, limit, minOne)
	r := &f.result
	switch {
	case r.justAppended != nil:
		r.end = r.justAppended.LastOffset() + 1
	case r.slice.Len() > 0:
		// Damage can make this wrong. The follower then notices that its log ends elsewhere, and starts again.
		r.end = f.bound
		if r.slice.Len() >= limit || f.hosted.Log().WaitAddsNothing(&r.slice, f.bound) {
			r.end = r.slice.TrimToWholeBatches(f.bound)
		}
	}
}

// spanOf returns the value of tags.Span for a partition. It must run before selectForReply records the
// answer in the session.
func (q *fetch) spanOf(f *fetchPartition) replica.Span {
	from := q.sentEnd(f)
	return replica.Span{From: from, Next: max(from, f.result.end)}
}

func (q *fetch) sendsSpan(f *fetchPartition) bool {
	return q.pipelined && f.result.code == kerr.None && !f.result.diverging
}

// appendPipelineTag appends tags.Pipeline to a response. count is the position of the number of tags.
func (q *fetch) appendPipelineTag(b []byte, count int) []byte {
	waited := int64(0)
	if q.wasParked {
		waited = max(time.Since(q.received).Microseconds(), 1)
	}
	b[count]++
	b = kbin.AppendUvarint(b, tags.Pipeline)
	b = append(b, 8) // the size of the value
	return kbin.AppendInt64(b, waited)
}
