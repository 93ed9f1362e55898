package broker

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/sharepartition"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// shareFetch is one ShareFetch request: first what the member says about records that it has, then what it
// gets. The goroutine that has the request's turn owns it, but for pending and the outcomes that come with
// it.
type shareFetch struct {
	conn    *wire.Conn
	b       *Broker
	client  authorizer.Session
	req     *kmsg.ShareFetchRequest
	session *sharepartition.Session
	rules   config.ShareConfig
	parts   []*sharePart
	until   time.Time
	total   int  // bytes there are
	backlog bool // A partition has more than this reply can take, so MinBytes does not apply.

	pending atomic.Int32 // acknowledgements that aren't remembered yet
	parked  partition.ParkedFetch
	left    []*sharepartition.Partition // that it doesn't wait on any more; others may
}

// sharePart is one partition of it.
type sharePart struct {
	id    sharepartition.ID
	acked bool
	ack   sharepartition.Result
	fetch bool
	code  kerr.Code
	s     *sharepartition.Partition
	seen  uint64       // what s had gone through when it was looked at
	bound batch.Offset // up to where was read
	from  int64
	slice seglog.Slice
	got   []share.Acquired

	remoteVersion uint64 // the replica's, before the read
	remote        bool   // ReadRemote has returned slice and aborted.
	aborted       []seglog.AbortedTxn

	waiters [2]partition.Waiter
}

func (b *Broker) serveShareFetch(r *wire.Request) {
	f := &shareFetch{b: b, client: b.client(r), req: kmsg.NewPtrShareFetchRequest()}
	if !r.Decode(f.req) {
		return
	}
	f.until = r.Received.Add(time.Duration(f.req.MaxWaitMillis) * time.Millisecond)
	f.start(r)
}

// start finds or opens the session, takes the acknowledgements, and then fetches.
func (f *shareFetch) start(r *wire.Request) {
	b := f.b
	if code := f.begin(r.Waker()); code != kerr.None {
		f.refuse(r, code)
		return
	}
	f.conn, f.parked.Conn = r.Conn, r.Waker()
	if most, ok := b.quotas.windowBytes(r); ok {
		f.req.MaxBytes = min(f.req.MaxBytes, int32(most))
	}
	f.req.MaxBytes = int32(r.MaxFetchBytes(int(min(f.req.MaxBytes, b.cfg.FetchMaxBytes))))
	f.req.MinBytes = min(f.req.MinBytes, f.req.MaxBytes)
	if f.acknowledge() {
		f.serve(r)
		return
	}
	r.Park(time.Time{}, func(r *wire.Request) {
		if f.pending.Load() == 0 && !r.Gone() {
			f.serve(r)
		}
	})
}

// refuse fails the whole request. Clients repeat SHARE_SESSION_LIMIT_REACHED without a pause, so that reply
// takes as long as a fetch that finds nothing. Another session may have ended by then, so it tries again.
func (f *shareFetch) refuse(r *wire.Request, code kerr.Code) {
	switch {
	case r.Gone():
	case code == kerr.ShareSessionLimitReached && time.Now().Before(f.until):
		r.Park(f.until, func(r *wire.Request) {
			if !r.Gone() && !time.Now().Before(f.until) {
				f.start(r)
			}
		})
	default:
		resp := kmsg.NewPtrShareFetchResponse()
		resp.ErrorCode = int16(code)
		r.Reply(resp)
	}
}

// begin checks the request and finds or makes its session. The code is that of the whole response.
func (f *shareFetch) begin(conn *wire.Conn) kerr.Code {
	q := f.req
	m, code := f.b.shareMember(f.client, q.GroupID, q.MemberID)
	if code != kerr.None {
		return code
	}
	limits := q.MaxWaitMillis | q.MinBytes | q.MaxBytes | q.MaxRecords
	if q.IsRenewAck && limits != 0 || q.ShareAcquireMode < 0 || q.ShareAcquireMode > 1 {
		return kerr.InvalidRequest
	}
	var named, forget []sharepartition.ID
	acks := false
	for i := range q.Topics {
		for j := range q.Topics[i].Partitions {
			p := &q.Topics[i].Partitions[j]
			named = append(named, sharepartition.ID{Topic: q.Topics[i].TopicID, Partition: p.Partition})
			acks = acks || len(p.AcknowledgementBatches) > 0
		}
	}
	for _, t := range q.ForgottenTopicsData {
		for _, n := range t.Partitions {
			forget = append(forget, sharepartition.ID{Topic: t.TopicID, Partition: n})
		}
	}
	g := f.b.shares
	if q.ShareSessionEpoch == sharepartition.InitialEpoch {
		if acks {
			return kerr.InvalidRequest // there is no session that it could have got records in
		}
		f.session, code = g.OpenSession(conn, m, named)
	} else {
		f.session, code = g.ContinueSession(m, q.ShareSessionEpoch)
	}
	if code != kerr.None {
		return code
	}
	f.rules = g.GroupConfig(m.Group)
	if q.ShareSessionEpoch != sharepartition.FinalEpoch {
		for _, id := range g.UpdateSession(f.session, named, forget) {
			p := &sharePart{id: id}
			if !q.IsRenewAck {
				p.code = f.b.checkTopicID(f.client, id.Topic)
				p.fetch = p.code == kerr.None
			}
			f.parts = append(f.parts, p)
		}
	}
	return kerr.None
}

// shareMember is who asks, if share groups are on and it can be one.
func (b *Broker) shareMember(
	client authorizer.Session, group, id *string,
) (m sharepartition.Member, code kerr.Code) {
	switch {
	case !b.shareGroupsOn():
		return m, kerr.UnsupportedVersion
	case group != nil && client.Check(acl.Group, *group) != kerr.None:
		return m, kerr.GroupAuthorizationFailed
	case group == nil || *group == "" || id == nil || *id == "" || len(*id) > 36:
		return m, kerr.InvalidRequest
	}
	return sharepartition.Member{Group: *group, ID: *id}, kerr.None
}

// parting finds the part of each partition, made if the session doesn't fetch it. One that is asked for twice
// has two: outcomes come on any goroutine.
func (f *shareFetch) parting() func(sharepartition.ID) *sharePart {
	free := make(map[sharepartition.ID]*sharePart, len(f.parts))
	for _, p := range f.parts {
		free[p.id] = p
	}
	return func(id sharepartition.ID) *sharePart {
		p := free[id]
		if delete(free, id); p == nil {
			p = &sharePart{id: id}
			f.parts = append(f.parts, p)
		}
		return p
	}
}

// acknowledge tells what the member says about its records. False: not all of it is remembered yet, and the
// connection will be woken when it is.
func (f *shareFetch) acknowledge() bool {
	conn := f.parked.Conn
	var part func(sharepartition.ID) *sharePart
	f.pending.Store(1) // so that nobody finishes before all is told
	for i := range f.req.Topics {
		t := &f.req.Topics[i]
		for j := range t.Partitions {
			acks := shareAcks(ackBatches(t.Partitions[j].AcknowledgementBatches))
			if len(acks) == 0 {
				continue
			}
			if part == nil {
				part = f.parting()
			}
			p := part(sharepartition.ID{Topic: t.TopicID, Partition: t.Partitions[j].Partition})
			p.acked = true
			f.pending.Add(1)
			done := func(o sharepartition.Result) {
				p.ack = o
				if f.pending.Add(-1) == 0 {
					conn.Wake()
				}
			}
			if code := f.b.checkTopicID(f.client, p.id.Topic); code != kerr.None {
				done(sharepartition.Result{Code: code})
				continue
			}
			f.b.shares.Acknowledge(f.session.Member, p.id, acks, f.req.IsRenewAck, done)
		}
	}
	return f.pending.Add(-1) == 0
}

// ackBatches are batches as a ShareAcknowledge has them.
func ackBatches(
	batches []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch,
) []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch {
	out := make([]kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch, len(batches))
	for i, b := range batches {
		out[i] = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(b)
	}
	return out
}

// serve reads, and answers or parks.
func (f *shareFetch) serve(r *wire.Request) {
	f.look()
	for !f.enough() {
		if f.park() {
			f.pass()
			r.Park(f.until, f.resume)
			return
		}
		f.look()
	}
	f.take()
	f.pass()
	f.tally(r.Received)
	f.answer(r)
	if f.req.ShareSessionEpoch == sharepartition.FinalEpoch {
		f.b.shares.EndSession(f.session)
	}
}

// enough tells whether to answer now. Errors don't hurry: what isn't there may come.
func (f *shareFetch) enough() bool {
	fetches := false
	for _, p := range f.parts {
		fetches = fetches || p.fetch
	}
	return !fetches || f.total >= int(max(f.req.MinBytes, 1)) || f.backlog && f.total > 0 ||
		!time.Now().Before(f.until)
}

// look finds what there is in the log for the group, without taking it.
func (f *shareFetch) look() {
	f.total, f.backlog = 0, false
	left := int(f.req.MaxBytes)
	for _, p := range f.parts {
		if !p.fetch {
			continue
		}
		p.slice.Release()
		p.s, p.code = f.b.shares.Partition(f.session.Group, p.id)
		if p.s == nil {
			continue
		}
		p.seen = p.s.Version()
		f.read(p, left)
		f.total += p.slice.Len()
		left -= p.slice.Len()
	}
}

func (f *shareFetch) read(p *sharePart, left int) {
	log := p.s.Replica()
	p.remoteVersion = log.RemoteVersion()
	if f.rules.ReadCommitted {
		if err := log.LoadProducers(); err != nil {
			p.code = log.StorageError("loading producers", err)
			return
		}
	}
	p.bound = log.Bound(partition.ConsumerIsolation(f.rules.ReadCommitted))
	var ok bool
	p.from, ok, p.code = p.s.NextOffset(&f.rules)
	file := log.Log()
	full := f.req.MaxRecords <= 0 || left <= 0 && f.total > 0
	if !ok || full || file == nil || batch.Offset(p.from) >= p.bound {
		return
	}
	var err error
	p.slice, err = file.Read(batch.Offset(p.from), p.bound, max(left, 0), f.total == 0)
	if p.remote = isOutOfRange(err) && log.IsRemote(batch.Offset(p.from)); p.remote {
		left = min(left, f.conn.MaxCopiedBytes()-f.total)
		p.slice, p.aborted, err = log.ReadRemote(&partition.RemoteRead{
			From: batch.Offset(p.from), Bound: p.bound, MaxBytes: max(left, 0), MinOne: f.total == 0,
			Committed: f.rules.ReadCommitted, Reader: p.s,
		})
	}
	switch {
	case err == nil:
		f.backlog = f.backlog || p.slice.InMemory() || file.LeavesBacklog(&p.slice, p.bound)
	case isOutOfRange(err), errors.Is(err, partition.ErrRemotePending), errors.Is(err, seglog.ErrChanged):
	default:
		p.code = countReadError(log, batch.Offset(p.from), err)
	}
}

// park puts the fetch where its condition will come true: on its partitions, where records may come, and on
// what the group has of them, which may be given back. False: it may have come true meanwhile.
func (f *shareFetch) park() bool {
	f.parked.Missing.Store(int64(max(f.req.MinBytes, 1)) - int64(f.total))
	for _, p := range f.parts {
		if p.slice.Release(); p.fetch && p.s != nil {
			p.s.Park(&f.parked, &p.waiters)
		}
	}
	q := partition.ConsumerIsolation(f.rules.ReadCommitted)
	for _, p := range f.parts {
		if p.fetch && p.s != nil && (p.s.Version() != p.seen || p.s.Replica().Bound(q) != p.bound ||
			p.s.Replica().RemoteVersion() != p.remoteVersion) {
			f.leave()
			return false
		}
	}
	f.b.m.ParkedShareFetch.Add(1)
	return true
}

func (f *shareFetch) leave() {
	for _, p := range f.parts {
		if p.fetch && p.s != nil {
			p.waiters[0].Leave()
			p.waiters[1].Leave()
			f.left = append(f.left, p.s)
		}
	}
}

// pass lets the next member have what is there for it.
func (f *shareFetch) pass() {
	q := partition.ConsumerIsolation(f.rules.ReadCommitted)
	for _, s := range f.left {
		s.PassTurn(q)
	}
	f.left = nil
}

// resume runs when there may be enough, when the time is up, or when the client is gone.
func (f *shareFetch) resume(r *wire.Request) {
	late := !time.Now().Before(f.until)
	if !r.Gone() && !late && f.parked.Missing.Load() > 0 {
		return
	}
	f.leave()
	f.b.m.ParkedShareFetch.Add(-1)
	f.b.m.ShareFetchResumes.Inc()
	if r.Gone() {
		f.pass()
	} else {
		f.serve(r)
	}
}

// take acquires records for the member, as many as it wants.
func (f *shareFetch) take() {
	left := int(f.req.MaxRecords)
	for _, p := range f.parts {
		if p.slice.Len() == 0 {
			continue
		}
		found, ends, err := p.found(left+f.rules.Locks, f.rules.ReadCommitted)
		if hole, ok := errors.AsType[*seglog.HoleError](err); ok {
			p.code = p.s.Replica().ReadError(batch.Offset(p.from), hole)
		} else if err != nil && !isOutOfRange(err) && !errors.Is(err, seglog.ErrChanged) {
			// After retention or compaction, the next fetch reads what is there now. Other errors are reported.
			f.b.log.Error("share fetch failed", "partition", p.s.Replica().String(), "offset", p.from, "error", err)
			p.code = kerr.KafkaStorageError
		} else if err == nil && left > 0 {
			p.got = p.s.Acquire(f.session, found, share.Demand{
				Records: left, Strict: f.req.ShareAcquireMode == 1, BatchSize: int(f.req.BatchSize),
			})
		}
		if len(p.got) == 0 {
			p.slice.Release()
			continue
		}
		last := p.got[len(p.got)-1].Last
		for i, b := range found.Batches {
			if b.Last >= last {
				p.slice.Cut(0, ends[i])
				break
			}
		}
		for _, a := range p.got {
			left -= int(a.Last - a.First + 1)
		}
	}
}

// found is what the slice holds, up to about most offsets, and where each batch of it ends.
func (p *sharePart) found(most int, committed bool) (f share.Found, ends []int, err error) {
	var aborted []seglog.AbortedTxn
	if log := p.s.Replica(); p.remote {
		aborted = p.aborted
	} else if committed && log.Log() != nil {
		if aborted, err = log.AbortedIn(&p.slice, batch.Offset(p.from), p.bound); err != nil {
			return f, nil, err
		}
	}
	f.From = p.from
	abortedUntil := map[int64]batch.Offset{} // by producer: the marker of its latest abort that has begun
	err = p.slice.Headers(func(v batch.View, end int) bool {
		b := share.Batch{Range: share.Range{First: int64(v.BaseOffset()), Last: int64(v.LastOffset())}}
		b.Void = v.Control() || v.Count() == 0
		for ; len(aborted) > 0 && aborted[0].First <= v.BaseOffset(); aborted = aborted[1:] {
			abortedUntil[aborted[0].ProducerID] = aborted[0].Last
		}
		if last, ok := abortedUntil[v.ProducerID()]; ok && v.Transactional() && v.LastOffset() <= last {
			b.Void = true
		}
		f.Batches, ends = append(f.Batches, b), append(ends, end)
		return b.Last-p.from < int64(most)
	})
	return f, ends, err
}
