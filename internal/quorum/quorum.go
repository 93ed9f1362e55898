package quorum

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/kraft"
)

// Quorum is this node's part of the metadata quorum: a voter or an observer.
type Quorum struct {
	cfg       Config
	store     Store
	engine    *Engine // the loop's, once started
	peers     *peers
	bootstrap [][]byte

	tags    uint64                   // the loop's
	pending map[uint64]pendingAnswer // the loop's: requests that the core holds
	seen    atomic.Pointer[view]

	uncommitted []appendedBatch // the loop's: see countCommits

	roundBegan atomic.Pointer[time.Time] // nil between rounds
	currentAt  atomic.Pointer[time.Time] // see IsCurrentSince; nil before the first round
	resigned   atomic.Bool
	tickWanted atomic.Bool

	wake    chan struct{} // holds one: there is something in the inbox
	done    chan struct{} // closed when the loop has ended
	quit    chan struct{} // closed when the loop shall wait for nothing any more
	started atomic.Bool

	mu     sync.Mutex
	inbox  []func(now time.Time)
	closed bool
	stop   bool  // the loop should end
	err    error // why it ended by itself

	spawned sync.WaitGroup
}

type pendingAnswer struct {
	req   kmsg.Request
	reply func(kmsg.Response)
	local chan<- kraft.Response // set instead of the others by Call
}

// Open reads and validates what is on disk. Nothing runs yet, and the Machine hasn't been called.
func Open(cfg Config, m Machine) (*Quorum, error) {
	cfg.setDefaults()
	store, err := openDiskStore(&cfg)
	if err != nil {
		return nil, fmt.Errorf("opening the metadata log in %s: %w", cfg.Dir, err)
	}
	q, err := open(cfg, m, store)
	if err != nil {
		_ = store.Close()
		return nil, fmt.Errorf("opening the metadata log in %s: %w", cfg.Dir, err)
	}
	// A log that is not empty may hold nothing but the LeaderChange of a leader that died at once.
	if log := q.engine.Core().State().Log; len(log.Snapshots) == 0 {
		if q.bootstrap, err = store.bootstrapRecords(); err != nil && log.End == 0 {
			_ = store.Close()
			return nil, err
		}
	}
	return q, nil
}

func open(cfg Config, m Machine, store Store) (*Quorum, error) {
	core, err := cfg.core()
	if err != nil {
		return nil, err
	}
	q := &Quorum{
		cfg: cfg, store: store, pending: map[uint64]pendingAnswer{},
		wake: make(chan struct{}, 1), done: make(chan struct{}),
		quit: make(chan struct{}),
	}
	if s, ok := store.(*diskStore); ok {
		s.quit = q.quit
	}
	q.peers = newPeers(&q.cfg, func(in kraft.Input) { q.post(func(now time.Time) { q.engine.Step(now, in) }) })
	q.engine, err = NewEngine(EngineConfig{
		Core: core, SnapshotBytes: cfg.SnapshotBytes, SnapshotInterval: cfg.SnapshotInterval,
		RetentionBytes: cfg.RetentionBytes, Retention: cfg.Retention, Logger: cfg.Logger, Spawn: q.spawn,
		KeepSnapshots: cfg.KeepSnapshots, OnAppend: q.countAppend,
	}, store, m, (*outbox)(q), time.Now())
	if err != nil {
		return nil, err
	}
	q.publish()
	return q, nil
}

func (c *Config) listener() string {
	if len(c.Endpoints) > 0 && c.Endpoints[0].Listener != "" {
		return c.Endpoints[0].Listener
	}
	if c.ControllerListener != "" {
		return c.ControllerListener
	}
	return "CONTROLLER"
}

func (c *Config) core() (kraft.Config, error) {
	k := kraft.Config{
		Self: kraft.Key{ID: kraft.ID(c.NodeID), Dir: c.DirectoryID}, CanVote: c.Controller, Listener: c.listener(),
		ElectionTimeout: c.ElectionTimeout, BackoffMax: c.ElectionBackoffMax, FetchTimeout: c.FetchTimeout,
		FetchWait:      min(500*time.Millisecond, c.FetchTimeout/4, c.RequestTimeout/2),
		RequestTimeout: c.RequestTimeout, RetryBackoff: c.RetryBackoff,
		FetchMaxBytes: c.FetchMaxBytes, SnapshotMaxBytes: c.FetchSnapshotMaxBytes, Seed: rand.Uint64(),
		AutoJoin: c.AutoJoin, FastFailover: c.FastFailover, CommitNoticeDelay: c.CommitNoticeDelay,
	}
	if at := c.Committed; at.Offset > 0 {
		k.Committed = kraft.EpochEnd{Epoch: kraft.Epoch(at.Epoch), End: kraft.Offset(at.Offset + 1)}
	}
	for _, e := range c.Endpoints {
		k.Endpoints = append(k.Endpoints, kraft.Endpoint{Name: e.Listener, Host: e.Host, Port: e.Port})
	}
	for _, v := range c.Voters {
		k.Static = append(k.Static, kraft.Voter{
			ReplicaKey: kraft.Key{ID: kraft.ID(v.ID)},
			Endpoints:  []kraft.Endpoint{{Name: k.Listener, Host: v.Host, Port: v.Port}},
		})
	}
	for _, s := range c.BootstrapServers {
		host, port, err := net.SplitHostPort(strings.TrimSpace(s))
		if err != nil {
			return k, fmt.Errorf("controller.quorum.bootstrap.servers: %w", err)
		}
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return k, fmt.Errorf("controller.quorum.bootstrap.servers: port of %q: %w", s, err)
		}
		k.Bootstrap = append(k.Bootstrap, kraft.Endpoint{Host: host, Port: uint16(n)})
	}
	return k, nil
}

// Start runs the quorum. A sole voter leads when Start returns, and its Machine's Lead has been called.
func (q *Quorum) Start() error {
	if q.started.Swap(true) {
		return fmt.Errorf("quorum: started twice")
	}
	now := time.Now()
	err := q.engine.Begin(now)
	if err == nil {
		err = q.engine.Flush(now)
	}
	if err != nil {
		q.fail(err)
		close(q.done)
		return err
	}
	q.publish()
	go q.loop()
	return nil
}

// loop is the one goroutine: take what is there, step, one write, one sync, send.
func (q *Quorum) loop() {
	defer close(q.done)
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		work, stop := q.take()
		if stop {
			return
		}
		now := time.Now()
		q.roundBegan.Store(&now)
		for _, fn := range work {
			fn(now)
		}
		if q.tickWanted.Swap(false) {
			q.engine.touched = true
		}
		if err := q.engine.Flush(now); err != nil {
			q.cfg.Logger.Error("the metadata quorum stops", "error", err)
			q.fail(err)
			return
		}
		q.publish()
		q.roundBegan.Store(nil)
		q.wait(timer)
	}
}

func (q *Quorum) take() (work []func(time.Time), stop bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.stop {
		return nil, true // Close answers what is left
	}
	work, q.inbox = q.inbox, nil
	return work, false
}

func (q *Quorum) wait(timer *time.Timer) {
	at := q.engine.Deadline()
	if at.IsZero() {
		<-q.wake
		return
	}
	timer.Reset(time.Until(at))
	select {
	case <-q.wake:
	case <-timer.C:
	}
}

// post queues fn whatever the queue's length: answers and the like, whose number is bounded by what was
// asked.
func (q *Quorum) post(fn func(now time.Time)) {
	q.mu.Lock()
	q.inbox = append(q.inbox, fn)
	q.mu.Unlock()
	q.signal()
}

func (q *Quorum) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// offer queues fn unless too many wait.
func (q *Quorum) offer(fn func(now time.Time)) error {
	q.mu.Lock()
	if q.closed {
		q.mu.Unlock()
		return ErrClosed
	}
	if len(q.inbox) >= q.cfg.QueueSize {
		q.mu.Unlock()
		return ErrBusy
	}
	q.inbox = append(q.inbox, fn)
	q.mu.Unlock()
	q.signal()
	return nil
}

// Submit runs fn on the quorum's goroutine, soon. ErrBusy when too many wait, ErrClosed after Close.
func (q *Quorum) Submit(fn func(w Writer)) error {
	return q.offer(func(now time.Time) { q.engine.Do(now, fn) })
}

// Sync makes the log durable up to what has been applied. An observer does not sync its log otherwise.
func (q *Quorum) Sync(ctx context.Context) error {
	result := make(chan error, 1)
	q.post(func(time.Time) { result <- q.engine.store.Sync() })
	select {
	case err := <-result:
		return err
	case <-q.done:
		return cmp.Or(q.Err(), ErrClosed)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Handle takes a request of a peer or a client; see RaftRequest.
func (q *Quorum) Handle(r RaftRequest) {
	d := decoder{clusterID: q.cfg.ClusterID}
	body := d.request(r.Request)
	if d.err != kraft.None {
		r.Reply(errorResponse(r.Request, d.err))
		return
	}
	err := q.offer(func(now time.Time) {
		q.tags++
		q.pending[q.tags] = pendingAnswer{req: r.Request, reply: r.Reply}
		q.engine.Step(now, kraft.Received{Tag: q.tags, Listener: r.Listener, Body: body})
	})
	if err != nil {
		r.Reply(errorResponse(r.Request, codeBrokerNotAvailable))
	}
}

// Call hands the core a request from this process and waits for the answer. After any error but ErrBusy,
// the request may still take effect.
func (q *Quorum) Call(ctx context.Context, req kraft.Request) (kraft.Response, error) {
	answer := make(chan kraft.Response, 1)
	err := q.offer(func(now time.Time) {
		q.tags++
		q.pending[q.tags] = pendingAnswer{local: answer}
		q.engine.Step(now, kraft.Received{Tag: q.tags, Body: req})
	})
	if err != nil {
		return nil, err
	}
	select {
	case resp := <-answer:
		return resp, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-q.done:
		return nil, ErrClosed
	}
}

// Wake starts a round in which the Machine's Tick is called. It takes no room in the queue.
func (q *Quorum) Wake() {
	q.tickWanted.Store(true)
	q.signal()
}

// outbox is where the engine's messages go.
type outbox Quorum

func (o *outbox) Send(s kraft.Send) { o.peers.send(s) }

func (o *outbox) Reply(r kraft.Reply) {
	if p, ok := o.pending[r.Tag]; ok {
		delete(o.pending, r.Tag)
		if p.local != nil {
			p.local <- r.Body
			return
		}
		p.reply(response(p.req, r.Body))
	}
}

// spawn writes snapshots.
func (q *Quorum) spawn(work func() func()) {
	q.spawned.Go(func() {
		done := work()
		q.post(func(time.Time) { done() })
	})
}

// Bootstrap is the data records of the 0-0 snapshot or, without one, of bootstrap.checkpoint: what the first
// leader of an empty log must write. Empty when there is neither, or the log has a snapshot.
func (q *Quorum) Bootstrap() [][]byte { return q.bootstrap }

// Done is closed when the quorum has ended, by Close or because of a fault; Err tells which.
func (q *Quorum) Done() <-chan struct{} { return q.done }

// Err is the fault that ended the quorum: a failed disk, or a quorum that can't be trusted. nil before, and
// after Close.
func (q *Quorum) Err() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.err
}

func (q *Quorum) fail(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.err, q.closed = err, true
}

// resignTimeout bounds how long Resign waits for the others to hear of a resignation, whatever its context
// says.
const resignTimeout = 5 * time.Second

// maxStall bounds how long Close waits for a disk operation.
const maxStall = 30 * time.Second

// Close resigns if leading, stops, and closes the files. ctx bounds how long it waits for another leader.
func (q *Quorum) Close(ctx context.Context) error {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	if q.started.Load() {
		q.Resign(ctx)
		q.mu.Lock()
		q.stop = true
		q.mu.Unlock()
		q.signal()
		close(q.quit)
		select {
		case <-q.done:
		case <-time.After(maxStall):
			return fmt.Errorf("the metadata log in %s was not closed: its disk is stalled", q.cfg.Dir)
		}
	}
	q.peers.close()
	q.spawned.Wait()
	q.mu.Lock()
	inbox := q.inbox
	q.inbox = nil
	q.mu.Unlock()
	for _, fn := range inbox {
		// The loop is gone, and this node leads no more: appends are refused, requests end up in pending.
		fn(time.Now())
	}
	for tag, p := range q.pending {
		delete(q.pending, tag)
		if p.local == nil {
			p.reply(errorResponse(p.req, codeBrokerNotAvailable))
		}
	}
	return q.store.Close()
}

// Resign gives up leadership for good and waits until the other voters know, or ctx ends. The node keeps
// voting and replicating until Close.
func (q *Quorum) Resign(ctx context.Context) {
	if q.resigned.Swap(true) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, resignTimeout)
	defer cancel()
	quiet := make(chan struct{})
	var check func(now time.Time)
	check = func(now time.Time) {
		if q.engine.Core().Quiet() || ctx.Err() != nil {
			close(quiet)
			return
		}
		time.AfterFunc(10*time.Millisecond, func() { q.post(check) })
	}
	q.post(func(now time.Time) {
		q.engine.Step(now, kraft.Shutdown{})
		check(now)
	})
	select {
	case <-quiet:
	case <-q.done:
	case <-ctx.Done():
	}
}
