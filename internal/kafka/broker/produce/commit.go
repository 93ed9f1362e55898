package produce

import (
	"sync"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// retainedBytesPerEntry estimates the memory that each topic or partition of a deferred request occupies.
const retainedBytesPerEntry = 256

// maxBatchCopyBytes bounds produce.batchCopy. It is the default batch.size of Java's producer.
const maxBatchCopyBytes = 16 << 10

// batchCopyPool is apart from producePool, so that a request without a copy retains no memory for one.
var batchCopyPool = sync.Pool{New: func() any { return new([]byte) }}

// minSyncTimeout is the lower bound for the timeout of a request with acks=1 that waits for a sync. Apache
// Kafka ignores the timeout of such a request, so a client may have sent 0.
const minSyncTimeout = 30 * time.Second

// deferReply postpones the reply, and lets the connection read its next request meanwhile. The reply is sent
// when the high watermarks have passed all appended batches, by the goroutine that advanced the last high
// watermark. With acks=1 it waits only for the syncs that the topics require.
func (q *produce) deferReply(r *wire.Request) {
	q.b.Metrics.ParkedProduce.Add(1)
	q.copyNames()
	q.transactionalID = nil
	// The callbacks must not read q.conn: once uncommittedCount is zero, q may be in use for another request.
	conn := q.conn
	timeout := time.Duration(q.timeoutMs) * time.Millisecond
	if q.acks == 1 {
		timeout = max(timeout, minSyncTimeout)
	}
	for i := range q.partitions {
		p := &q.partitions[i]
		if !p.awaitsCommit {
			continue
		}
		p.commitCode.Store(serving.StillWaiting)
		onEnd := func(code kerr.Code) {
			p.commitCode.Store(int32(code))
			if q.uncommittedCount.Add(-1) == 0 {
				conn.SendReady()
			}
		}
		if q.acks == 1 {
			p.hosted.NotifyOnSync(p.Epoch, p.End, onEnd)
		} else {
			p.hosted.NotifyOnBatchCommit(p.Epoch, p.End, p.forConsumers, onEnd)
		}
	}
	retained := len(q.names) + retainedBytesPerEntry*(len(q.topics)+len(q.partitions))
	if q.batchCopy != nil {
		retained += cap(*q.batchCopy)
	}
	r.Defer(q, time.Now().Add(timeout), retained)
}

// copyForConsumers copies the batch that was just appended, if consumers wait for its commit. That saves each
// of them a read from the file. It returns nil for a large batch, and for all but one of a request. Only the
// oldest uncommitted batch is copied, so a partition has at most one copy at a time.
func (q *produce) copyForConsumers(p *producePartition, stored batch.View) batch.View {
	fits := q.batchCopy == nil && len(stored) > 0 && len(stored) <= maxBatchCopyBytes
	if !fits || q.acks != -1 || !p.hosted.ConsumersWaitAt(p.Base) || !q.conn.MayRetainOptional() {
		return nil
	}
	q.batchCopy = batchCopyPool.Get().(*[]byte)
	*q.batchCopy = append((*q.batchCopy)[:0], stored...)
	return *q.batchCopy
}

// copyNames moves the topic names out of the connection's buffer, which the next request overwrites.
func (q *produce) copyNames() {
	if len(q.names) > 0 {
		return
	}
	for i := range q.topics {
		t, start := &q.topics[i], len(q.names)
		q.names = append(q.names, t.name...)
		t.name = q.names[start:]
	}
}

// Ready implements wire.DeferredReply.
func (q *produce) Ready() bool { return q.uncommittedCount.Load() == 0 }

// AppendBody implements wire.DeferredReply.
func (q *produce) AppendBody(dst []byte) []byte {
	q.b.Metrics.ParkedProduce.Add(-1)
	for i := range q.partitions {
		if p := &q.partitions[i]; p.awaitsCommit {
			q.applyCommitResult(p)
		}
	}
	dst = q.appendResponse(dst)
	q.releaseAfterReply()
	return dst
}

// releaseAfterReply frees q, unless it has timed out: a partition then still holds a callback that uses q.
// Such a request only drops its batch copy, which no budget counts any more. The copy is not reused, because
// its partition may still wait for the commit.
func (q *produce) releaseAfterReply() {
	if q.Ready() {
		q.free()
		return
	}
	q.batchCopy = nil
	for i := range q.partitions {
		q.partitions[i].forConsumers = nil
	}
}

// applyCommitResult sets a partition's result from how its wait for the high watermark ended.
func (q *produce) applyCommitResult(p *producePartition) {
	code := p.commitCode.Load()
	if code == serving.StillWaiting {
		q.b.Metrics.ProduceExpired.Inc()
		code = int32(kerr.RequestTimedOut)
		if p.hosted.IsLeader() && !p.hosted.MayAcknowledge(p.Epoch, p.End) {
			p.Message = "The leader's disk has not synced the records yet."
		}
	}
	p.Code = kerr.Code(code)
	if p.Code != kerr.None {
		p.Base, p.LogStart = -1, -1
	} else if q.acks != 1 && p.hosted.UnderMinISR() {
		p.Code = kerr.NotEnoughReplicasAfterAppend
	}
}
