package fetch

import (
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
)

// kafkaGoVersion is the version of Fetch that the Reader of kafka-go 0.4 sends.
const kafkaGoVersion = 10

// withholdsEmptyTail reports whether a slice is only the empty batch at the end of a log, and must not be
// sent. A mirror or a restore ends in one if its source had a gap there. Most clients need it to reach the
// end, but kafka-go goes back to offset 1. Its client id is the application's choice, so it is known by its
// request: one partition without a session, whose limit is that of the whole response.
func (q *fetch) withholdsEmptyTail(f *fetchPartition, s *seglog.Slice) (isTail bool) {
	if s.Len() != batch.HeaderSize || q.version != kafkaGoVersion {
		return false
	}
	if q.sessionEpoch != -1 || len(q.partitions) != 1 || int(f.maxBytes) < q.maxBytes {
		return false
	}
	err := s.VisitHeaders(func(v batch.View, _ int) bool {
		isTail = v.Count() == 0 && v.LastOffset()+1 >= f.bound
		return false
	})
	return isTail && err == nil
}
