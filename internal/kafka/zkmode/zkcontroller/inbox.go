package zkcontroller

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/quorum"
)

const (
	// maxQueued bounds the requests that wait for a round, and the replies that wait for the brokers.
	maxQueued = 4096
	// maxHold bounds how long a slow broker can delay a reply.
	maxHold = 5 * time.Second
)

type pathSet map[string]bool

// inbox collects the inputs of the controller's goroutine. It is the state machine's controller.Quorum.
type inbox struct {
	wakeup     chan struct{}
	controller atomic.Int32 // the broker that /controller named last

	mu      sync.Mutex
	open    bool
	tasks   []func(quorum.Writer)
	changed pathSet // at most one entry for each watch
	held    []*heldReply
}

// heldReply waits until the brokers know the change, so that the client's next Metadata request shows it.
type heldReply struct {
	sequence int64 // of the announcement with the change; 0 until the round ends
	send     func()
	timeout  *time.Timer
}

// Submit queues a request for the next round.
func (in *inbox) Submit(task func(quorum.Writer)) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	switch {
	case !in.open:
		return quorum.ErrNotLeader
	case len(in.tasks) >= maxQueued:
		return quorum.ErrBusy
	}
	in.tasks = append(in.tasks, task)
	clock.Wake(in.wakeup)
	return nil
}

// Leader returns the controller's id for error messages. A standby does not track its epoch.
func (in *inbox) Leader() (id quorum.NodeID, epoch int32) {
	return quorum.NodeID(in.controller.Load()), -1
}

func (in *inbox) isOpen() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.open
}

func (in *inbox) setOpen(open bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.open = open
}

func (in *inbox) markChanged(path string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.changed[path] = true
	clock.Wake(in.wakeup)
}

func (in *inbox) takeChanged() pathSet {
	in.mu.Lock()
	defer in.mu.Unlock()
	changed := in.changed
	in.changed = pathSet{}
	return changed
}

func (in *inbox) runTasks(w quorum.Writer) {
	in.mu.Lock()
	tasks := in.tasks
	in.tasks = nil
	in.mu.Unlock()
	for _, task := range tasks {
		task(w)
	}
}

func (in *inbox) hold(send func()) {
	in.mu.Lock()
	if !in.open || len(in.held) >= maxQueued {
		in.mu.Unlock()
		send()
		return
	}
	in.held = append(in.held, &heldReply{send: send, timeout: time.AfterFunc(maxHold, send)})
	in.mu.Unlock()
	clock.Wake(in.wakeup)
}

// release ties new replies to the latest announcement, and sends those whose announcement was delivered.
func (in *inbox) release(latest, delivered int64) {
	var ready []func()
	in.mu.Lock()
	in.held = slices.DeleteFunc(in.held, func(r *heldReply) bool {
		r.sequence = cmp.Or(r.sequence, latest)
		if r.sequence <= delivered && r.timeout.Stop() {
			ready = append(ready, r.send)
		}
		return r.sequence <= delivered
	})
	in.mu.Unlock()
	for _, send := range ready {
		send()
	}
}
