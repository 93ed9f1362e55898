// Package clock has the cancellable sleep, the backoff and the wake-up that background loops share.
package clock

import "time"

// Sleep waits for d, or until cancel is closed. It reports whether cancel is still open.
func Sleep(cancel <-chan struct{}, d time.Duration) bool {
	if d > 0 {
		select {
		case <-cancel:
		case <-time.After(d):
		}
	}
	select {
	case <-cancel:
		return false
	default:
		return true
	}
}

// Wake wakes the loop that receives from a buffered channel, without blocking. If a wake-up is already
// pending, the loop runs once for both.
func Wake(wakeup chan<- struct{}) {
	select {
	case wakeup <- struct{}{}:
	default:
	}
}
