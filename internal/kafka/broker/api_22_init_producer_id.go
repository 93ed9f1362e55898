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
			reply(out.ProducerID, out.Epoch, oldFenced(out.Code, r.Version < 4))
		})
	default:
		b.ids.take(func(id int64, code kerr.Code) {
			if code != kerr.None {
				reply(-1, -1, code)
				return
			}
			b.m.ProducerIDs.Inc()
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
		// Nobody ever will coordinate here: refuse with what producers take as final.
		reply(&txn.Inited{Code: kerr.TransactionalIDAuthorizationFailed, ProducerID: -1, Epoch: -1})
		return
	}
	transact(b, in.ID, in, reply)
}

// producerIDs gives out the ids of blocks that the controller gave this broker. The rest of a block is lost
// with a restart, so no id is ever given twice.
type producerIDs struct {
	b *Broker

	mu         sync.Mutex
	next, end  int64 // the block in use
	after      int64 // start of the block that follows, and its end; equal: none
	afterEnd   int64
	asking     bool
	waiting    []func(int64, kerr.Code)
	deadline   *time.Timer // ends the wait of all in waiting
	retryAfter time.Duration
}

const (
	// maxWaiting bounds the requests that wait for a block.
	maxWaiting = 10000
	// producerIDWait bounds their wait. The retriable error then lets a client try a broker that still has ids.
	producerIDWait = time.Second
)

// take calls give once: now if there is an id, else when a block has come or the wait has ended.
func (p *producerIDs) take(give func(int64, kerr.Code)) {
	p.mu.Lock()
	id, ok := p.pop()
	if !ok {
		if len(p.waiting) >= maxWaiting {
			p.mu.Unlock()
			give(-1, kerr.CoordinatorLoadInProgress)
			return
		}
		if len(p.waiting) == 0 {
			p.deadline = time.AfterFunc(producerIDWait, p.refuseWaiting)
		}
		p.waiting = append(p.waiting, give)
	}
	ask := p.wantsMore() && !p.asking
	p.asking = p.asking || ask
	p.mu.Unlock()
	if ok {
		give(id, kerr.None)
	}
	if ask {
		p.ask()
	}
}

func (p *producerIDs) pop() (int64, bool) {
	if p.next == p.end {
		p.next, p.end, p.after, p.afterEnd = p.after, p.afterEnd, 0, 0
	}
	if p.next == p.end {
		return 0, false
	}
	p.next++
	return p.next - 1, true
}

// wantsMore: the next block is asked for when a tenth of this one is left.
func (p *producerIDs) wantsMore() bool { return p.after == p.afterEnd && p.end-p.next < 100 }

// ask asks the controller for a block.
func (p *producerIDs) ask() {
	select {
	case <-p.b.stop:
		return
	default:
	}
	p.b.cfg.Forward.Forward(p.b.newProducerIDsRequest(), Origin{Internal: true}, func(resp kmsg.Response) {
		got, ok := resp.(*kmsg.AllocateProducerIDsResponse)
		if !ok || got.ErrorCode != 0 || got.ProducerIDLen <= 0 {
			p.failed(got)
			return
		}
		p.got(got.ProducerIDStart, int64(got.ProducerIDLen))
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

func (p *producerIDs) got(start, n int64) {
	p.b.m.ProducerIDBlocks.Inc()
	p.mu.Lock()
	p.asking, p.retryAfter = false, 0
	if p.next == p.end {
		p.next, p.end = start, start+n
	} else {
		p.after, p.afterEnd = start, start+n
	}
	p.mu.Unlock()
	for _, give := range p.endWait() {
		p.take(give)
	}
}

// endWait removes and returns the waiting requests.
func (p *producerIDs) endWait() []func(int64, kerr.Code) {
	p.mu.Lock()
	defer p.mu.Unlock()
	waiting := p.waiting
	if len(waiting) > 0 {
		p.waiting = nil
		p.deadline.Stop()
	}
	return waiting
}

func (p *producerIDs) refuseWaiting() {
	for _, give := range p.endWait() {
		give(-1, kerr.CoordinatorLoadInProgress)
	}
}

// failed asks again after a while, and warns of the first failure in a row.
func (p *producerIDs) failed(resp *kmsg.AllocateProducerIDsResponse) {
	code := kerr.UnknownServerError
	if resp != nil {
		code = kerr.Code(resp.ErrorCode)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.retryAfter == 0 {
		p.b.log.Warn("no block of producer ids from the controller", "error", code)
	}
	p.retryAfter = min(max(2*p.retryAfter, 20*time.Millisecond), time.Second)
	time.AfterFunc(p.retryAfter, p.ask)
}
