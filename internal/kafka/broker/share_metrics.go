package broker

import (
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
)

// recordMetrics counts a ShareFetch for each of its topics, as Apache Kafka does, and for its group.
func (f *shareFetch) recordMetrics(arrived time.Time) {
	const fetched, failed, acked, refused = 1, 2, 4, 8
	topics := make(map[meta.UUID]int, 1)
	var requested, withRecords int64
	for _, p := range f.partitions {
		flags := topics[p.id.Topic]
		if p.fetch {
			flags |= fetched
			requested++
		}
		if p.fetch && p.code != kerr.None {
			flags |= failed
		}
		if p.hasAcks {
			flags |= acked
		}
		if p.ackResult.Code != kerr.None {
			flags |= refused
		}
		if len(p.acquired) > 0 {
			withRecords++
		}
		topics[p.id.Topic] = flags
	}
	m := f.b.metrics
	for _, flags := range topics {
		m.ShareFetchTopics.Add(int64(flags & fetched))
		m.FailedShareFetch.Add(int64(flags & failed / failed))
		m.ShareAckTopics.Add(int64(flags & acked / acked))
		m.FailedShareAck.Add(int64(flags & refused / refused))
	}
	if requested == 0 {
		return
	}
	g := f.b.shares.GroupMetrics(f.session.Group)
	g.FetchRatio.Observe(100 * withRecords / requested)
	if withRecords > 0 {
		g.AcquireTime.ObserveDuration(time.Since(arrived))
	}
}
