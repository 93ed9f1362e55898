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

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/format/kerr"
)

// Quorum is this node's part of the metadata quorum: a voter or an observer.
type Quorum struct {
	cfg       Config
	store     Store
	engine    *Engine // After Start, only the loop's goroutine uses it.
	peers     *peers
	disk      *diskWorker
	bootstrap [][]byte

	// Only the loop's goroutine uses these fields.
	lastTag uint64
	pending map[uint64]pendingRequest // The requests that the core has not answered yet, by tag.
	// uncommitted has the batches that this node has appended and not yet seen committed, oldest first. It
	// serves to time the commits.
	uncommitted []appendedBatch

	published  atomic.Pointer[publishedStatus]
	roundBegan atomic.Pointer[time.Time] // It is nil between rounds.
	// caughtUpAt is when this node sent the latest fetch that brought it up to its leader's high watermark.
	// It is nil before the first round.
	caughtUpAt atomic.Pointer[time.Time]
	resigned   atomic.Bool
	tickWanted atomic.Bool

	wake    chan struct{} // It holds a token when the loop has something to do.
	done    chan struct{} // It is closed when the loop has ended.
	quit    chan struct{} // It is closed to make the loop stop waiting for disk space.
	started atomic.Bool

	// mu guards the fields from inbox to err.
	mu     sync.Mutex
	inbox  []func(now time.Time)
	closed bool  // New requests and submitted functions are refused.
	stop   bool  // The loop must end.
	err    error // The failure that ended the loop.

	spawned sync.WaitGroup
}

type pendingRequest struct {
	req   kmsg.Request
	reply func(kmsg.Response)
	local chan<- kraft.Response // Call sets this field instead of the other two.
}

// Open validates and repairs what is on disk. It starts nothing and does not call the Machine.
func Open(cfg Config, m Machine) (*Quorum, error) {
	cfg.setDefaults()
	store, err := loadDiskStore(&cfg)
	if err != nil {
		return nil, fmt.Errorf("opening the %s log in %s: %w", cfg.subject(), cfg.Dir, err)
	}
	q, err := open(cfg, m, store)
	if err != nil {
		_ = store.Close()
		return nil, fmt.Errorf("opening the %s log in %s: %w", cfg.subject(), cfg.Dir, err)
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
	core, err := cfg.coreConfig()
	if err != nil {
		return nil, err
	}
	q := &Quorum{
		cfg: cfg, store: store, pending: map[uint64]pendingRequest{},
		wake: make(chan struct{}, 1), done: make(chan struct{}),
		quit: make(chan struct{}), disk: newDiskWorker(),
	}
	if s, ok := store.(*loadedStore); ok {
		s.quit = q.quit
	}
	q.peers = newPeers(&q.cfg, func(in kraft.Input) {
		q.enqueue(func(now time.Time) { q.engine.Step(now, in) })
	})
	q.engine, err = NewEngine(EngineConfig{
		Core: core, SnapshotBytes: cfg.SnapshotBytes, SnapshotInterval: cfg.SnapshotInterval,
		RetentionBytes: cfg.RetentionBytes, Retention: cfg.Retention, Logger: cfg.Logger, Spawn: q.spawn,
		KeepSnapshots: cfg.KeepSnapshots, OnAppend: q.countAppend,
	}, store, m, (*outbox)(q), time.Now())
	if err != nil {
		return nil, err
	}
	q.publishStatus()
	return q, nil
}

func (c *Config) listenerName() string {
	if len(c.Endpoints) > 0 && c.Endpoints[0].Listener != "" {
		return c.Endpoints[0].Listener
	}
	return cmp.Or(c.ControllerListener, "CONTROLLER")
}

func (c *Config) coreConfig() (kraft.Config, error) {
	k := kraft.Config{
		Self: kraft.Key{ID: kraft.ID(c.NodeID), Dir: c.DirectoryID}, CanVote: c.Controller,
		Listener: c.listenerName(), ElectionTimeout: c.ElectionTimeout, ElectionBackoffMax: c.ElectionBackoffMax,
		FetchTimeout: c.FetchTimeout, FetchWait: min(500*time.Millisecond, c.FetchTimeout/4, c.RequestTimeout/2),
		RequestTimeout: c.RequestTimeout, RetryBackoff: c.RetryBackoff,
		FetchMaxBytes: c.FetchMaxBytes, FetchSnapshotMaxBytes: c.FetchSnapshotMaxBytes, Seed: rand.Uint64(),
		AutoJoin: c.AutoJoin, FastFailover: c.FastFailover, CommitNoticeDelay: c.CommitNoticeDelay,
		MaxFetches: c.MaxFetches, PipelineBackoff: 5 * c.FetchTimeout, Library: c.Library,
		LikelyLeader: c.LikelyLeader,
	}
	if at := c.Committed; at.Offset > 0 {
		k.CommittedBeforeRestart = kraft.EpochEnd{Epoch: kraft.Epoch(at.Epoch), End: kraft.Offset(at.Offset + 1)}
	}
	for _, e := range c.Endpoints {
		k.Endpoints = append(k.Endpoints, kraft.Endpoint{Name: e.Listener, Host: e.Host, Port: e.Port})
	}
	for _, v := range c.Voters {
		k.StaticVoters = append(k.StaticVoters, kraft.Voter{
			ID:        kraft.ID(v.ID),
			Endpoints: []kraft.Endpoint{{Name: k.Listener, Host: v.Host, Port: v.Port}},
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
		k.BootstrapServers = append(k.BootstrapServers, kraft.Endpoint{Host: host, Port: uint16(n)})
	}
	return k, nil
}

// Start runs the quorum. A sole voter leads when Start returns, and its Machine's Lead has been called.
func (q *Quorum) Start() error {
	if q.started.Swap(true) {
		return fmt.Errorf("quorum: Start was called twice")
	}
	now := time.Now()
	err := q.engine.Begin(now)
	if err == nil {
		err = q.engine.Flush(now)
	}
	if err != nil {
		q.fail(err)
		close(q.done)
		close(q.disk.stopped)
		return err
	}
	q.publishStatus()
	q.engine.ReportDiskWait(time.Now())
	q.engine.cfg.StartJob = q.disk.start // The first round has made its own writes, to be complete on return.
	go q.disk.run(q.wakeLoop)
	go q.loop()
	return nil
}

// loop is the quorum's goroutine. Each round runs everything in the inbox, flushes the engine and publishes
// the new status.
func (q *Quorum) loop() {
	defer close(q.disk.jobs)
	defer close(q.done)
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		work, stop := q.takeInbox()
		if stop {
			if err := q.engine.awaitJobs(); err != nil {
				q.fail(err)
			}
			return
		}
		now := time.Now()
		q.roundBegan.Store(&now)
		for _, fn := range work {
			fn(now)
		}
		if q.tickWanted.Swap(false) {
			q.engine.tickNeeded = true
		}
		if err := q.engine.Flush(now); err != nil {
			q.cfg.Logger.Error("stopping the "+q.cfg.subject()+" quorum after a fatal error", "error", err)
			q.fail(err)
			return
		}
		q.publishStatus()
		q.roundBegan.Store(nil)
		if !q.engine.ReportDiskWait(time.Now()) {
			q.waitForWork(timer)
		}
	}
}

func (q *Quorum) takeInbox() (work []func(time.Time), stop bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.stop {
		return nil, true // Close handles what remains in the inbox.
	}
	work, q.inbox = q.inbox, nil
	return work, false
}

func (q *Quorum) waitForWork(timer *time.Timer) {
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

// enqueue queues fn even if the inbox is full. It is for responses and internal events, whose number is
// already bounded.
func (q *Quorum) enqueue(fn func(now time.Time)) {
	q.mu.Lock()
	q.inbox = append(q.inbox, fn)
	q.mu.Unlock()
	q.wakeLoop()
}

func (q *Quorum) wakeLoop() {
	clock.Wake(q.wake)
}

// tryEnqueue queues fn unless the inbox is full or the quorum is closed.
func (q *Quorum) tryEnqueue(fn func(now time.Time)) error {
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
	q.wakeLoop()
	return nil
}

// Submit queues fn to run on the quorum's goroutine. It returns ErrBusy if the queue is full, and ErrClosed
// after Close.
func (q *Quorum) Submit(fn func(w Writer)) error {
	return q.tryEnqueue(func(now time.Time) { q.engine.Do(now, fn) })
}

// Sync makes the log durable up to what has been applied. An observer does not sync its log otherwise.
func (q *Quorum) Sync(ctx context.Context) error {
	synced := make(chan struct{})
	q.enqueue(func(time.Time) { q.engine.queueSync(func() { close(synced) }) })
	select {
	case <-synced:
		return nil
	case <-q.done:
		return cmp.Or(q.Err(), ErrClosed)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Handle queues a request from a peer or a client. The response is passed to r.Reply.
func (q *Quorum) Handle(r RaftRequest) {
	d := requestDecoder{clusterID: q.cfg.ClusterID}
	body := d.decode(r.Request)
	if d.err != kerr.None {
		r.Reply(errorResponse(r.Request, d.err))
		return
	}
	err := q.tryEnqueue(func(now time.Time) {
		q.lastTag++
		q.pending[q.lastTag] = pendingRequest{req: r.Request, reply: r.Reply}
		q.engine.Step(now, kraft.IncomingRequest{RequestID: q.lastTag, Listener: r.Listener, Body: body})
	})
	if err != nil {
		r.Reply(errorResponse(r.Request, kerr.BrokerNotAvailable))
	}
}

// Call hands the core a request from this process and waits for the answer. After any error but ErrBusy,
// the request may still take effect.
func (q *Quorum) Call(ctx context.Context, req kraft.Request) (kraft.Response, error) {
	answer := make(chan kraft.Response, 1)
	err := q.tryEnqueue(func(now time.Time) {
		q.lastTag++
		q.pending[q.lastTag] = pendingRequest{local: answer}
		q.engine.Step(now, kraft.IncomingRequest{RequestID: q.lastTag, Body: req})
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
	q.wakeLoop()
}

// outbox is a Quorum in its role as the engine's Outbox.
type outbox Quorum

func (o *outbox) Send(s kraft.Send) { o.peers.send(s) }

func (o *outbox) Reply(r kraft.Reply) {
	if p, ok := o.pending[r.RequestID]; ok {
		delete(o.pending, r.RequestID)
		if p.local != nil {
			p.local <- r.Body
			return
		}
		p.reply(encodeResponse(p.req, r.Body))
	}
}

// spawn implements EngineConfig.Spawn, which the engine uses to write snapshots.
func (q *Quorum) spawn(work func() func()) {
	q.spawned.Go(func() {
		done := work()
		q.enqueue(func(time.Time) { done() })
	})
}

// Bootstrap returns the records that the first leader of an empty log must write. They come from the
// bootstrap snapshot, or else from bootstrap.checkpoint. The result is empty if neither exists, or if the log
// has a snapshot.
func (q *Quorum) Bootstrap() [][]byte { return q.bootstrap }

// Done returns a channel that is closed when the quorum has ended, by Close or by a failure. Err tells which.
func (q *Quorum) Done() <-chan struct{} { return q.done }

// Err returns the failure that ended the quorum: a disk error, or a state in which continuing would be
// unsafe. It returns nil while the quorum runs and after a normal Close.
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

// resignTimeout bounds how long Resign waits for the other voters to learn of the resignation, even if its
// context has a later deadline.
const resignTimeout = 5 * time.Second

// closeTimeout bounds how long Close waits for a disk operation.
const closeTimeout = 30 * time.Second

// Close resigns if this node leads, stops the loop and closes the files. ctx bounds only the wait in Resign.
func (q *Quorum) Close(ctx context.Context) error {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	if q.started.Load() {
		q.Resign(ctx)
		q.mu.Lock()
		q.stop = true
		q.mu.Unlock()
		q.wakeLoop()
		close(q.quit)
		select {
		case <-q.disk.stopped: // The worker stops after the loop.
		case <-time.After(closeTimeout):
			return fmt.Errorf("the %s log in %s was not closed: its disk is stalled", q.cfg.subject(), q.cfg.Dir)
		}
	}
	q.peers.close()
	q.spawned.Wait()
	q.mu.Lock()
	inbox := q.inbox
	q.inbox = nil
	q.mu.Unlock()
	for _, fn := range inbox {
		// The loop has ended and this node no longer leads. Appends are refused, and requests are added to pending,
		// where they are failed below.
		fn(time.Now())
	}
	for tag, p := range q.pending {
		delete(q.pending, tag)
		if p.local == nil {
			p.reply(errorResponse(p.req, kerr.BrokerNotAvailable))
		}
	}
	return q.store.Close()
}

// Resign gives up the leadership permanently, and waits until the other voters know or ctx ends. The node
// keeps voting and replicating until Close.
func (q *Quorum) Resign(ctx context.Context) {
	if q.resigned.Swap(true) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, resignTimeout)
	defer cancel()
	complete := make(chan struct{})
	var check func(now time.Time)
	check = func(now time.Time) {
		if q.engine.Core().ShutdownComplete() || ctx.Err() != nil {
			close(complete)
			return
		}
		time.AfterFunc(10*time.Millisecond, func() { q.enqueue(check) })
	}
	q.enqueue(func(now time.Time) {
		q.engine.Step(now, kraft.Shutdown{})
		check(now)
	})
	select {
	case <-complete:
	case <-q.done:
	case <-ctx.Done():
	}
}
