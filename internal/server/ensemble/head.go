package ensemble

import (
	"runtime"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/server/ensemble/metrics"
)

// op is one request on its way.
type op struct {
	kind opKind
	conn *conn // nil: the server's own
	req  ztree.Request
	txn  *jute.Txn
	kept ztree.Kept
	q    query // of an opQuery
	at   int64 // when it came, by the server's clock

	large int // its size, if it is large

	set jute.SetDataRequest // req.Body of the most frequent request
}

func (o *op) decode(t jute.OpCode, d *jute.Decoder) (jute.Record, error) {
	if t != jute.OpSetData {
		return jute.DecodeRequest(t, d)
	}
	o.set.Decode(d)
	return &o.set, d.Err()
}

type opKind uint8

const (
	opWrite  opKind = iota
	opAttach        // a session comes back on another connection
	opQuery         // a read behind writes: it waits in its connection's line, and never gets to the head's
)

// head owns planner and sessions. It is a lock, not a goroutine: who brings requests and finds nobody at it
// prepares them; who finds somebody leaves them to that one, and doesn't wait. So nobody is woken.
//
// What is prepared goes to the journal. Who wrote a batch applies and answers it; or goes on writing, if
// enough has come meanwhile, and leaves that to the follower.
type head struct {
	s *Server
	applier

	own      sync.Mutex // all down to mu
	planner  *ztree.Planner
	sessions *ztree.Sessions
	owners   map[jute.SessionID]*conn // who serves a session, or did last
	zxid     jute.Zxid                // of the last transaction prepared
	wall     int64                    // its time
	log      journal

	taken   []*op         // of queue
	called  chan struct{} // the follower
	settled *sync.Cond    // nothing is on its way
	shut    bool          // nothing is prepared: the tree is about to be replaced
	broken  bool

	timer *time.Timer
	armed int64

	mu      sync.Mutex
	queue   []*op
	manned  bool    // somebody will look at the queue before he lets go of the head
	refused []*conn // have an error to be answered at their place in line, by who applies
}

// applier owns the tree. It is another lock than the head: while one batch is applied the next is prepared,
// on the View that was published last.
type applier struct {
	works   sync.Mutex // taken before head.own; all below
	tree    *ztree.Tree
	digests digestLog

	rd      reader
	written metrics.Tally
	latency obs.Streak // of replies
	updates obs.Streak
	op      jute.OpCode // that was answered last, and how often in a row
	ops     int64
	now     int64   // by the server's clock, when the chunk at hand began
	touched []*conn // have something staged
	ended   []*conn // to be disconnected after that
	frame   []byte
	told    []*conn
}

func newHead(s *Server, tree *ztree.Tree) *head {
	h := &head{s: s, called: make(chan struct{}, 1)}
	h.written.Writes = true
	h.settled = sync.NewCond(&h.own)
	h.adopt(tree)
	h.log.init(s, h.relent)
	return h
}

func (h *head) start() {
	for range writers {
		go h.serve()
	}
	go func() {
		for range h.called {
			h.follow(false)
		}
	}()
	h.own.Lock()
	defer h.own.Unlock()
	h.timer = time.AfterFunc(time.Hour, h.expire)
	h.arm()
}

// post gives the head requests, in order. alone says that for now nobody but their connection has anything to
// say: then its goroutine writes them itself, since to call a writer takes longer than the work. With others
// about it has to look after the sockets instead, theirs too, as the runtime has it.
func (h *head) post(alone bool, ops ...*op) {
	if h.push(ops...) {
		return
	}
	h.own.Lock()
	if h.leave(alone) && h.commit(false) {
		h.log.in <- struct{}{}
	}
}

// push adds to the queue; true: somebody looks after it.
func (h *head) push(ops ...*op) (manned bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.queue = append(h.queue, ops...)
	manned, h.manned = h.manned, true
	return manned
}

// enter takes the head. Whoever posts from then on goes on.
func (h *head) enter() {
	h.own.Lock()
	h.attend()
}

func (h *head) attend() {
	h.mu.Lock()
	h.manned = true
	h.mu.Unlock()
}

// open lets go of the head, and leaves the queue to who posts next. The caller looks at it soon.
func (h *head) open() {
	h.mu.Lock()
	h.manned = false
	h.own.Unlock()
	h.mu.Unlock()
}

// exit lets go of the head; false: there is more to be prepared first, and nobody else about to do so. The
// last look and the letting go are one: nobody who posts ever waits for the head, whose holder may go on to
// something long on the processor on which they would be woken.
func (h *head) exit(other bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.queue) > 0 && !other && h.room() > 0 {
		return false
	}
	h.manned = len(h.queue) > 0 // by who writes or applies, or replaces the tree
	h.own.Unlock()
	return true
}

// leave prepares what is in the queue and lets go of the head. If there is something to be written and nobody
// does, a writer is called or, if the caller wants to be that, it is true.
func (h *head) leave(mine bool) (write bool) {
	for {
		h.collect()
		if _, n := h.log.load(); n == 0 {
			h.settled.Broadcast()
		}
		write = h.log.claim()
		if !h.exit(write) {
			continue
		}
		if write && !mine { // only now: the writer looks at the queue once more before he writes
			h.log.in <- struct{}{}
		}
		return write && mine
	}
}

// do runs fn as the head.
func (h *head) do(fn func()) {
	h.enter()
	fn()
	h.leave(false)
}

// relent is called when a batch has waited for more.
func (h *head) relent() { h.do(h.log.relent) }

// finish lets everything that was accepted reach the disk, and ends the writers. Nobody posts any more.
func (h *head) finish() {
	h.do(func() {})
	h.own.Lock()
	defer h.own.Unlock()
	h.timer.Stop()
	h.settle()
	h.log.patience.Stop()
	h.broken = true // for the timer, if it has fired
	close(h.log.in)
	close(h.called)
}

// settle waits until nothing is on its way. Who has written a batch may have left the next one to the caller.
func (h *head) settle() {
	for _, n := h.log.load(); n > 0; _, n = h.log.load() {
		if h.log.claim() {
			h.log.in <- struct{}{}
		}
		h.settled.Wait()
	}
}

// serve is a writer.
func (h *head) serve() {
	for range h.log.in {
		for more := true; more; {
			if !h.log.crowded() {
				runtime.Gosched() // whoever has something to post does so first: one sync will do for all
			}
			more = h.commit(true)
		}
	}
}

// commit writes a batch, for who has claimed that, and applies and answers it; or goes on writing, if enough
// has come meanwhile, as long as that is so. True: the caller is to go on, or to call a writer. A connection,
// which isn't one, never goes on, or it might not get back to its socket for as long as others write.
func (h *head) commit(writer bool) (more bool) {
	if h.own.TryLock() { // else whoever has it prepares what has come
		h.attend()
		h.collect()
		h.open()
	}
	for {
		b := h.log.take()
		if h.waited() { // for the room that there is now
			h.callFollower()
		}
		if err := h.log.write(b); err != nil {
			h.works.Lock()
			defer h.works.Unlock()
			h.do(func() { h.broke(err) })
			return false
		}
		if !h.log.done(b) {
			return h.follow(true)
		}
		h.callFollower()
		if !writer {
			return true
		}
	}
}

// waited says that something is in the queue.
func (h *head) waited() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.queue) > 0
}

func (h *head) callFollower() {
	select {
	case h.called <- struct{}{}:
	default: // he will see this, too
	}
}

// follow applies what is durable, and answers it; then it does what leave does, as there may be room now for
// what is in the queue.
func (h *head) follow(mine bool) (write bool) {
	var some [4]*batch
	done := some[:0]
	h.works.Lock()
	for b := h.log.pop(); b != nil; b = h.log.pop() {
		h.apply(b)
		h.log.applied(b)
		done = append(done, b)
	}
	refused := h.pardon()
	h.works.Unlock()
	for _, b := range done {
		b.answers.deliver()
	}
	send(refused)
	h.own.Lock()
	for _, b := range done {
		h.forget(b.gone)
		giveBatch(b)
	}
	return h.leave(mine)
}

// broke ends service: what was prepared is never acknowledged, whether or not it got to the disk.
func (h *head) broke(err error) {
	h.broken = true
	h.log.drop()
	h.s.fail(err)
}

// collect prepares what came, as far as the next batch has room.
func (h *head) collect() {
	for h.collectSome() { // what has nothing to log leaves room for more
	}
}

func (h *head) collectSome() (more bool) {
	h.planner.Rebase(h.s.View()) // though nothing may have come: it would keep the older one in memory
	room := h.room()
	h.mu.Lock()
	n := min(room, len(h.queue))
	h.taken = append(h.taken[:0], h.queue[:n]...)
	rest := copy(h.queue, h.queue[n:])
	clear(h.queue[rest:])
	h.queue = h.queue[:rest]
	h.mu.Unlock()
	if n == 0 {
		if rest > 0 && h.s.opts.patience.inProcess > 0 {
			h.s.metrics.ThrottleWaits.Inc()
		}
		return false
	}
	if h.broken {
		return rest > 0
	}
	began := time.Now()
	h.wall = max(h.wall, began.UnixMilli())
	for i, o := range h.taken {
		if !h.overdue(o) {
			h.prep(o)
		}
		h.taken[i] = nil
	}
	h.arm()
	h.s.metrics.PrepTime.ObserveMs(time.Since(began))
	return rest > 0
}

// prep makes a transaction of a request.
func (h *head) prep(o *op) {
	if o.kind == opAttach {
		h.attach(o)
		return
	}
	if t, ok := o.req.Body.(*jute.CreateSessionTxn); ok && o.conn != nil {
		o.req.Session = h.sessions.NextID()
		h.sessions.Add(o.req.Session, t.Timeout, o.req.Owner, h.s.clock.now())
		h.owners[o.req.Session] = o.conn
	}
	h.zxid++
	o.txn = h.planner.Prep(&o.req, h.zxid, h.wall)
	o.kept = h.planner.Kept()
	if b := h.planner.Breach(); b != nil {
		h.s.reportQuotaBreach(b)
	}
	h.log.add(o)
}

// attach makes a connection the one that serves a session which exists, and answers it. The session's older
// connection is closed: what it has in the pipeline happens, and is answered to nobody.
func (h *head) attach(o *op) {
	c, id := o.conn, o.req.Session
	alive := h.sessions.Own(id, c.timeout, o.req.Owner, h.s.clock.now())
	if old := h.owners[id]; alive && old != c {
		if old != nil {
			old.kill()
		}
		h.owners[id] = c
	}
	h.s.metrics.Revalidated.Inc()
	c.attached(id, alive)
	h.s.outstanding.Add(-1)
}

// expire closes the sessions that nothing was heard of.
func (h *head) expire() {
	h.do(func() {
		h.armed = 0
		h.bury()
		h.arm()
	})
}

func (h *head) bury() {
	now := h.s.clock.now()
	h.awaited(now)
	for _, id := range h.sessions.Due(now) {
		if c := h.owners[id]; c != nil {
			heard := c.heard.Load()
			if c.pending.Load() > 0 && !c.dead.Load() {
				heard = now // it isn't read while it waits for us
			}
			if tick := h.s.opts.tick; ((heard+int64(c.timeout))/tick+1)*tick > now {
				h.sessions.Touch(id, heard)
				continue
			}
		}
		h.s.log.Info("session expired", "session", id)
		h.s.metrics.SessionsExpired.Inc()
		h.sessions.Close(id)
		h.s.outstanding.Add(1)
		h.push(&op{req: ztree.Request{Session: id, Op: jute.OpCloseSession}, at: now})
	}
}

// awaited postpones the end of sessions whose clients are back, and wait for the head to say so.
func (h *head) awaited(now int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, o := range h.queue {
		if o.kind == opAttach {
			h.sessions.Touch(o.req.Session, now)
		}
	}
}

// arm sets the timer to when a session may be due.
func (h *head) arm() {
	at, ok := h.sessions.Deadline()
	if !ok || at == h.armed || h.broken {
		return
	}
	h.armed = at
	h.timer.Reset(time.Duration(max(1, at-h.s.clock.now())) * time.Millisecond)
}
