package broker

import (
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/obs"
)

// tally counts what became of a ShareFetch: per topic, as Apache does, and for its group.
func (f *shareFetch) tally(arrived time.Time) {
	const fetched, failed, acked, refused = 1, 2, 4, 8
	topics := make(map[meta.UUID]int, 1)
	var asked, gave int64
	for _, p := range f.parts {
		of := topics[p.id.Topic]
		if p.fetch {
			of |= fetched
			asked++
		}
		if p.fetch && p.code != kerr.None {
			of |= failed
		}
		if p.acked {
			of |= acked
		}
		if p.ack.Code != kerr.None {
			of |= refused
		}
		if len(p.got) > 0 {
			gave++
		}
		topics[p.id.Topic] = of
	}
	m := f.b.m
	for _, of := range topics {
		m.ShareFetchTopics.Add(int64(of & fetched))
		m.FailedShareFetch.Add(int64(of & failed / failed))
		m.ShareAckTopics.Add(int64(of & acked / acked))
		m.FailedShareAck.Add(int64(of & refused / refused))
	}
	if asked == 0 {
		return
	}
	g := f.b.shares.GroupMetrics(f.session.Group)
	g.FetchRatio.Observe(100 * gave / asked)
	if gave > 0 {
		g.AcquireTime.ObserveDuration(time.Since(arrived))
	}
}

// ShareMetrics emits the metrics of share groups and their partitions.
func (b *Broker) ShareMetrics(emit func(obs.Sample)) { b.shares.Collect(emit) }
