package wire

import (
	"sync/atomic"

	"github.com/kalda/kalda/internal/clock"
)

// wakeup lets a connection's goroutine wait, outside a read or a write, for a condition that another
// goroutine changes. Any goroutine may call signal. Only the connection's goroutine calls the other methods.
//
// Invariant: no wakeup is lost, because the connection's goroutine calls arm before it checks its condition,
// and other goroutines change the condition before they call signal. A wakeup can be spurious, so every wait
// is a loop.
type wakeup struct {
	ch    chan struct{} // holds at most one signal that has not been received
	armed atomic.Bool   // the goroutine is, or is about to be, blocked on ch
}

func (w *wakeup) init() { w.ch = make(chan struct{}, 1) }

// arm makes signals take effect until disarm is called.
func (w *wakeup) arm() { w.armed.Store(true) }

func (w *wakeup) disarm() { w.armed.Store(false) }

// wait blocks until a signal arrives. The caller has called arm, and has then checked its condition.
func (w *wakeup) wait() { <-w.ch }

// signal ends the current or the next wait, if the wakeup is armed. It never blocks.
func (w *wakeup) signal() {
	if w.armed.Load() {
		clock.Wake(w.ch)
	}
}
