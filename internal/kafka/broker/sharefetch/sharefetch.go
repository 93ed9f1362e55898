// Package sharefetch serves ShareFetch and ShareAcknowledge, with which share groups consume.
package sharefetch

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
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/broker/sharepartition"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/waiting"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// shareFetch is one ShareFetch request. It is handled in these steps:
//
//  1. beginSession opens or continues the share session.
//  2. acknowledge applies the acknowledgements, and the request is parked until they are persisted.
//  3. serve reads the logs without locking any record, and parks the request until it has MinBytes.
//  4. acquire locks the records for the member, and reply sends them.
//
// Only the goroutine that currently serves the connection uses it. The exceptions are pendingAcks and each
// partition's ackResult, which the acknowledgements' callbacks set on any goroutine.
type shareFetch struct {
	conn       *wire.Conn
	b          *serving.State
	client     authorizer.Session
	req        *kmsg.ShareFetchRequest
	session    *sharepartition.Session
	config     config.ShareConfig
	partitions []*shareFetchPartition
	deadline   time.Time // the end of MaxWaitMillis
	totalBytes int       // of the records that were read
	hasBacklog bool      // Waiting cannot enlarge some partition's read, so MinBytes does not apply.

	pendingAcks  atomic.Int32 // partitions whose acknowledgements are not yet persisted
	parked       waiting.ParkedFetch
	unparkedFrom []*sharepartition.Partition // partitions it stopped waiting on; see wakeNextMembers
}

// shareFetchPartition is one partition of a shareFetch.
type shareFetchPartition struct {
	id           ident.TopicIDPartition
	hasAcks      bool // the request has acknowledgements for it
	ackResult    sharepartition.Result
	wantsRecords bool // records are to be fetched from it
	code         kerr.Code
	state        *sharepartition.Partition // the group's delivery state of the partition
	stateVersion uint64                    // state.Version() before the read
	bound        batch.Offset              // the offset at which the read had to stop
	from         int64                     // the offset at which the read started
	slice        seglog.Slice
	acquired     []share.Acquired

	remoteChangeCount uint64 // FetchWaiters.RemoteChangeCount before the read
	isRemote          bool   // slice and aborted come from ReadRemote
	aborted           []seglog.AbortedTxn

	waiters [2]waiting.Waiter // one for appends, and one for records that other members release
}

// Serve applies a ShareFetch request's acknowledgements, and acquires records for its member.
func Serve(b *serving.State, r *wire.Request) {
	f := &shareFetch{b: b, client: b.Authorizer.SessionFor(r), req: kmsg.NewPtrShareFetchRequest()}
	if !r.Decode(f.req) {
		return
	}
	f.deadline = r.Received.Add(time.Duration(f.req.MaxWaitMillis) * time.Millisecond)
	f.start(r)
}

// start begins the session, applies the acknowledgements, and then fetches.
func (f *shareFetch) start(r *wire.Request) {
	b := f.b
	if code := f.beginSession(r.Conn); code != kerr.None {
		f.replyError(r, code)
		return
	}
	f.conn, f.parked.Conn = r.Conn, r.Conn
	if quotaLimit, ok := b.Quotas.MaxFetchBytes(r); ok {
		f.req.MaxBytes = min(f.req.MaxBytes, int32(quotaLimit))
	}
	f.req.MaxBytes = int32(r.MaxFetchBytes(int(min(f.req.MaxBytes, b.FetchMaxBytes))))
	f.req.MinBytes = min(f.req.MinBytes, f.req.MaxBytes)
	if f.acknowledge() {
		f.serve(r)
		return
	}
	r.Park(time.Time{}, func(r *wire.Request) {
		if f.pendingAcks.Load() == 0 && !r.Abandoned() {
			f.serve(r)
		}
	})
}

// replyError fails the whole request. SHARE_SESSION_LIMIT_REACHED is not sent at once, because clients retry
// it without a pause. The request is instead parked until its deadline, like a fetch that finds no records,
// and is then started again, since another session may have ended meanwhile.
func (f *shareFetch) replyError(r *wire.Request, code kerr.Code) {
	switch {
	case r.Abandoned():
	case code == kerr.ShareSessionLimitReached && time.Now().Before(f.deadline):
		r.Park(f.deadline, func(r *wire.Request) {
			if !r.Abandoned() && !time.Now().Before(f.deadline) {
				f.start(r)
			}
		})
	default:
		resp := kmsg.NewPtrShareFetchResponse()
		resp.ErrorCode = int16(code)
		r.Reply(resp)
	}
}

// beginSession checks the request, and opens or continues its session. An error applies to the whole request.
func (f *shareFetch) beginSession(conn *wire.Conn) kerr.Code {
	q := f.req
	m, code := authorizeShareMember(f.b, f.client, q.GroupID, q.MemberID)
	if code != kerr.None {
		return code
	}
	// A request that renews locks must not fetch, so all its limits must be 0. ShareAcquireMode is 0
	// (batch-optimized) or 1 (record limit).
	limits := q.MaxWaitMillis | q.MinBytes | q.MaxBytes | q.MaxRecords
	if q.IsRenewAck && limits != 0 || q.ShareAcquireMode < 0 || q.ShareAcquireMode > 1 {
		return kerr.InvalidRequest
	}
	var requested, forgotten []ident.TopicIDPartition
	hasAcks := false
	for i := range q.Topics {
		for j := range q.Topics[i].Partitions {
			p := &q.Topics[i].Partitions[j]
			requested = append(requested, ident.TopicIDPartition{TopicID: q.Topics[i].TopicID, Partition: p.Partition})
			hasAcks = hasAcks || len(p.AcknowledgementBatches) > 0
		}
	}
	for _, t := range q.ForgottenTopicsData {
		for _, n := range t.Partitions {
			forgotten = append(forgotten, ident.TopicIDPartition{TopicID: t.TopicID, Partition: n})
		}
	}
	cache := f.b.SharePartitions
	if q.ShareSessionEpoch == sharepartition.InitialEpoch {
		if hasAcks {
			return kerr.InvalidRequest // A new session cannot have acquired records.
		}
		f.session, code = cache.OpenSession(conn, m, requested)
	} else {
		f.session, code = cache.ContinueSession(m, q.ShareSessionEpoch)
	}
	if code != kerr.None {
		return code
	}
	f.config = cache.GroupConfig(m.Group)
	if q.ShareSessionEpoch != sharepartition.FinalEpoch {
		for _, id := range cache.UpdateSession(f.session, requested, forgotten) {
			p := &shareFetchPartition{id: id}
			if !q.IsRenewAck {
				p.code = f.b.AuthorizeTopicID(f.client, id.TopicID)
				p.wantsRecords = p.code == kerr.None
			}
			f.partitions = append(f.partitions, p)
		}
	}
	return kerr.None
}

// authorizeShareMember checks that share groups are enabled, that the client may use the group, and that the
// group id and member id are valid. It returns the member that they identify.
func authorizeShareMember(
	b *serving.State, client authorizer.Session, group, id *string,
) (m sharepartition.Member, code kerr.Code) {
	switch {
	case !b.ShareGroupsEnabled():
		return m, kerr.UnsupportedVersion
	case group != nil && client.AuthorizeForAPI(acl.Group, *group) != kerr.None:
		return m, kerr.GroupAuthorizationFailed
	case group == nil || *group == "" || id == nil || *id == "" || len(*id) > 36:
		return m, kerr.InvalidRequest
	}
	return sharepartition.Member{Group: *group, ID: *id}, kerr.None
}

// ackEntryFinder returns a function that finds the entry of f.partitions that receives the result of a
// partition's acknowledgements. The function adds an entry if the session does not fetch that partition. A
// partition that the request names twice gets two entries, because the two results are set concurrently.
func (f *shareFetch) ackEntryFinder() func(ident.TopicIDPartition) *shareFetchPartition {
	unclaimed := make(map[ident.TopicIDPartition]*shareFetchPartition, len(f.partitions))
	for _, p := range f.partitions {
		unclaimed[p.id] = p
	}
	return func(id ident.TopicIDPartition) *shareFetchPartition {
		p := unclaimed[id]
		delete(unclaimed, id)
		if p == nil {
			p = &shareFetchPartition{id: id}
			f.partitions = append(f.partitions, p)
		}
		return p
	}
}

// acknowledge applies the request's acknowledgements, and reports whether all of them are persisted. If not,
// the connection is woken once they are.
func (f *shareFetch) acknowledge() bool {
	conn := f.parked.Conn
	var entryFor func(ident.TopicIDPartition) *shareFetchPartition
	f.pendingAcks.Store(1) // This extra count prevents a wake-up before all are submitted.
	for i := range f.req.Topics {
		t := &f.req.Topics[i]
		for j := range t.Partitions {
			acks := toShareAcks(toAcknowledgeBatches(t.Partitions[j].AcknowledgementBatches))
			if len(acks) == 0 {
				continue
			}
			if entryFor == nil {
				entryFor = f.ackEntryFinder()
			}
			p := entryFor(ident.TopicIDPartition{TopicID: t.TopicID, Partition: t.Partitions[j].Partition})
			p.hasAcks = true
			f.pendingAcks.Add(1)
			done := func(o sharepartition.Result) {
				p.ackResult = o
				if f.pendingAcks.Add(-1) == 0 {
					conn.Wake()
				}
			}
			if code := f.b.AuthorizeTopicID(f.client, p.id.TopicID); code != kerr.None {
				done(sharepartition.Result{Code: code})
				continue
			}
			f.b.SharePartitions.Acknowledge(f.session.Member, p.id, acks, f.req.IsRenewAck, done)
		}
	}
	return f.pendingAcks.Add(-1) == 0
}

// toAcknowledgeBatches converts acknowledgement batches to the type that ShareAcknowledge uses.
func toAcknowledgeBatches(
	batches []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch,
) []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch {
	out := make([]kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch, len(batches))
	for i, b := range batches {
		out[i] = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(b)
	}
	return out
}

// serve reads the partitions, and then replies or parks the request.
func (f *shareFetch) serve(r *wire.Request) {
	f.read()
	for !f.isSatisfied() {
		if f.park() {
			f.wakeNextMembers()
			r.Park(f.deadline, f.resume)
			return
		}
		f.read()
	}
	f.endTurn()
	f.acquire()
	f.wakeNextMembers()
	f.recordMetrics(r.Received)
	f.reply(r)
	if f.req.ShareSessionEpoch == sharepartition.FinalEpoch {
		f.b.SharePartitions.EndSession(f.session)
	}
}

// isSatisfied reports whether to reply now. An error does not end the wait, since the partition may still
// become available.
func (f *shareFetch) isSatisfied() bool {
	wantsRecords := false
	for _, p := range f.partitions {
		wantsRecords = wantsRecords || p.wantsRecords
	}
	hasEnough := f.totalBytes >= int(max(f.req.MinBytes, 1)) || (f.hasBacklog && f.totalBytes > 0)
	return !wantsRecords || hasEnough || !time.Now().Before(f.deadline)
}

// read reads the records that are available to the group, without acquiring them.
func (f *shareFetch) read() {
	f.totalBytes, f.hasBacklog = 0, false
	bytesLeft := int(f.req.MaxBytes)
	for _, p := range f.partitions {
		if !p.wantsRecords {
			continue
		}
		p.slice.Release()
		p.state, p.code = f.b.SharePartitions.Partition(f.session.Group, p.id)
		if p.state == nil {
			continue
		}
		p.stateVersion = p.state.Version()
		f.readPartition(p, bytesLeft)
		f.totalBytes += p.slice.Len()
		bytesLeft -= p.slice.Len()
	}
}

func (f *shareFetch) readPartition(p *shareFetchPartition, bytesLeft int) {
	hosted := p.state.Replica()
	p.remoteChangeCount = hosted.Fetches.RemoteChangeCount()
	if f.config.ReadCommitted {
		if err := hosted.LoadProducers(); err != nil {
			p.code = hosted.ReportStorageError("loading producers", err)
			return
		}
	}
	p.bound = hosted.Bound(partition.ConsumerIsolation(f.config.ReadCommitted))
	var ok bool
	p.from, ok, p.code = p.state.NextOffset(f.session, &f.config)
	log := hosted.Log()
	replyIsFull := f.req.MaxRecords <= 0 || bytesLeft <= 0 && f.totalBytes > 0
	if !ok || replyIsFull || log == nil || batch.Offset(p.from) >= p.bound {
		return
	}
	err := hosted.CheckComplete(batch.Offset(p.from), p.bound)
	if err != nil {
		p.code = hosted.ReportReadError(batch.Offset(p.from), err)
		return
	}
	p.slice, err = log.Read(batch.Offset(p.from), p.bound, max(bytesLeft, 0), f.totalBytes == 0)
	p.isRemote = errors.Is(err, seglog.ErrOffsetOutOfRange) && hosted.IsRemote(batch.Offset(p.from))
	if p.isRemote {
		bytesLeft = min(bytesLeft, f.conn.MaxCopiedBytes()-f.totalBytes)
		p.slice, p.aborted, err = hosted.ReadRemote(&partition.RemoteRead{
			From: batch.Offset(p.from), Bound: p.bound, MaxBytes: max(bytesLeft, 0), MinOne: f.totalBytes == 0,
			Committed: f.config.ReadCommitted, Reader: p.state,
		})
	}
	switch {
	case err == nil && p.slice.InMemory() && !f.conn.ReserveRecords(p.slice.Len()):
		p.slice.Release()
		p.slice, p.aborted = seglog.Slice{}, nil
	case err == nil:
		f.hasBacklog = f.hasBacklog || p.slice.InMemory() || log.WaitAddsNothing(&p.slice, p.bound)
	// These errors are not reported. The partition has no records in this read.
	case errors.Is(err, seglog.ErrOffsetOutOfRange), errors.Is(err, partition.ErrRemotePending),
		errors.Is(err, seglog.ErrChanged):
	default:
		p.code = serving.CountReadError(hosted, batch.Offset(p.from), err)
	}
}

// park registers the fetch as a waiter on its partitions, both for appends and for records that other members
// release. If a partition has changed since the read, it unregisters the fetch and returns false.
func (f *shareFetch) park() bool {
	f.parked.MissingBytes.Store(int64(max(f.req.MinBytes, 1)) - int64(f.totalBytes))
	for _, p := range f.partitions {
		p.slice.Release()
		if p.wantsRecords && p.state != nil {
			p.state.Park(&f.parked, &p.waiters)
		}
	}
	isolation := partition.ConsumerIsolation(f.config.ReadCommitted)
	for _, p := range f.partitions {
		if p.wantsRecords && p.state != nil && p.changedSinceRead(isolation) {
			f.unpark()
			return false
		}
	}
	f.b.Metrics.ParkedShareFetch.Add(1)
	return true
}

// changedSinceRead reports whether another read may find more records. p.state must not be nil.
func (p *shareFetchPartition) changedSinceRead(isolation partition.Isolation) bool {
	return p.state.Version() != p.stateVersion ||
		p.state.Replica().Bound(isolation) != p.bound ||
		p.state.Replica().Fetches.RemoteChangeCount() != p.remoteChangeCount
}

func (f *shareFetch) unpark() {
	for _, p := range f.partitions {
		if p.wantsRecords && p.state != nil {
			p.waiters[0].Leave()
			p.waiters[1].Leave()
			f.unparkedFrom = append(f.unparkedFrom, p.state)
		}
	}
}

// wakeNextMembers wakes the next parked member on each partition on which this fetch has stopped waiting, if
// records remain there. An append wakes only one member of a group, so each woken fetch must wake the next.
func (f *shareFetch) wakeNextMembers() {
	isolation := partition.ConsumerIsolation(f.config.ReadCommitted)
	for _, s := range f.unparkedFrom {
		s.WakeNextFetch(isolation)
	}
	f.unparkedFrom = nil
}

// resume runs when enough bytes may be available, when the deadline has passed, or when the client has
// disconnected.
func (f *shareFetch) resume(r *wire.Request) {
	deadlinePassed := !time.Now().Before(f.deadline)
	if !r.Abandoned() && !deadlinePassed && f.parked.MissingBytes.Load() > 0 {
		return
	}
	f.unpark()
	f.b.Metrics.ParkedShareFetch.Add(-1)
	f.b.Metrics.ShareFetchResumes.Inc()
	if r.Abandoned() {
		f.wakeNextMembers()
	} else {
		f.serve(r)
	}
}

// endTurn lets the session's next fetch begin with another partition.
func (f *shareFetch) endTurn() {
	for _, p := range f.partitions {
		if p.slice.Len() > 0 {
			f.b.SharePartitions.EndTurn(f.session, p.id)
			return
		}
	}
}

// acquire locks, for this member, up to MaxRecords of the records that were read. It cuts each slice off
// after the last batch with an acquired record.
func (f *shareFetch) acquire() {
	recordsLeft := int(f.req.MaxRecords)
	for _, p := range f.partitions {
		if p.slice.Len() == 0 {
			continue
		}
		found, ends, err := p.scanBatches(recordsLeft+f.config.MaxInFlight, f.config.ReadCommitted)
		// A hole is a damaged range of the log, whose records cannot be read.
		if hole, ok := errors.AsType[*seglog.HoleError](err); ok {
			p.code = p.state.Replica().ReportReadError(batch.Offset(p.from), hole)
		} else if errors.Is(err, seglog.ErrCorrupt) {
			p.code = p.state.Replica().ReportChecksumError(batch.Offset(p.from))
		} else if err != nil && !errors.Is(err, seglog.ErrOffsetOutOfRange) && !errors.Is(err, seglog.ErrChanged) {
			// If retention or compaction has changed the log, there is no error to report: the next fetch reads the
			// changed log. This branch handles all other errors.
			f.b.Log.Error("cannot read batch headers for a ShareFetch", "partition", p.state.Replica().String(), "offset", p.from, "error", err)
			p.code = kerr.KafkaStorageError
		} else if err == nil && recordsLeft > 0 {
			p.acquired = p.state.Acquire(f.session, found, share.FetchOptions{
				MaxRecords: recordsLeft, StrictLimit: f.req.ShareAcquireMode == 1, BatchSize: int(f.req.BatchSize),
			})
		}
		if len(p.acquired) == 0 {
			p.slice.Release()
			continue
		}
		last := p.acquired[len(p.acquired)-1].Last
		for i, b := range found.Batches {
			if b.Last >= last {
				p.slice.Narrow(0, ends[i])
				break
			}
		}
		for _, a := range p.acquired {
			recordsLeft -= int(a.Last - a.First + 1)
		}
	}
}

// scanBatches lists the batches in p.slice, and stops once they cover about maxOffsets offsets. ends holds
// the byte position in the slice at which each batch ends.
func (p *shareFetchPartition) scanBatches(
	maxOffsets int, readCommitted bool,
) (found share.LogRead, ends []int, err error) {
	var aborted []seglog.AbortedTxn
	if hosted := p.state.Replica(); p.isRemote {
		aborted = p.aborted
	} else if readCommitted && hosted.Log() != nil {
		if aborted, err = hosted.AbortedIn(&p.slice, batch.Offset(p.from), p.bound); err != nil {
			return found, nil, err
		}
	}
	found.From = p.from
	// abortedUntil maps a producer id to the offset of the abort marker of its latest aborted transaction that
	// starts at or before the current batch.
	abortedUntil := map[int64]batch.Offset{}
	err = p.slice.VisitHeaders(func(v batch.View, end int) bool {
		b := share.Batch{First: int64(v.BaseOffset()), Last: int64(v.LastOffset())}
		b.HiddenFromConsumers = v.Control() || v.Count() == 0
		for ; len(aborted) > 0 && aborted[0].First <= v.BaseOffset(); aborted = aborted[1:] {
			abortedUntil[aborted[0].ProducerID] = aborted[0].Last
		}
		if last, ok := abortedUntil[v.ProducerID()]; ok && v.Transactional() && v.LastOffset() <= last {
			b.HiddenFromConsumers = true
		}
		found.Batches, ends = append(found.Batches, b), append(ends, end)
		return b.Last-p.from < int64(maxOffsets)
	})
	return found, ends, err
}
