package broker

import (
	"errors"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// copyLimit is the largest range that is copied into the reply: one write with all of it wakes the reader
// once. Above, sendfile's own calls cost less than the copy.
const copyLimit = 64 << 10

// copyTotal is how much of a reply is copied, however many small ranges it has. A slow reader holds that much
// memory, so nothing is copied when the connection's budget does not allow it.
const copyTotal = 256 << 10

// filePage is what sendfile takes at a time.
const filePage = 4 << 10

// copiedBytes returns how much of a range of n bytes is worth copying: all of it, or its edges.
func copiedBytes(n int) int {
	if n > copyLimit {
		return 2 * filePage
	}
	return n
}

// copySizes are the bytes of a reply's records that may be copied into it, and those that have no file.
type copySizes struct{ optional, remote int }

// add counts n bytes that were read into a slice, or beside it.
func (c *copySizes) add(s *seglog.Slice, n int) {
	if s.InMemory() {
		c.remote += n
	} else {
		c.optional += copiedBytes(n)
	}
}

// growReply makes room for a reply's headers and, if memory allows, for copies of its records. It returns the
// length of o.B from which no more records may be copied.
func growReply(o *wire.Out, headers int, copies copySizes) int {
	if !o.Grow(headers, min(copies.optional, copyTotal+copyLimit)+copies.remote) {
		return 0
	}
	return len(o.B) + copyTotal
}

func (q *fetch) copySizes() (c copySizes) {
	for i := range q.list {
		c.add(&q.list[i].got.slice, q.list[i].got.size())
	}
	return c
}

// refuse answers with an error of the whole request.
func (q *fetch) refuse(r *wire.Request, code kerr.Code) {
	o := r.Begin()
	b := append32(o.B, 0)
	b = append16(b, int16(code))
	b = append32(b, 0)
	b = appendCount(b, 0, q.version >= 12)
	o.B = appendTags(b, q.version >= 12)
	r.End(o)
}

// answer writes the reply. Big ranges stay in their files: the connection sends them from there.
func (q *fetch) answer(r *wire.Request) {
	if q.obeysClientQuota() {
		if wait := q.b.quotas.throttleFetch(r, q.total+q.overhead()); wait > 0 {
			q.release()
			q.answerEmpty(r, int32(wait.Milliseconds()))
			return
		}
	}
	if q.readsByRack() {
		for i := range q.list {
			q.redirectToLeader(&q.list[i])
		}
	}
	q.choose()
	if q.replica >= 0 {
		q.countReplicated()
		q.suspendIdle()
		q.b.m.FetchFollowerTime.ObserveDuration(time.Since(r.Received))
	} else {
		q.countConsumed()
		q.b.m.FetchConsumerTime.ObserveDuration(time.Since(r.Received))
	}
	flex := q.version >= 12
	o := r.Begin()
	q.copyEnd = growReply(o, q.overhead(), q.copySizes())
	b := q.appendHead(o.B, 0)
	o.B = appendCount(b, q.topics(), flex)
	var moved []int32
	for i := 0; i < len(q.list); {
		i = q.appendTopic(o, i, &moved)
	}
	if q.version >= 16 && len(moved) > 0 {
		o.B = q.b.appendEndpoints(o.B, r.Conn, moved)
	} else {
		o.B = appendTags(o.B, flex)
	}
	q.endSession()
	r.End(o)
	if q.replica < 0 {
		q.b.m.BytesOut.Add(int64(q.total))
	}
}

func (q *fetch) appendHead(b []byte, throttle int32) []byte {
	if q.version >= 1 {
		b = append32(b, throttle)
	}
	if q.version < 7 {
		return b
	}
	b = append16(b, 0)
	id := int32(0)
	if q.session != nil && q.session.Len() > 0 {
		id = q.session.ID()
	}
	return append32(b, id)
}

// answerEmpty tells a client to wait. Its session doesn't notice: what it was due, it is due next time.
func (q *fetch) answerEmpty(r *wire.Request, throttle int32) {
	flex := q.version >= 12
	o := r.Begin()
	b := q.appendHead(o.B, throttle)
	b = appendCount(b, 0, flex)
	o.B = appendTags(b, flex)
	q.endSession()
	r.End(o)
}

// overhead is about what a reply has around the records.
func (q *fetch) overhead() int { return 32 + 40*len(q.list) }

// choose decides which partitions the reply tells.
func (q *fetch) choose() {
	for i := range q.list {
		f := &q.list[i]
		f.tell = true
		if f.part == nil {
			continue
		}
		// A follower ignores the offsets in a diverging answer, so what it was sent says nothing about what it
		// knows. It cannot join the ISR without the log start.
		lacksStart := q.replica >= 0 && f.logStart >= 0 && f.logStart < f.got.start
		changed := q.session.Tell(f.part, replica.Answer{
			HighWatermark: f.got.hw, LogStart: f.got.start, Data: f.got.size() > 0,
			Failed: f.got.code != kerr.None || f.got.diverging, Always: lacksStart || f.got.readReplica >= 0,
		})
		f.tell = changed || q.full
	}
}

// topics counts the runs of told partitions of one topic.
func (q *fetch) topics() int {
	n := 0
	var last *fetchPart
	for i := range q.list {
		if f := &q.list[i]; f.tell {
			if last == nil || !f.sameTopic(last) {
				n++
			}
			last = f
		}
	}
	return n
}

func (f *fetchPart) sameTopic(o *fetchPart) bool { return f.id == o.id && f.topic == o.topic }

// appendTopic appends the run of told partitions that begins at i or later, and returns where to go on.
func (q *fetch) appendTopic(o *wire.Out, i int, moved *[]int32) int {
	for i < len(q.list) && !q.list[i].tell {
		i++
	}
	if i == len(q.list) {
		return i
	}
	first, end, n := &q.list[i], i, 0
	for ; end < len(q.list) && (!q.list[end].tell || q.list[end].sameTopic(first)); end++ {
		if q.list[end].tell {
			n++
		}
	}
	flex := q.version >= 12
	if q.version >= 13 {
		o.B = append(o.B, first.id[:]...)
	} else {
		o.B = appendString(o.B, first.topic, flex)
	}
	o.B = appendCount(o.B, n, flex)
	for ; i < end; i++ {
		if f := &q.list[i]; f.tell {
			q.appendPart(o, f)
			q.appendPartTags(o, f, moved)
		}
	}
	o.B = appendTags(o.B, flex)
	return end
}

// appendPart appends a partition. If its records cannot be read, it gets a retriable error in their place.
func (q *fetch) appendPart(o *wire.Out, f *fetchPart) {
	start := len(o.B)
	err := q.tryAppendPart(o, f)
	if err == nil {
		return
	}
	if errors.Is(err, errDamaged) {
		q.appendPart(o, f)
		return
	}
	if errors.Is(err, syscall.EIO) {
		_ = f.p.StorageError("fetch", err)
	} else { // The log may only have been truncated since it was read.
		q.b.log.Warn("reading the log failed", "partition", f.p.String(), "error", err)
	}
	q.b.m.Partition.FailedFetch.Inc()
	f.p.Traffic.FailedFetches.Inc()
	f.got.slice.Release()
	o.B, f.got = o.B[:start], noRecords(kerr.KafkaStorageError)
	q.appendPart(o, f)
}

func (q *fetch) tryAppendPart(o *wire.Out, f *fetchPart) (err error) {
	flex := q.version >= 12
	code := f.got.code
	if code == kerr.KafkaStorageError && q.version <= 5 {
		code = kerr.NotLeaderOrFollower
	}
	b := append32(o.B, f.n)
	b = append16(b, int16(code))
	b = append64(b, int64(f.got.hw))
	if q.version < batchesSince {
		o.B = append(appendCount(b, len(f.got.converted), false), f.got.converted...)
		return nil
	}
	b = append64(b, int64(f.got.lso))
	if q.version >= 5 {
		b = append64(b, int64(f.got.start))
	}
	b = q.appendAborted(b, f)
	if q.version >= 11 {
		b = append32(b, int32(f.got.readReplica))
	}
	n := f.got.size()
	b = appendCount(b, n, flex)
	switch few := len(b) < q.copyEnd; {
	case n == 0:
		o.B = b
	case f.got.fresh != nil:
		o.B = b
		o.Lend(f.got.fresh)
	case n <= copyLimit && few || f.got.slice.File() == nil:
		if b, err = f.got.slice.AppendRange(b, 0, n); err == nil {
			err = q.dropDamaged(f, b[len(b)-n:])
		}
		if err == nil {
			o.B = b
			f.got.slice.Release()
		}
	default:
		o.B = b
		err = q.leaveRecords(o, f, few)
	}
	return err
}

// leaveRecords leaves the records in their file for sendfile, which moves 16 pages at a time: one that it
// would begin or end inside costs another turn each time. So those at the edges are copied, if they may be.
func (q *fetch) leaveRecords(o *wire.Out, f *fetchPart, edges bool) error {
	s := f.got.slice
	from, to := 0, s.Len()
	if edges {
		from = int(-s.Pos() & (filePage - 1))
		to -= int((s.Pos() + int64(to)) & (filePage - 1))
	}
	// Both edges are read first, because the file cannot be taken out of the reply again.
	b, err := s.AppendRange(o.B, 0, from)
	middle := len(b)
	if err == nil {
		b, err = s.AppendRange(b, to, s.Len()-to)
	}
	if err != nil {
		return err
	}
	o.B = b[:middle]
	s.Cut(from, to-from)
	o.File(newFileRange(s)) // which lets go of the file when the reply is out
	o.B = b
	f.got.slice = seglog.Slice{}
	return nil
}

func (q *fetch) appendAborted(b []byte, f *fetchPart) []byte {
	flex := q.version >= 12
	if f.p == nil {
		return appendCount(b, 0, flex)
	}
	if !q.committed || f.got.code != kerr.None {
		return appendCount(b, -1, flex)
	}
	b = appendCount(b, len(f.got.aborted), flex)
	for _, t := range f.got.aborted {
		b = append64(b, t.ProducerID)
		b = append64(b, int64(t.First))
		b = appendTags(b, flex)
	}
	return b
}

func (q *fetch) appendPartTags(o *wire.Out, f *fetchPart, moved *[]int32) {
	if q.version < 12 {
		return
	}
	leader, epoch := int32(-1), int32(-1)
	if f.got.code == kerr.NotLeaderOrFollower || f.got.code == kerr.FencedLeaderEpoch {
		leader, epoch = q.b.leaderOf(f.topic, f.id, f.n)
	}
	n := 0
	if f.got.diverging {
		n++
	}
	if leader >= 0 {
		n++
		if !slices.Contains(*moved, leader) {
			*moved = append(*moved, leader)
		}
	}
	b := append(o.B, byte(n))
	if f.got.diverging {
		b = append(b, 0, 13)
		b = append32(b, f.got.divEpoch)
		b = append64(b, int64(f.got.divEnd))
		b = append(b, 0)
	}
	if leader >= 0 {
		b = appendLeaderTag(b, 1, leader, epoch)
	}
	o.B = b
}

// fileRange is a slice of a log on its way to a socket.
type fileRange struct{ s seglog.Slice }

var fileRanges = sync.Pool{New: func() any { return new(fileRange) }}

func newFileRange(s seglog.Slice) *fileRange {
	f := fileRanges.Get().(*fileRange)
	f.s = s
	return f
}

// Len is the number of bytes.
func (f *fileRange) Len() int { return f.s.Len() }

// ReadAt reads inside the range.
func (f *fileRange) ReadAt(p []byte, off int64) (int, error) { return f.s.ReadAt(p, off) }

// Descriptor is the file to send from.
func (f *fileRange) Descriptor() (fd uintptr, pos int64, ok bool) {
	file := f.s.File()
	if file == nil {
		return 0, 0, false
	}
	return file.Fd(), f.s.Pos(), true
}

// Removed reports whether the segment has been removed.
func (f *fileRange) Removed() bool { return f.s.Removed() }

// Release gives the file back.
func (f *fileRange) Release() {
	f.s.Release()
	fileRanges.Put(f)
}
