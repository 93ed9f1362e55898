package ensemble

import (
	"runtime"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/zab"
)

// inbox is how other goroutines reach the engine. Requests are bounded by globalOutstandingLimit plus one for
// each connection, and each goroutine has a bounded number of events in it.
type inbox struct {
	mu     sync.Mutex
	ops    []*op
	events []func()
	wake   chan struct{}
}

func (in *inbox) addEvent(fn func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.events = append(in.events, fn)
}

// turnLock is a mutex. It is a channel because a goroutine that waits for a sync.Mutex stops the virtual
// clock of tests, and a slow turn would then never end.
type turnLock chan struct{}

func (l turnLock) lock() { l <- struct{}{} }

func (l turnLock) unlock() { <-l }

func (l turnLock) tryLock() bool {
	select {
	case l <- struct{}{}:
		return true
	default:
		return false
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// submit queues requests, in order. The caller holds no lock.
func (e *engine) submit(ops ...*op) {
	e.inbox.mu.Lock()
	e.inbox.ops = append(e.inbox.ops, ops...)
	e.inbox.mu.Unlock()
	if e.s.outstanding.Load() <= 1 { // There are no others to form a batch with.
		e.tryTurn()
	} else {
		signal(e.inbox.wake)
	}
}

// post has fn run in the engine's next turn.
func (e *engine) post(fn func()) {
	e.inbox.addEvent(fn)
	signal(e.inbox.wake)
}

// call posts fn and waits for it. It reports false if the engine has stopped.
func (e *engine) call(fn func()) bool {
	ran := make(chan struct{})
	e.post(func() {
		fn()
		close(ran)
	})
	return e.await(ran)
}

func (e *engine) await(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-e.done:
		return false
	}
}

// tryTurn runs a turn on the caller's goroutine if the engine is idle, which saves waking a thread. Otherwise
// it leaves that turn to run. The caller holds no lock.
func (e *engine) tryTurn() {
	if e.s.stopping() || !e.turnMu.tryLock() {
		signal(e.inbox.wake)
		return
	}
	e.turn()
	e.turnMu.unlock()
}

// run is the engine's own goroutine. Whatever arrives during one turn is handled together in the next, so
// batches grow with the load and nothing waits for a timer.
func (e *engine) run() {
	e.timer, e.timerAt = time.AfterFunc(time.Hour, func() { signal(e.inbox.wake) }), zab.Never
	for !e.s.stopping() {
		e.turn()
		e.turnMu.unlock()
		select {
		case <-e.inbox.wake:
		case <-e.s.stop:
		}
		e.s.yieldUnderLoad()
		e.turnMu.lock()
	}
	e.timer.Stop()
	close(e.done)
	e.disk.close()
	if e.peers != nil {
		e.peers.sockets.Close()
	}
}

// yieldUnderLoad lets the connections that are ready to run add their requests to the next batch. Go runs a
// goroutine that was just woken ahead of them, which would give it a batch of one.
func (s *Server) yieldUnderLoad() {
	if s.outstanding.Load() > 1 {
		runtime.Gosched()
	}
}
