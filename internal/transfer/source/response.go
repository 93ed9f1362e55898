package source

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
)

// response is the outcome of one fetch.
type response struct {
	sent, received time.Time
	err            error
	incremental    bool // It leaves out the partitions that are unchanged.
	byName         bool
	throttle       time.Duration // the pause that a quota demands
	bytes          int
	parts          map[partKey]part
	// localStarts is set after an empty response for starved partitions. A broker returns nothing, and gives no
	// reason, for an offset in remote storage that is slow or over its quota.
	localStarts *offsetAnswers
	purgedEnds  map[ident.TopicPartition]*int64
}

// partKey has either the name or the id of a topic, as the version of the response does.
type partKey struct {
	topic   string
	topicID mirror.TopicID
	index   int32
}

// part is one partition of a response.
type part struct {
	mirror.Response
	err error
}

// decode verifies the batches. It takes no lock, so that fetchers compute checksums in parallel.
func (r *response) decode(resp *kmsg.FetchResponse) {
	r.byName = resp.Version <= fetchNamesUntil
	r.throttle = time.Duration(resp.ThrottleMillis) * time.Millisecond
	r.parts = map[partKey]part{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			r.bytes += len(p.RecordBatches)
		}
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			got := part{err: kerr.ErrorForCode(p.ErrorCode)}
			got.SentMs, got.ReceivedMs = r.sent.UnixMilli(), r.received.UnixMilli()
			got.LogStart, got.HighWatermark = p.LogStartOffset, p.HighWatermark
			got.ExpiresBySegment = r.byName // Both changed in Kafka 3.1.
			got.Batches, got.Damage = mirror.VerifyFetched(p.RecordBatches)
			alone := r.bytes > 0 && len(p.RecordBatches) == r.bytes
			if alone && len(got.Batches) == 0 && got.Damage == nil {
				got.Damage = batch.ErrShort // The first batch of a response is never cut off.
			}
			if got.err == nil && p.PreferredReadReplica >= 0 && len(p.RecordBatches) == 0 {
				got.err = fmt.Errorf("its replica selector sends consumers without a rack to broker %d, but a copy reads only from leaders",
					p.PreferredReadReplica)
			}
			r.parts[partKey{t.Topic, t.TopicID, p.Partition}] = got
		}
	}
}

func (r *response) partOf(c claim) (part, bool) {
	key := partKey{topicID: c.topicID, index: c.name.Partition}
	if r.byName {
		key = partKey{topic: c.name.Topic, index: c.name.Partition}
	}
	got, ok := r.parts[key]
	got.PurgedEnd = r.purgedEnds[c.name]
	if ok && r.localStarts != nil && r.localStarts.err == nil {
		start, err := r.localStarts.get(c.name)
		got.Exhaustive = err == nil && start >= 0 && start <= c.offset
		if r.localStarts.version < localStartSince {
			got.Exhaustive = !c.tiered
		}
	}
	return got, ok
}

// apply steps the cursors, and adds what is new to d. It returns how long the throttle holds d back, and
// whether the fetcher is working off a backlog.
func (f *fetcher) apply(r *response, claims []claim, d *delivery) (hold time.Duration, progressing bool) {
	f.reader.mu.Lock()
	defer f.reader.mu.Unlock()
	f.waitingSince = time.Time{}
	f.limit = mirror.NextFetchLimit(r.bytes, r.received.Sub(r.sent))
	if r.bytes > 0 {
		hold = f.reader.budget.OnFetched(r.bytes, r.sent, r.received)
	}
	for _, c := range claims {
		if !c.stands() {
			continue
		}
		p, err := c.owner, r.err
		got, answered := r.partOf(c)
		if len(got.Batches) > 0 {
			p.servedAt = r.received
		}
		switch {
		case answered:
			err = f.applyPart(p, got, d)
		case err == nil && r.incremental && r.throttle == 0:
			p.cursor.OnUnchanged(r.sent.UnixMilli())
		}
		switch {
		case err != nil:
			f.fail(p, err, d)
		case p.cursor.Behind():
			progressing = r.bytes > 0
			if r.localStarts != nil && r.received.Sub(p.servedAt) > fetchTimeout {
				p.noteError(fmt.Errorf("the broker at %s returns no records at offset %d; its remote storage may be failing",
					f.at.address, c.offset))
			}
		default:
			p.servedAt = r.received
		}
	}
	return hold, progressing
}

func (f *fetcher) applyPart(p *partition, got part, d *delivery) error {
	if errors.Is(got.err, kerr.CorruptMessage) {
		return p.cursor.OnDamage(got.err)
	}
	if got.err != nil {
		return got.err
	}
	step, err := p.cursor.OnFetch(got.Response)
	if logStart, highWatermark, ok := p.cursor.Extent(); ok {
		p.status.LogStart, p.status.HighWatermark = logStart, highWatermark
	}
	if err != nil {
		return err
	}
	if step.Deliver || !p.cursor.Behind() {
		p.clearError()
	}
	if step.Deliver {
		next := p.cursor.Position()
		f.reader.enqueue(d, p, Fetched{
			Partition: p.name, From: step.From, Batches: step.Batches, Next: next, Skipped: step.Skipped,
			LogStart: step.LogStart, HighWatermark: max(got.HighWatermark, next.Offset),
		})
	}
	return nil
}
