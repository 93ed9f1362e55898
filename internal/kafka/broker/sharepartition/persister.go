package sharepartition

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/coordinator/interbroker"
)

// StateTopic holds the share coordinators' state. The leader of each partition is a coordinator.
const StateTopic = meta.ShareStateTopic

// retryBackoff paces the attempts while a coordinator or leader is created, loads or moves.
var retryBackoff = clock.Backoff{First: 20 * time.Millisecond, Max: time.Second}

// PersisterConfig connects a Persister to its broker. The functions call done once, on any goroutine.
type PersisterConfig struct {
	interbroker.Config

	RetryTimeout time.Duration // how long a coordinator is looked for
	// SubmitLocal passes a request to the coordinator on this broker.
	SubmitLocal func(key *share.Key, in share.Input, done func(*share.Answer))
	// CreateTopic asks for StateTopic to be created.
	CreateTopic func(done func())
}

// Persister takes requests about share state to their coordinator, on this broker or another.
type Persister struct {
	cfg    PersisterConfig
	remote interbroker.Queue[stateRequest]
	closed atomic.Bool

	mu     sync.Mutex
	writes map[share.Key]*pendingWrites
}

// pendingWrites counts the unanswered writes of a share partition, and holds the reads that wait for them.
// There is one read for each time that the partition is loaded, and the writes end after RetryTimeout.
type pendingWrites struct {
	count int
	reads []stateRequest
}

type stateRequest struct {
	key  share.Key
	in   share.Input
	done func(*share.Answer)
}

// NewPersister returns a Persister that connects on demand.
func NewPersister(cfg PersisterConfig) *Persister {
	return &Persister{
		cfg: cfg, remote: interbroker.NewQueue(cfg.Config, "share-persister", sendStateRequests),
		writes: map[share.Key]*pendingWrites{},
	}
}

// Close fails the requests in flight and ends their retries.
func (p *Persister) Close() {
	p.closed.Store(true)
	p.remote.Close()
}

// Submit sends an Initialize, Read, Write, Delete or Summary without blocking, and calls done once on any
// goroutine. All five can be repeated safely, so transient failures are retried. After RetryTimeout the
// answer is COORDINATOR_NOT_AVAILABLE.
//
// A Read waits for the pending writes of its share partition. They may come from a Partition that was just
// dropped, in the same leader epoch. The coordinator would not fence them, and the new Partition would miss
// what they store.
func (p *Persister) Submit(key share.Key, in share.Input, done func(*share.Answer)) {
	r := stateRequest{key, in, done}
	switch in.(type) {
	case *share.Write:
		p.beginWrite(key)
		r.done = func(out *share.Answer) {
			done(out)
			p.endWrite(key)
		}
	case *share.Read:
		if p.deferRead(r) {
			return
		}
	}
	p.start(r)
}

// SubmitAll submits request(i, key) for each of a group's partitions. It calls done once, on any goroutine,
// with the answers in the order of ids.
func (p *Persister) SubmitAll(
	group string, ids []ident.TopicIDPartition, request func(i int, key share.Key) share.Input,
	done func([]share.Answer),
) {
	if len(ids) == 0 {
		done(nil)
		return
	}
	answers := make([]share.Answer, len(ids))
	var pending atomic.Int32
	pending.Store(int32(len(ids)))
	for i, id := range ids {
		key := share.Key{Group: group, TopicID: id.TopicID, Partition: id.Partition}
		p.Submit(key, request(i, key), func(a *share.Answer) {
			answers[i] = *a
			if pending.Add(-1) == 0 {
				done(answers)
			}
		})
	}
}

func (p *Persister) beginWrite(key share.Key) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.writes[key] == nil {
		p.writes[key] = &pendingWrites{}
	}
	p.writes[key].count++
}

func (p *Persister) endWrite(key share.Key) {
	var reads []stateRequest
	p.mu.Lock()
	w := p.writes[key]
	w.count--
	if w.count == 0 {
		reads = w.reads
		delete(p.writes, key)
	}
	p.mu.Unlock()
	for _, r := range reads {
		p.start(r)
	}
}

// deferRead reports whether the read has to wait, in which case endWrite starts it.
func (p *Persister) deferRead(r stateRequest) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.writes[r.key]
	if w != nil {
		w.reads = append(w.reads, r)
	}
	return w != nil
}

func (p *Persister) start(r stateRequest) {
	p.attempt(r, time.Now().Add(p.cfg.RetryTimeout), 1)
}

func (p *Persister) attempt(r stateRequest, deadline time.Time, number int) {
	if p.closed.Load() || time.Now().After(deadline) {
		r.done(r.in.Reject(kerr.CoordinatorNotAvailable))
		return
	}
	retry := func() { time.AfterFunc(retryBackoff.Pause(number), func() { p.attempt(r, deadline, number+1) }) }
	t := p.cfg.Image().Topic(StateTopic)
	if t == nil || len(t.Partitions) == 0 {
		p.cfg.CreateTopic(retry)
		return
	}
	onAnswer := func(out *share.Answer) {
		if p.isTransient(r.key, out.Code) {
			retry()
		} else {
			r.done(out)
		}
	}
	switch leader := t.Partitions[r.key.CoordinatorPartition(int32(len(t.Partitions)))].Leader; leader {
	case meta.NoNode:
		retry()
	case p.cfg.Self:
		p.cfg.SubmitLocal(&r.key, r.in, onAnswer)
	default:
		p.remote.Add(leader, stateRequest{r.key, r.in, onAnswer})
	}
}

func (p *Persister) isTransient(key share.Key, code kerr.Code) bool {
	switch code {
	case kerr.NotCoordinator, kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable:
		return true
	case kerr.UnknownTopicOrPartition: // The coordinator's metadata may lag behind ours.
		id := ident.TopicIDPartition{TopicID: key.TopicID, Partition: key.Partition}
		return checkExists(p.cfg.Image(), id) == kerr.None
	}
	return false
}

// StateErrorMessage returns the text that clients expect with a share coordinator's error code.
func StateErrorMessage(operation string, code kerr.Code) string {
	unable := "Unable to " + operation + ": "
	switch code {
	case kerr.None:
		return ""
	case kerr.FencedStateEpoch:
		return "The coordinator rejected the request because the state epoch did not match."
	case kerr.FencedLeaderEpoch:
		return "The leader epoch in the request is older than the epoch on the broker."
	case kerr.NotCoordinator:
		return unable + "This is not the correct coordinator."
	case kerr.CoordinatorLoadInProgress:
		return unable + "The coordinator is loading and hence can't process requests."
	case kerr.CoordinatorNotAvailable:
		return unable + "The coordinator is not available."
	}
	return unable + code.String()
}
