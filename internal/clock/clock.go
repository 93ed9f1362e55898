// Package clock has the cancellable sleep that retry and polling loops share.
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
