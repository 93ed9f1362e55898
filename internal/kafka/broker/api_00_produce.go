package broker

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// produce is one Produce request and its results. It is pooled. The connection's goroutine owns it until the
// reply is deferred.
type produce struct {
	b       *Broker
	version int16
	acks    int16
	timeout int32
	txn     []byte // transactional id, nil for none
	topics  []produceTopic
	parts   []producePart
	keys    []uint64 // room for repeats

	names []byte // the topics' names, once copyNames has run

	conn     *wire.Conn
	throttle time.Duration
	wakeups  partition.Notifications // delivered after all appends, so that one fetch carries them all
	verify   *verification           // of a transaction, before parts of the request can be appended
	waiting  atomic.Int32            // partitions whose high watermark isn't there yet
}

type produceTopic struct {
	name  []byte // below v13; like id it aliases the request
	id    [16]byte
	first int // in parts
	n     int
}

type producePart struct {
	n       int32
	records []byte
	partition.AppendResult
	part    *Partition
	guard   replica.Guard // of a transaction's first batch
	unsure  bool          // waits for the transaction's verification
	awaited bool          // waits for the high watermark
	commit  atomic.Int32  // the code that this wait ended with

	sequence     batchSequence
	afterRefusal bool // see partition.AppendOptions
}

var produces = sync.Pool{New: func() any { return new(produce) }}

var errCut = errors.New("the body is cut off or holds impossible lengths")

func (b *Broker) serveProduce(r *wire.Request) {
	q := produces.Get().(*produce)
	q.b, q.conn, q.version = b, r.Conn, r.Version
	if err := q.decode(r.Body); err != nil {
		r.Close("body of Produce can't be read: " + err.Error())
		q.free()
		return
	}
	b.m.ProducePartitions.Add(int64(len(q.parts)))
	q.appendAll(r)
	q.afterAppend(r)
}

// afterAppend wakes the readers, and then replies or waits for what is missing.
func (q *produce) afterAppend(r *wire.Request) {
	q.wakeups.Resume()
	if q.verify != nil {
		q.parkVerify(r)
		return
	}
	q.recordRefusals(r.Received.UnixMilli())
	q.throttle = q.b.quotas.throttleProduce(r, q.acks)
	switch {
	case q.acks == 0:
		q.finishWithoutReply(r)
	case !q.Ready() || q.conn.HasDeferred():
		q.deferReply(r)
	default:
		r.ReplyRaw(q.appendResponse)
		q.free()
	}
}

func (q *produce) free() {
	clear(q.topics)
	clear(q.parts)
	*q = produce{topics: q.topics[:0], parts: q.parts[:0], keys: q.keys, names: q.names[:0]}
	produces.Put(q)
}

// decode finds the parts of the body. Nothing is appended before all of it is known to be well-formed.
func (q *produce) decode(body []byte) error {
	c := cursor{b: body, flex: q.version >= 9}
	if q.version >= 3 {
		q.txn = c.str()
	}
	q.acks = c.i16()
	q.timeout = c.i32()
	for range c.count(6) {
		var t produceTopic
		if q.version >= 13 {
			t.id = c.uuid()
		} else {
			t.name = c.str()
		}
		t.first = len(q.parts)
		t.n = c.count(5)
		for range t.n {
			q.decodePart(&c)
		}
		c.tags()
		q.topics = append(q.topics, t)
	}
	c.tags()
	if c.bad {
		return errCut
	}
	q.once()
	return nil
}

func (q *produce) decodePart(c *cursor) {
	// Grown by hand: producePart holds an atomic, which append would copy. None of them is in use yet.
	if len(q.parts) == cap(q.parts) {
		q.parts = slices.Grow(q.parts, 1)
	}
	q.parts = q.parts[:len(q.parts)+1]
	p := &q.parts[len(q.parts)-1]
	p.n = c.i32()
	p.records = c.bytes()
	p.sequence = sequenceOf(p.records)
	c.tags()
}

// appendAll appends everything that can be.
func (q *produce) appendAll(r *wire.Request) {
	h := q.b.host.Table()
	now := r.Received.UnixMilli()
	whole, txnDenial := q.check(), q.authorizeTransaction(r)
	for i := range q.topics {
		t := &q.topics[i]
		host := q.host(h, t)
		denied := txnDenial
		if denied == kerr.None && q.b.cfg.Authorizer != nil {
			denied = q.b.authorizeRecords(r, host, borrow(t.name), t.id)
		}
		for j := t.first; j < t.first+t.n; j++ {
			p := &q.parts[j]
			code := cmp.Or(denied, whole)
			if code == kerr.None {
				code = q.find(p, t, host, r.ClientID)
			}
			if code != kerr.None {
				p.AppendResult = partition.Refused(code)
			} else {
				p.part.Traffic.Produces.Inc()
				p.afterRefusal = q.followsRefusal(t, p, now)
				q.append(p, now)
			}
			if p.Code != kerr.None {
				q.count(p)
				p.records = nil // a deferred reply must not pin the read buffer
			}
		}
	}
}

// check is what is wrong with the whole request.
func (q *produce) check() kerr.Code {
	switch {
	case q.acks < -1 || q.acks > 1:
		return kerr.InvalidRequiredAcks
	case q.txn != nil && q.b.cfg.Transactions == nil:
		return kerr.TransactionalIDAuthorizationFailed // nobody coordinates here: what producers take as final
	}
	return kerr.None
}

func (q *produce) host(h *partition.Table, t *produceTopic) *partition.Topic {
	if q.version >= 13 {
		return h.TopicByID(t.id)
	}
	return h.Topic(borrow(t.name))
}

// find finds the partition to append to.
func (q *produce) find(p *producePart, t *produceTopic, host *partition.Topic, client string) kerr.Code {
	if p.part = host.Partition(p.n); p.part == nil {
		return q.missing(p.n, t)
	}
	if meta.IsInternalTopic(host.Name) && client != "__admin_client" {
		return kerr.InvalidTopicException
	}
	return kerr.None
}

// missing is the code for a partition that isn't hosted.
func (q *produce) missing(n int32, t *produceTopic) kerr.Code {
	img := q.b.Image()
	if q.version >= 13 {
		topic := img.TopicByID(t.id)
		if topic == nil {
			return kerr.UnknownTopicID
		}
		return notHosted(len(topic.Partitions), n)
	}
	if topic := img.Topic(string(t.name)); topic != nil {
		return notHosted(len(topic.Partitions), n)
	}
	return kerr.UnknownTopicOrPartition
}

func notHosted(partitions int, n int32) kerr.Code {
	if n >= 0 && int(n) < partitions {
		return kerr.NotLeaderOrFollower
	}
	return kerr.UnknownTopicOrPartition
}

// append appends the one batch that a partition of a request may carry.
func (q *produce) append(p *producePart, now int64) {
	if q.version < 3 && batch.IsLegacy(p.records) {
		q.appendMessageSet(p, now)
		return
	}
	v, rest, err := batch.Next(p.records)
	switch {
	case errors.Is(err, batch.ErrCorrupt):
		p.AppendResult = partition.Refused(kerr.CorruptMessage)
		p.Message = err.Error()
		return
	case err != nil || len(rest) > 0 && !isTail(rest):
		p.AppendResult = partition.Refused(kerr.InvalidRecord)
		p.Message = fmt.Sprintf("Produce requests with version %d must have exactly one record batch per partition",
			q.version)
		return
	case v.Codec() == batch.Zstd && q.version < 7:
		p.AppendResult = partition.Refused(kerr.UnsupportedCompressionType)
		return
	}
	if v.Transactional() && q.mustVerify(p, v) {
		return
	}
	q.put(p, v, now)
}

// appendMessageSet stores the messages of a client before Kafka 0.11 as one batch.
func (q *produce) appendMessageSet(p *producePart, now int64) {
	cfg := p.part.Config()
	v, reject := batch.ConvertMessageSet(p.records, &cfg.Batch, &cfg.Codec)
	if reject != nil {
		p.AppendResult = partition.Refused(reject.Code)
		p.Message = reject.Message
		return
	}
	q.put(p, v, now)
}

// put appends a batch, and notes whether its commit is to be waited for.
func (q *produce) put(p *producePart, v batch.View, now int64) {
	all := q.acks == -1
	options := partition.AppendOptions{AcksAll: all, NowMs: now, Guard: p.guard, AfterRefusal: p.afterRefusal}
	p.AppendResult = p.part.AppendClient(v, options, &q.wakeups)
	p.records = nil
	if p.Code != kerr.None {
		return
	}
	q.b.m.BytesIn.Add(int64(len(v)))
	q.b.m.MessagesIn.Add(int64(v.Count()))
	p.part.Traffic.BytesIn.Add(int64(len(v)))
	p.part.Traffic.MessagesIn.Add(int64(v.Count()))
	if all && !p.part.Committed(p.Epoch, p.End) {
		p.awaited = true
		q.waiting.Add(1)
	}
}

// isTail tells whether b is the beginning of another batch, which is passed over, and not a whole one.
func isTail(b []byte) bool {
	_, _, err := batch.Next(b)
	return errors.Is(err, batch.ErrShort)
}

func (q *produce) count(p *producePart) {
	q.b.m.BytesRejected.Add(int64(len(p.records)))
	if p.Code == kerr.UnknownServerError || p.Code == kerr.KafkaStorageError {
		q.b.m.FailedProduce.Inc()
		if p.part != nil {
			p.part.Traffic.FailedProduces.Inc()
		}
	}
}

func (q *produce) appendResponse(b []byte) []byte {
	flex := q.version >= 9
	moved := false
	b = appendCount(b, len(q.topics), flex)
	for i := range q.topics {
		t := &q.topics[i]
		if q.version >= 13 {
			b = append(b, t.id[:]...)
		} else {
			b = appendString(b, borrow(t.name), flex)
		}
		b = appendCount(b, t.n, flex)
		for j := t.first; j < t.first+t.n; j++ {
			b = q.appendPartition(b, t, &q.parts[j])
			moved = moved || q.parts[j].Code == kerr.NotLeaderOrFollower
		}
		b = appendTags(b, flex)
	}
	if q.version >= 1 {
		b = append32(b, int32(q.throttle.Milliseconds()))
	}
	if q.version >= 10 && moved {
		return q.b.appendEndpoints(b, q.conn, q.leaders())
	}
	return appendTags(b, flex)
}

// finishWithoutReply ends a request that wants no answer: errors are told by closing the connection.
func (q *produce) finishWithoutReply(r *wire.Request) {
	for i := range q.parts {
		if p := &q.parts[i]; p.Code != kerr.None {
			r.Close(fmt.Sprintf("Produce with acks=0 failed with %s (partition %d): %s", p.Code, p.n, p.Message))
			q.free()
			return
		}
	}
	r.NoReply()
	q.free()
}

func (q *produce) appendPartition(b []byte, t *produceTopic, p *producePart) []byte {
	flex := q.version >= 9
	code := p.Code
	if code == kerr.KafkaStorageError && q.version < 3 { // These clients would not retry an unknown error.
		code = kerr.NotLeaderOrFollower
	}
	b = append32(b, p.n)
	b = append16(b, int16(code))
	b = append64(b, int64(p.Base))
	if q.version >= 2 {
		b = append64(b, p.Time)
	}
	if q.version >= 5 {
		b = append64(b, int64(p.LogStart))
	}
	if q.version >= 8 {
		b = appendCount(b, len(p.Faults), flex)
		for _, e := range p.Faults {
			b = append32(b, e.Index)
			b = appendText(b, e.Message, flex)
			b = appendTags(b, flex)
		}
		b = appendText(b, p.Message, flex)
	}
	if q.version >= 10 && p.Code == kerr.NotLeaderOrFollower {
		if id, epoch := q.b.leaderOf(borrow(t.name), t.id, p.n); id >= 0 {
			return appendLeaderTag(append(b, 1), 0, id, epoch)
		}
	}
	return appendTags(b, flex)
}

// leaders are the nodes that lead what this one was asked for in error.
func (q *produce) leaders() (ids []int32) {
	for i := range q.topics {
		t := &q.topics[i]
		for j := range t.n {
			p := &q.parts[t.first+j]
			if p.Code != kerr.NotLeaderOrFollower {
				continue
			}
			if id, _ := q.b.leaderOf(borrow(t.name), t.id, p.n); id >= 0 && !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}
