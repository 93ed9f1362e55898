package controller

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/quorum"
)

// This file has what ZooKeeper mode needs beyond quorum.Machine. In that mode the metadata is stored in
// ZooKeeper, and other processes write to it too.

// Reset replaces the state of a controller that does not lead with an image read from the store.
func (c *Controller) Reset(img *meta.Image) {
	c.committed, c.quotaLimits = img, img.QuotaLimits()
	c.replayed = true
	c.published.Store(img)
}

func (c *Controller) controlledShutdown(r *request, q *kmsg.ControlledShutdownRequest) {
	id := meta.NodeID(q.BrokerID)
	recs, f := c.Planner(r.w).ControlledShutdown(id, q.BrokerEpoch)
	if !f.OK() {
		r.reply(Refuse(q, f.Code, f.Message))
		return
	}
	if !c.appendOrRefuse(r, recs) {
		return
	}
	resp := &kmsg.ControlledShutdownResponse{Version: q.Version}
	for t := range c.active.pending.Topics() {
		for n, p := range t.Partitions {
			if p.Leader == id && len(p.Replicas) > 1 {
				resp.PartitionsRemaining = append(resp.PartitionsRemaining,
					kmsg.ControlledShutdownResponsePartitionsRemaining{Topic: t.Name, Partition: int32(n)})
			}
		}
	}
	c.active.park(parkedReply{req: q, reply: r.reply, resp: resp})
}

// Prepared is a request that can be planned without blocking.
type Prepared struct{ request }

// Prepare resolves the host names in a request, which may block.
func Prepare(req kmsg.Request, from Origin) Prepared {
	r := request{req: req, from: from}
	if q, ok := req.(*kmsg.AlterClientQuotasRequest); ok {
		r.unresolved = findUnresolved(hostNames(q))
	}
	return Prepared{r}
}

// Plan answers the request from img, without a quorum. The response is valid once the caller has stored the
// records.
func (p Prepared) Plan(cfg Config, img *meta.Image) (recs [][]byte, resp kmsg.Response) {
	c := New(cfg, nil)
	c.Reset(img)
	c.active = &leadership{pending: img}
	w := &Buffer{End: img.Offset + 1}
	p.w, p.reply = w, func(r kmsg.Response) { resp = r }
	c.handle(&p.request)
	c.active.sendParkedReplies(w.End)
	for _, b := range w.Batches {
		recs = append(recs, b.Records...)
	}
	return recs, resp
}

// Buffer is a quorum.Writer that collects batches for a store other than the metadata log.
type Buffer struct {
	ControllerEpoch int32
	End             int64 // The offset of the next record.
	Batches         []quorum.Batch
}

// Append adds a batch.
func (b *Buffer) Append(records [][]byte) (last int64, err error) {
	base := b.End
	b.End += int64(len(records))
	b.Batches = append(b.Batches, quorum.Batch{
		Base: base, Last: b.End - 1, Epoch: b.ControllerEpoch, AppendTime: b.Now().UnixMilli(), Records: records,
	})
	return b.End - 1, nil
}

// Now returns the current time.
func (*Buffer) Now() time.Time { return time.Now() }

// Epoch returns the controller epoch.
func (b *Buffer) Epoch() int32 { return b.ControllerEpoch }

// EndOffset returns the next record's offset.
func (b *Buffer) EndOffset() int64 { return b.End }

// HighWatermark returns the offset of the first record that is still in the buffer.
func (b *Buffer) HighWatermark() int64 {
	if len(b.Batches) > 0 {
		return b.Batches[0].Base
	}
	return b.End
}

// Leading is always true: the store fences the batches when they are written.
func (*Buffer) Leading() bool { return true }

// Resign does nothing, because the buffer's owner holds the leadership.
func (*Buffer) Resign() {}

// Voters returns nil, because there is no quorum.
func (*Buffer) Voters() []quorum.NodeID { return nil }

// KRaftVersion returns 0, because there is no quorum.
func (*Buffer) KRaftVersion() int16 { return 0 }

// UpgradeKRaftVersion fails, because there is no quorum.
func (*Buffer) UpgradeKRaftVersion(bool) error { return quorum.ErrNotLeader }
