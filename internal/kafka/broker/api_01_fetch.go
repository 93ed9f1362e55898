package broker

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// fetch is one Fetch request: what was asked, and what there is. Pooled; a connection's goroutine owns it.
type fetch struct {
	b           *Broker
	version     int16
	replica     int32 // a follower's node id, negative for consumers
	brokerEpoch int64 // a follower's
	connection  int64
	rack        string // a consumer's
	access      fetchAccess
	maxWait     int32
	minBytes    int
	maxBytes    int
	committed   bool
	sessionID   int32
	epoch       int32
	names       []byte // what topic names are copied to: the request's bytes don't outlive its parking
	list        []fetchPart
	forgotten   []replica.PartKey

	session *replica.Session // nil without one
	full    bool             // every partition is told, changed or not
	until   time.Time
	// received is when the request arrived. remoteUntil is zero unless the last read waits for remote storage.
	received, remoteUntil time.Time
	conn                  *wire.Conn

	total   int  // bytes read
	urgent  bool // A partition has an answer that does not wait for minBytes.
	filled  bool // Converted messages have reached the reply's limit.
	reread  bool // This is not the first read.
	expired bool
	copyEnd int                   // records are copied while the connection's output is shorter than this
	fresh   *partition.FreshBatch // has the batch that this fetch waited for, while who appended it answers

	parked       partition.ParkedFetch
	waits        []partition.Waiter
	committedNow partition.Notifications // the requests that a follower's position completes
	onResume     func(*wire.Request)
}

// fetchPart is one partition of a request, or of its session.
type fetchPart struct {
	topic       string
	id          [16]byte
	n           int32
	leaderEpoch int32
	lastFetched int32
	maxBytes    int32
	offset      batch.Offset
	logStart    batch.Offset // the follower's
	part        *replica.Part
	denied      kerr.Code
	noSpace     bool         // on the follower's disk
	expired     batch.Offset // see replica.ExpiredLocallyTag

	p     *Partition
	role  *partition.Role // under which it was read
	bound batch.Offset    // up to where was read
	got   fetched
	tell  bool
}

// fetched is what a read of a partition gave.
type fetched struct {
	code           kerr.Code
	hw, lso, start batch.Offset
	slice          seglog.Slice
	fresh          batch.View // instead of slice
	converted      []byte     // instead of slice, for a version before batchesSince
	aborted        []seglog.AbortedTxn
	readReplica    meta.NodeID // where the consumer should go instead
	diverging      bool
	divEpoch       int32
	divEnd         batch.Offset
	awaitsRemote   bool // A change of the partition's RemoteVersion may change the answer.
	remoteVersion  uint64
}

func noRecords(code kerr.Code) fetched {
	return fetched{code: code, hw: -1, lso: -1, start: -1, readReplica: meta.NoNode}
}

var fetches sync.Pool

func newFetch() *fetch {
	if q, ok := fetches.Get().(*fetch); ok {
		return q
	}
	q := new(fetch)
	q.onResume = q.resume
	return q
}

func (b *Broker) serveFetch(r *wire.Request) {
	q := newFetch()
	q.b, q.version, q.connection = b, r.Version, r.Conn.ID
	if err := q.decode(r.Body); err != nil {
		r.Close("body of Fetch can't be read: " + err.Error())
		q.free()
		return
	}
	q.authorizeReplica(r)
	if code := q.begin(r.Received); code != kerr.None {
		q.refuse(r, code)
		q.free()
		return
	}
	if most, ok := b.quotas.windowBytes(r); ok && q.obeysClientQuota() {
		q.maxBytes = min(q.maxBytes, most)
	}
	q.maxBytes = r.MaxFetchBytes(q.maxBytes)
	q.minBytes = min(q.minBytes, q.maxBytes)
	q.authorizeTopics(r)
	b.m.FetchPartitions.Add(int64(len(q.list)))
	q.conn, q.received, q.until = r.Conn, r.Received, r.Received.Add(time.Duration(q.maxWait)*time.Millisecond)
	q.parked.Conn = r.Waker()
	q.serve(r)
}

// endSession releases the session. That precedes the response, which the next request may follow at once.
func (q *fetch) endSession() {
	if q.session != nil {
		q.b.sessions.end(q.session)
		q.session = nil
	}
}

func (q *fetch) free() {
	q.endSession()
	q.conn, q.reread, q.expired = nil, false, false
	clear(q.list)
	clear(q.forgotten)
	q.b, q.session, q.sessionID, q.full, q.committed, q.fresh = nil, nil, 0, false, false, nil
	q.list, q.forgotten, q.names, q.waits = q.list[:0], q.forgotten[:0], q.names[:0], q.waits[:0]
	fetches.Put(q)
}

// serve reads, and answers or parks.
func (q *fetch) serve(r *wire.Request) {
	q.read()
	for !q.enough() && time.Now().Before(q.deadline()) {
		if q.park() {
			r.Park(q.deadline(), q.onResume)
			return
		}
		q.read()
	}
	q.answer(r)
	q.free()
}

// enough tells whether to answer now.
func (q *fetch) enough() bool {
	if q.total == 0 && !q.remoteUntil.IsZero() {
		return q.urgent
	}
	return q.maxWait <= 0 || q.total >= q.minBytes || q.urgent ||
		len(q.list) == 0 && (q.session == nil || q.session.Len() == 0)
}

// park puts the fetch where its condition will come true: on its partitions. False: it may have come true
// meanwhile.
func (q *fetch) park() bool {
	q.release()
	q.fresh = nil
	q.parked.Missing.Store(int64(max(q.minBytes-q.total, 1)))
	q.waits = slices.Grow(q.waits[:0], len(q.list)+1)[:len(q.list)]
	for i := range q.list {
		w := &q.waits[i]
		w.Fetch = &q.parked
		q.list[i].p.Waiters(q.isolation()).Add(w)
	}
	changed := false
	if resumed := q.resumed(); resumed != nil {
		q.waits = append(q.waits, partition.Waiter{Fetch: &q.parked})
		resumed.waiters.Add(&q.waits[len(q.list)])
		changed = !resumed.empty()
	}
	for i := range q.list {
		changed = changed || q.changedSinceRead(&q.list[i])
	}
	if changed {
		q.leave()
		return false
	}
	q.b.m.ParkedFetch.Add(1)
	return true
}

func (q *fetch) changedSinceRead(f *fetchPart) bool {
	if f.got.awaitsRemote { // Appends do not change its answer.
		return f.p.RemoteVersion() != f.got.remoteVersion || f.p.Role() != f.role
	}
	return q.bound(f) != f.bound || f.p.Role() != f.role || f.p.LogStart() != f.got.start ||
		q.b.env.FollowerReads && f.p.HW() != f.got.hw || q.owesConfirmation(f)
}

func (q *fetch) leave() {
	for i := range q.waits {
		q.waits[i].Leave()
	}
	q.waits = q.waits[:0]
}

// resume runs when there may be enough, when the time is up, or when the client is gone.
func (q *fetch) resume(r *wire.Request) {
	late := !time.Now().Before(q.deadline())
	if !r.Gone() && !late && q.parked.Missing.Load() > 0 {
		return
	}
	q.leave()
	q.b.m.ParkedFetch.Add(-1)
	if r.Gone() {
		q.free()
		return
	}
	if q.expired = late; late {
		q.b.m.FetchExpired.Inc()
	}
	q.fresh, _ = r.Offered().(*partition.FreshBatch)
	q.serve(r)
}

// read reads all partitions in their order, within the request's bounds.
func (q *fetch) read() {
	q.release()
	h := q.b.host.Table()
	q.addResumed()
	q.total, q.urgent, q.filled, q.remoteUntil = 0, false, false, time.Time{}
	left, first := q.maxBytes, q.firstToRead()
	for i := range q.list {
		f := &q.list[(first+i)%len(q.list)]
		f.got = noRecords(f.denied)
		if f.denied == kerr.None {
			q.resolve(h, f)
		}
		if f.p != nil {
			if !q.reread {
				f.p.Traffic.Fetches.Inc()
			}
			q.readPartition(f, left, q.total == 0)
		}
		n := f.got.size()
		q.total += n
		if left -= n; q.filled {
			left = 0
		}
		q.urgent = q.urgent || f.got.code != kerr.None && !f.got.awaitsRemote || f.got.diverging ||
			f.got.readReplica >= 0 || q.hasNewsForFollower(f) || q.owesConfirmation(f)
	}
	q.reread = true
	q.committedNow.Resume()
}

// release lets go of the files of the last read.
func (q *fetch) release() {
	for i := range q.list {
		q.list[i].got.slice.Release()
		q.list[i].got.fresh, q.list[i].got.converted = nil, nil
	}
}

// size is how many bytes of records there are.
func (g *fetched) size() int { return g.slice.Len() + len(g.fresh) + len(g.converted) }

// resolve finds the partition, or the code that tells why there is none.
func (q *fetch) resolve(h *partition.Table, f *fetchPart) {
	var t *partition.Topic
	var known *meta.Topic
	unknown := kerr.UnknownTopicOrPartition
	if q.version >= 13 {
		if t = h.TopicByID(f.id); t == nil {
			known, unknown = q.b.Image().TopicByID(f.id), kerr.UnknownTopicID
		}
	} else if t = h.Topic(f.topic); t == nil {
		known = q.b.Image().Topic(f.topic)
	}
	if f.p = t.Partition(f.n); f.p != nil {
		return
	}
	f.got.code = unknown
	if t != nil {
		f.got.code = notHosted(len(t.Partitions), f.n)
	} else if known != nil {
		f.got.code = notHosted(len(known.Partitions), f.n)
	}
}

// isolation is how far the request may read.
func (q *fetch) isolation() partition.Isolation {
	if q.replica >= 0 {
		return partition.ReadLogEnd
	}
	return partition.ConsumerIsolation(q.committed)
}

// futureReplica is a broker that reads a replica up to the end of its log, without being its follower.
const futureReplica = -3

// fromOtherReplica reports whether a broker that knows the current leader epoch reads this replica, to repair
// its own or to catch up before it leads.
func (q *fetch) fromOtherReplica(f *fetchPart) bool {
	return (q.replica == debugReplica || q.replica == futureReplica) && q.access == fetchAll &&
		f.role != nil && f.leaderEpoch == f.role.LeaderEpoch
}

// fromRecoveringLeader reports whether an elected replica copies from this follower before it leads. Older
// versions of Kalda do that as debugReplica, after an unclean election or at any time in ZooKeeper mode.
func (q *fetch) fromRecoveringLeader(f *fetchPart) bool {
	return q.fromOtherReplica(f) &&
		(q.replica == futureReplica || f.role.Recovering || q.b.cfg.ControlPlane != nil)
}

// bound is the offset up to which the request may read a partition.
func (q *fetch) bound(f *fetchPart) batch.Offset {
	if q.fromRecoveringLeader(f) { // A follower's high watermark is behind what was acknowledged.
		return f.p.LEO()
	}
	return f.p.Bound(q.isolation())
}

// freshBatch returns the batch whose append woke this fetch, if it is what f asks for and fits into limit.
func (q *fetch) freshBatch(f *fetchPart, limit int) batch.View {
	if q.fresh == nil || q.fresh.Partition != f.p {
		return nil
	}
	v := q.fresh.Batch
	if len(v) > min(limit, copyLimit) || v.BaseOffset() != f.offset || v.LastOffset() >= f.bound {
		return nil
	}
	return v
}

// onePacket is as much as goes into the largest packet there is, with what is around it in a reply.
const onePacket = 64<<10 - 512

// fit takes a little off a limit of the first records of a reply if they go into one packet then: what would
// spill over is most likely half a batch, and wakes the reader once more on a link that takes such packets.
func (q *fetch) fit(limit int, first bool) int {
	if first && limit > onePacket && limit <= copyLimit && q.minBytes <= onePacket {
		return onePacket
	}
	return limit
}

// followerReadsSince is the first version whose consumers may read from a follower (KIP-392).
const followerReadsSince = 11

// checkRole returns the error if this replica may not serve the request.
func (q *fetch) checkRole(f *fetchPart) kerr.Code {
	r := f.role
	if f.p.Offline() {
		return kerr.KafkaStorageError
	}
	if code := r.CheckEpoch(max(f.leaderEpoch, -1)); code != kerr.None {
		return code
	}
	var allowed bool
	switch {
	case q.replica >= 0 && r.CatchingUp:
		at := partition.Position{LogStart: f.logStart, LogEnd: f.offset, LastEpoch: batch.Epoch(f.lastFetched)}
		f.p.RecordPosition(f.leaderEpoch, meta.NodeID(q.replica), at, f.expired)
	case q.replica >= 0:
		allowed = r.Leading && slices.Contains(r.Replicas, meta.NodeID(q.replica))
		if r.Leading && !allowed && f.leaderEpoch >= 0 {
			return kerr.UnknownLeaderEpoch // A reassignment adds replicas without a new epoch: the follower is ahead.
		}
	case r.Leading, q.replica == debugReplica, q.fromOtherReplica(f):
		allowed = true
	default: // A follower that lags sends consumers back: OFFSET_OUT_OF_RANGE could make them reset.
		allowed = q.version >= followerReadsSince && r.Following && f.offset <= f.p.LEO() &&
			(r.InISR(q.b.cfg.NodeID) || q.readsByRack() && f.offset >= f.p.LogStart())
	}
	if !allowed {
		return kerr.NotLeaderOrFollower
	}
	return kerr.None
}

// readPartition reads at most left bytes, or one batch however big if one is set.
func (q *fetch) readPartition(f *fetchPart, left int, one bool) {
	f.role = f.p.Role()
	if f.got.code = q.checkRole(f); f.got.code != kerr.None {
		return
	}
	if f.p.LeadershipEnded() {
		f.got.code = kerr.NotLeaderOrFollower
		return
	}
	if q.checkPosition(f) && f.offset < f.bound && (left > 0 || one) && !q.throttled(f) {
		if limit := min(left, int(f.maxBytes)); q.version < batchesSince {
			q.readConverted(f, limit, one)
		} else {
			q.readSlice(f, q.fit(limit, one), one)
		}
	}
	// Reads take no lock. In a later epoch the log may have been truncated under this one.
	if f.p.LeaderEpoch() != f.role.LeaderEpoch {
		f.got.slice.Release()
		f.got = noRecords(kerr.NotLeaderOrFollower)
	}
}

// redirectToLeader names the leader as the preferred read replica, if this is a follower outside the ISR and
// has no records to answer with. After an error, librdkafka would stay on the follower for five minutes.
//
// The follower serves and waits like any other before that, because its view of the ISR may be outdated, and
// the leader would then send the consumer straight back.
func (q *fetch) redirectToLeader(f *fetchPart) {
	r, got := f.role, &f.got
	isEmpty := got.code == kerr.NotLeaderOrFollower || got.code == kerr.None && got.size() == 0
	if isEmpty && f.p != nil && r != nil && r.Following && !r.InISR(q.b.cfg.NodeID) {
		got.code, got.readReplica = kerr.None, r.Leader
		got.lso, got.hw, got.start = f.p.LSO(), f.p.HW(), f.p.LogStart()
	}
}

// readsByRack reports whether the request comes from a consumer that follows a preferred read replica.
func (q *fetch) readsByRack() bool { return q.b.env.FollowerReads && q.replica == -1 && q.rack != "" }

// checkPosition checks the fetch offset and fills in the partition's offsets. It reports whether to read.
func (q *fetch) checkPosition(f *fetchPart) bool {
	p, got := f.p, &f.got
	if q.committed {
		if err := p.LoadProducers(); err != nil {
			q.storageError(f, err)
			return false
		}
	}
	isSource := f.role.Leading || q.fromOtherReplica(f)
	if isSource && f.lastFetched >= 0 && f.lastFetched != f.role.LeaderEpoch && q.diverges(f) {
		return false
	}
	start := p.LogStart()
	if f.offset < start || f.offset > p.LEO() {
		got.code = kerr.OffsetOutOfRange
	} else if q.replica >= 0 && p.IsRemote(f.offset) { // Apache's follower takes its log start from the answer.
		got.code, got.lso, got.hw, got.start = kerr.OffsetMovedToTieredStorage, p.LSO(), p.HW(), start
	} else if q.replica >= 0 {
		got.code = q.updateFollowerState(f)
	}
	if got.code != kerr.None {
		return false
	}
	f.bound = q.bound(f)
	got.lso, got.hw, got.start = p.LSO(), p.HW(), start
	if q.readsByRack() {
		got.readReplica = p.ReadReplica(q.rack, f.offset)
	}
	return got.readReplica == meta.NoNode
}

func (q *fetch) readSlice(f *fetchPart, limit int, one bool) {
	p := f.p
	fresh := q.freshBatch(f, limit)
	var s seglog.Slice
	var err error
	switch {
	case fresh != nil:
	case q.replica == -1:
		s, err = p.Log().ReadForConsumer(f.offset, f.bound, max(limit, 0), one)
	default:
		s, err = p.Log().Read(f.offset, f.bound, max(limit, 0), one)
	}
	if fresh == nil && q.replica < 0 && !isOutOfRange(err) {
		p.NoteRead(f.offset)
	}
	switch {
	case err != nil || !q.committed:
	case fresh != nil:
		f.got.aborted, err = p.Log().Aborted(f.offset, fresh.LastOffset()+1)
	default:
		f.got.aborted, err = p.AbortedIn(&s, f.offset, f.bound)
	}
	if isOutOfRange(err) && p.IsRemote(f.offset) {
		s.Release()
		q.readRemote(f, limit, one)
		return
	}
	if errors.Is(err, seglog.ErrChanged) { // The consumer fetches again, from the new segment.
		s.Release()
		q.urgent = true
		return
	}
	if err != nil {
		s.Release()
		q.storageError(f, err)
		return
	}
	f.got.slice, f.got.fresh = s, fresh
	if fresh == nil && q.minBytes > 1 && q.total+s.Len() > 0 && p.Log().LeavesBacklog(&s, f.bound) {
		q.urgent = true
	}
}

func (q *fetch) storageError(f *fetchPart, err error) {
	f.got = noRecords(countReadError(f.p, f.offset, err))
	if q.replica == debugReplica && errors.Is(err, seglog.ErrCorrupt) {
		f.got.code = kerr.CorruptMessage // A replica that repairs itself must not wait for this copy.
	}
}

// diverges tells where the client's log and this one part, if they do (KIP-595).
func (q *fetch) diverges(f *fetchPart) bool {
	p := f.p
	e, end, err := p.Log().EndOffsetForEpoch(batch.Epoch(f.lastFetched))
	switch {
	case err != nil:
		q.storageError(f, err)
		return true
	case end == seglog.NoOffset, f.offset < p.LogStart():
		f.got.code = kerr.OffsetOutOfRange
		return true
	case replica.Diverges(replica.EpochEnd{Epoch: e, End: end}, batch.Epoch(f.lastFetched), f.offset):
		f.got.diverging, f.got.divEpoch, f.got.divEnd = true, int32(e), end
		f.got.hw, f.got.lso, f.got.start = p.HW(), p.LSO(), p.LogStart()
		return true
	}
	return false
}
