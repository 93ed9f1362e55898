package broker

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/wire"
)

func (b *Broker) serveInitProducerID(r *wire.Request) {
	req := kmsg.NewPtrInitProducerIDRequest()
	if !r.Decode(req) {
		return
	}
	reply := func(id int64, epoch int16, code kerr.Code) {
		resp := kmsg.NewPtrInitProducerIDResponse()
		resp.ProducerID, resp.ProducerEpoch, resp.ErrorCode = id, epoch, int16(code)
		r.Reply(resp)
	}
	switch denied := authorizeProducerID(b.client(r), req.TransactionalID); {
	case denied != kerr.None:
		reply(-1, -1, denied)
	case req.TransactionalID != nil && *req.TransactionalID == "":
		reply(-1, -1, kerr.InvalidRequest)
	case (req.ProducerID == -1) != (req.ProducerEpoch == -1):
		reply(-1, -1, kerr.InvalidRequest)
	case req.TransactionalID != nil:
		in := &txn.Init{
			ID: *req.TransactionalID, Timeout: time.Duration(req.TransactionTimeoutMillis) * time.Millisecond,
			ProducerID: req.ProducerID, Epoch: req.ProducerEpoch,
		}
		b.initTransactional(in, func(out *txn.Inited) {
			reply(out.ProducerID, out.Epoch, downgradeFenced(out.Code, r.Version < 4))
		})
	default:
		b.producerIDs.Allocate(func(id int64, code kerr.Code) {
			if code != kerr.None {
				reply(-1, -1, code)
				return
			}
			b.metrics.ProducerIDs.Inc()
			reply(id, 0, kerr.None)
		})
	}
}

// authorizeProducerID checks the transactional id if there is one. An idempotent producer needs
// IDEMPOTENT_WRITE, or the permission to write to some topic (KIP-679).
func authorizeProducerID(client authorizer.Session, transactionalID *string) kerr.Code {
	switch {
	case transactionalID != nil:
		return client.Check(acl.TransactionalID, *transactionalID)
	case client.Permits(acl.Cluster, acl.ClusterName), client.PermitsAny(acl.Topic):
		return kerr.None
	}
	return client.CheckCluster()
}

// initTransactional asks the coordinator of the transactional id.
func (b *Broker) initTransactional(in *txn.Init, reply func(*txn.Inited)) {
	if b.cfg.Transactions == nil {
		// This broker has no transaction coordinator. Producers do not retry this error.
		reply(&txn.Inited{Code: kerr.TransactionalIDAuthorizationFailed, ProducerID: -1, Epoch: -1})
		return
	}
	submitToTxn(b, in.ID, in, reply)
}

// Allocator hands out producer ids from blocks that the controller has assigned to this broker. The rest of a
// block is lost at a restart, so no id is handed out twice. It is safe for concurrent use.
type producerIDs struct {
	b *Broker

	mu         sync.Mutex
	next, end  int64 // the unused ids of the current block
	spareStart int64 // the block that was fetched in advance; none if both are equal
	spareEnd   int64
	requesting bool // a request for a block is in flight, or is about to be retried
	waiting    []func(int64, kerr.Code)
	deadline   *time.Timer // fails all callbacks in waiting
	retryAfter time.Duration
}

const (
	// maxWaiting bounds the requests that wait for a block.
	maxWaiting = 10000
	// maxWait bounds their wait. The retriable error then lets a client try a broker that still has ids.
	producerIDWait = time.Second
)

// Allocate calls done once: at once if an id is left, and otherwise when a block has arrived or maxWait has
// passed.
func (p *producerIDs) Allocate(done func(int64, kerr.Code)) {
	p.mu.Lock()
	id, ok := p.popID()
	if !ok {
		if len(p.waiting) >= maxWaiting {
			p.mu.Unlock()
			done(-1, kerr.CoordinatorLoadInProgress)
			return
		}
		if len(p.waiting) == 0 {
			p.deadline = time.AfterFunc(producerIDWait, p.failWaiters)
		}
		p.waiting = append(p.waiting, done)
	}
	ask := p.needsBlock() && !p.requesting
	p.requesting = p.requesting || ask
	p.mu.Unlock()
	if ok {
		done(id, kerr.None)
	}
	if ask {
		p.requestBlock()
	}
}

// popID takes the next id, if there is one. The caller holds mu.
func (p *producerIDs) popID() (int64, bool) {
	if p.next == p.end {
		p.next, p.end, p.spareStart, p.spareEnd = p.spareStart, p.spareEnd, 0, 0
	}
	if p.next == p.end {
		return 0, false
	}
	p.next++
	return p.next - 1, true
}

// needsBlock reports whether to request the next block, which is done when a tenth of the usual 1000 ids is
// left. The caller holds mu.
func (p *producerIDs) needsBlock() bool { return p.spareStart == p.spareEnd && p.end-p.next < 100 }

// requestBlock asks the controller for a block, unless the broker is stopping.
func (p *producerIDs) requestBlock() {
	select {
	case <-p.b.stop:
		return
	default:
	}
	p.b.cfg.Forward.Forward(p.b.newProducerIDsRequest(), Origin{Internal: true}, func(resp kmsg.Response) {
		got, ok := resp.(*kmsg.AllocateProducerIDsResponse)
		if !ok || got.ErrorCode != 0 || got.ProducerIDLen <= 0 {
			p.retryLater(got)
			return
		}
		p.addBlock(got.ProducerIDStart, int64(got.ProducerIDLen))
	})
}

func (b *Broker) newProducerIDsRequest() *kmsg.AllocateProducerIDsRequest {
	req := kmsg.NewPtrAllocateProducerIDsRequest()
	req.BrokerID, req.BrokerEpoch = int32(b.cfg.NodeID), -1
	if me := b.Image().Broker(b.cfg.NodeID); me != nil {
		req.BrokerEpoch = me.Epoch
	}
	return req
}

func (p *producerIDs) addBlock(start, n int64) {
	p.b.metrics.ProducerIDBlocks.Inc()
	p.mu.Lock()
	p.requesting, p.retryAfter = false, 0
	if p.next == p.end {
		p.next, p.end = start, start+n
	} else {
		p.spareStart, p.spareEnd = start, start+n
	}
	p.mu.Unlock()
	for _, done := range p.takeWaiters() {
		p.Allocate(done)
	}
}

// takeWaiters removes and returns the waiting callbacks.
func (p *producerIDs) takeWaiters() []func(int64, kerr.Code) {
	p.mu.Lock()
	defer p.mu.Unlock()
	waiting := p.waiting
	if len(waiting) > 0 {
		p.waiting = nil
		p.deadline.Stop()
	}
	return waiting
}

func (p *producerIDs) failWaiters() {
	for _, done := range p.takeWaiters() {
		done(-1, kerr.CoordinatorLoadInProgress)
	}
}

// retryLater schedules another request with exponential backoff, and logs the first of consecutive failures.
func (p *producerIDs) retryLater(resp *kmsg.AllocateProducerIDsResponse) {
	code := kerr.UnknownServerError
	if resp != nil {
		code = kerr.Code(resp.ErrorCode)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.retryAfter == 0 {
		p.b.log.Warn("cannot get a block of producer ids from the controller; retrying", "error", code)
	}
	p.retryAfter = min(max(2*p.retryAfter, 20*time.Millisecond), time.Second)
	time.AfterFunc(p.retryAfter, p.requestBlock)
}
