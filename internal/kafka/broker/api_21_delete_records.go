package broker

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// deletion is a DeleteRecords request. It is parked until every replica that is live or electable has
// saved the new log start.
type deletion struct {
	b       *Broker
	resp    *kmsg.DeleteRecordsResponse
	parts   []deletedPart
	waiting atomic.Int32
	until   time.Time
}

// deletedPart is one partition of a deletion whose log starts later now.
type deletedPart struct {
	p     *Partition
	start batch.Offset
	at    [2]int       // topic and partition in the response
	late  atomic.Int32 // how the wait ended, notYet before
	leave func()
}

// serveDeleteRecords moves the start of logs (KIP-107). What was deleted stays deleted over a crash:
// the start is on disk before the reply.
func (b *Broker) serveDeleteRecords(r *wire.Request) {
	req := kmsg.NewPtrDeleteRecordsRequest()
	if !r.Decode(req) {
		return
	}
	client := b.client(r)
	d := &deletion{b: b, resp: kmsg.NewPtrDeleteRecordsResponse()}
	n := 0
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	d.parts = make([]deletedPart, 0, n)
	for i := range req.Topics {
		t := &req.Topics[i]
		out := kmsg.NewDeleteRecordsResponseTopic()
		out.Topic = t.Topic
		denied := client.Check(acl.Topic, t.Topic)
		for j, ask := range t.Partitions {
			p := kmsg.NewDeleteRecordsResponseTopicPartition()
			p.Partition, p.LowWatermark = ask.Partition, -1
			if p.ErrorCode = int16(denied); denied != kerr.None {
				out.Partitions = append(out.Partitions, p)
				continue
			}
			part, start, code := b.deleteRecords(t.Topic, ask.Partition, batch.Offset(ask.Offset))
			if p.ErrorCode = int16(code); code == kerr.None {
				d.parts = append(d.parts, deletedPart{p: part, start: start, at: [2]int{i, j}})
			}
			out.Partitions = append(out.Partitions, p)
		}
		d.resp.Topics = append(d.resp.Topics, out)
	}
	d.save()
	d.park(r, req.TimeoutMillis)
}

// deleteRecords moves the start of one log, in memory, and returns where it is to be.
func (b *Broker) deleteRecords(topic string, n int32, o batch.Offset) (*Partition, batch.Offset, kerr.Code) {
	p := b.Partition(topic, n)
	switch {
	case p == nil:
		if t := b.Image().Topic(topic); t != nil {
			return nil, 0, notHosted(len(t.Partitions), n)
		}
		return nil, 0, kerr.UnknownTopicOrPartition
	case meta.IsInternalTopic(topic):
		return nil, 0, kerr.InvalidTopicException
	case p.Offline():
		return nil, 0, kerr.KafkaStorageError
	}
	o, code := p.DeleteRecords(o)
	return p, o, code
}

// save makes the new starts durable. The first partition of a log directory saves those of all.
func (d *deletion) save() {
	for i := range d.parts {
		part := &d.parts[i]
		if err := part.p.Log().SaveStart(); err != nil {
			part.late.Store(int32(part.p.StorageError("saving the log's start", err)))
		}
	}
}

// park waits until the followers' logs start there, too, or the time is up.
func (d *deletion) park(r *wire.Request, timeoutMs int32) {
	conn := r.Waker()
	d.waiting.Add(1) // so that nobody finishes before all wait
	for i := range d.parts {
		p := &d.parts[i]
		if !p.late.CompareAndSwap(0, notYet) {
			continue
		}
		d.waiting.Add(1)
		p.leave = p.p.AwaitLowWatermark(p.start, func(code kerr.Code) {
			if p.late.CompareAndSwap(notYet, int32(code)) && d.waiting.Add(-1) == 0 {
				conn.Wake()
			}
		})
	}
	d.until = time.Now().Add(time.Duration(max(timeoutMs, 0)) * time.Millisecond)
	resume := func(r *wire.Request) {
		if d.waiting.Load() == 0 || r.Gone() || !time.Now().Before(d.until) {
			d.answer(r)
		}
	}
	if d.waiting.Add(-1) == 0 {
		d.answer(r)
		return
	}
	r.Park(d.until, resume)
}

func (d *deletion) answer(r *wire.Request) {
	for i := range d.parts {
		p := &d.parts[i]
		if p.late.CompareAndSwap(notYet, int32(kerr.RequestTimedOut)) {
			p.leave()
		}
		out := &d.resp.Topics[p.at[0]].Partitions[p.at[1]]
		if out.ErrorCode = int16(p.late.Load()); out.ErrorCode == 0 {
			out.LowWatermark = int64(p.p.LowWatermark())
		}
	}
	r.Reply(d.resp)
}
