package sharefetch

import (
	"bytes"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/broker/sharepartition"
	"github.com/kalda/kalda/internal/kafka/broker/wirecodec"
	"github.com/kalda/kalda/internal/kafka/wire"
	"github.com/kalda/kalda/internal/obs/requests"
)

// reply encodes the response by hand, so that large ranges of records can be sent with sendfile, as in a
// Fetch. Each zero byte that is appended after a structure is its empty set of tagged fields.
func (f *shareFetch) reply(r *wire.Request) {
	parts := f.replyPartitions()
	bytes, copies := 0, serving.CopySizes{}
	for _, p := range parts {
		if n := p.slice.Len(); n > 0 {
			bytes += n
			copies.Add(&p.slice, n)
			p.state.Replica().Traffic.Consumed(&f.b.Metrics.Recent, n)
		}
	}
	// Unlike a Fetch, a throttled ShareFetch still gets its records, because the member has already acquired
	// them. Apache Kafka 4.4 withholds the records. No member then gets them until their locks expire, and after
	// a few such failed deliveries they are archived.
	throttle := f.b.Quotas.ThrottleShareFetch(r, bytes)
	o := r.Begin()
	copyLimit := serving.GrowReply(o, 64*(len(parts)+1), copies)
	b := kbin.AppendInt32(o.B, int32(throttle.Milliseconds()))
	b = kbin.AppendInt16(b, 0)
	b = wirecodec.AppendStringOrNull(b, "", true)
	b = kbin.AppendInt32(b, int32(f.config.LockDuration.Milliseconds()))
	o.B = wirecodec.AppendLength(b, countTopics(parts), true)
	var leaders []int32
	for i := 0; i < len(parts); {
		end := i
		for end < len(parts) && parts[end].id.TopicID == parts[i].id.TopicID {
			end++
		}
		o.B = append(o.B, parts[i].id.TopicID[:]...)
		o.B = wirecodec.AppendLength(o.B, end-i, true)
		for ; i < end; i++ {
			f.appendPartition(o, parts[i], len(o.B) < copyLimit, &leaders)
		}
		o.B = append(o.B, 0)
	}
	o.B = append(f.b.AppendEndpoints(o.B, r.Conn, leaders), 0)
	f.traceResults(r, parts)
	r.End(o)
	f.b.Metrics.BytesOut.Add(int64(bytes))
}

// traceResults counts the codes of the reply and of its partitions, and logs the refusals.
func (f *shareFetch) traceResults(r *wire.Request, parts []*shareFetchPartition) {
	trace, succeeded := r.Trace(), 1
	for _, p := range parts {
		if p.code == kerr.None {
			succeeded++
		}
		for _, refusal := range [...]requests.Refusal{
			{Code: p.code}, {Code: p.ackResult.Code, Message: p.ackResult.Message},
		} {
			if refusal.Code != kerr.None {
				refusal.Resource = f.b.PartitionName("", p.id.TopicID, p.id.Partition)
				trace.Refused(refusal)
			}
		}
	}
	trace.Succeeded(succeeded)
}

// replyPartitions returns the partitions that the reply includes, sorted by topic, because clients expect
// each topic only once.
func (f *shareFetch) replyPartitions() []*shareFetchPartition {
	var parts []*shareFetchPartition
	for _, p := range f.partitions {
		hasNews := p.hasAcks || p.code != kerr.None || len(p.acquired) > 0
		opensSession := p.wantsRecords && f.req.ShareSessionEpoch == sharepartition.InitialEpoch
		if hasNews || opensSession {
			parts = append(parts, p)
		}
	}
	slices.SortStableFunc(parts,
		func(a, b *shareFetchPartition) int { return bytes.Compare(a.id.TopicID[:], b.id.TopicID[:]) })
	return parts
}

func countTopics(parts []*shareFetchPartition) (n int) {
	for i, p := range parts {
		if i == 0 || p.id.TopicID != parts[i-1].id.TopicID {
			n++
		}
	}
	return n
}

func (f *shareFetch) appendPartition(
	o *wire.ReplyWriter, p *shareFetchPartition, mayCopy bool, leaders *[]int32,
) {
	b := kbin.AppendInt32(o.B, p.id.Partition)
	b = kbin.AppendInt16(b, int16(p.code))
	b = wirecodec.AppendStringOrNull(b, "", true)
	b = kbin.AppendInt16(b, int16(p.ackResult.Code))
	b = wirecodec.AppendStringOrNull(b, p.ackResult.Message, true)
	leader, epoch := int32(0), int32(0)
	if p.code == kerr.NotLeaderOrFollower || p.ackResult.Code == kerr.NotLeaderOrFollower {
		leader, epoch = f.b.LeaderOf("", p.id.TopicID, p.id.Partition)
		*leaders = append(*leaders, leader)
	}
	b = kbin.AppendInt32(b, leader)
	b = kbin.AppendInt32(b, epoch)
	b = append(b, 0)
	n := p.slice.Len()
	o.B = wirecodec.AppendLength(b, n, true)
	avoidsCopy := n > serving.MaxCopiedRange || (n > 0 && !mayCopy)
	if avoidsCopy && p.slice.File() != nil {
		serving.AppendFileRange(o, p.slice, false)
		p.slice = seglog.Slice{}
	} else if n > 0 {
		f.copyRecords(o, p)
	}
	b = wirecodec.AppendLength(o.B, len(p.acquired), true)
	for _, a := range p.acquired {
		b = kbin.AppendInt64(b, a.First)
		b = kbin.AppendInt64(b, a.Last)
		b = kbin.AppendInt16(b, a.Deliveries)
		b = append(b, 0)
	}
	o.B = append(b, 0)
}

func (f *shareFetch) copyRecords(o *wire.ReplyWriter, p *shareFetchPartition) {
	at, n := len(o.B), p.slice.Len()
	b, err := p.slice.AppendTo(o.B)
	if err != nil {
		f.b.Log.Error("cannot read records from the log for a ShareFetch reply", "partition", p.state.Replica().String(), "error", err)
		b = append(b[:at], make([]byte, n)...) // The client rejects the zeros as a corrupt batch.
	}
	o.B = b
	p.slice.Release()
}

// recordMetrics counts a ShareFetch for each of its topics, as Apache Kafka does, and for its group.
func (f *shareFetch) recordMetrics(arrived time.Time) {
	// These are the bit flags of a topic: it was fetched, its fetch failed, it had acknowledgements, and one of
	// its acknowledgements was refused.
	const fetched, failed, acked, refused = 1, 2, 4, 8
	topics := make(map[meta.UUID]int, 1)
	var requested, withRecords int64
	for _, p := range f.partitions {
		flags := topics[p.id.TopicID]
		if p.wantsRecords {
			flags |= fetched
			requested++
		}
		if p.wantsRecords && p.code != kerr.None {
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
		topics[p.id.TopicID] = flags
	}
	m := f.b.Metrics
	for _, flags := range topics {
		m.ShareFetchTopics.Add(int64(flags & fetched))
		m.FailedShareFetch.Add(int64(flags & failed / failed))
		m.ShareAckTopics.Add(int64(flags & acked / acked))
		m.FailedShareAck.Add(int64(flags & refused / refused))
	}
	if requested == 0 {
		return
	}
	g := f.b.SharePartitions.GroupMetrics(f.session.Group)
	g.FetchRatio.Observe(100 * withRecords / requested)
	if withRecords > 0 {
		g.AcquireTime.ObserveDuration(time.Since(arrived))
	}
}
