package clock

import "time"

// Backoff is a schedule of pauses: First, and then each time twice the last one, up to Max. The caller counts
// the failures, and decides when that count starts again.
type Backoff struct{ First, Max time.Duration }

// Pause returns the pause after that many consecutive failures. It is 0 after none.
func (b Backoff) Pause(failures int) time.Duration {
	switch doublings := failures - 1; {
	case doublings < 0:
		return 0
	case doublings > 0 && b.First > b.Max>>doublings: // Unlike a shift to the left, this cannot overflow.
		return b.Max
	default:
		return b.First << doublings
	}
}

// Retry repeats attempt until it succeeds, mayRetry refuses, or cancel is closed. It returns the error of the
// last attempt. mayRetry is asked before each pause, and gets the number of failures so far.
func (b Backoff) Retry(cancel <-chan struct{}, attempt func() error,
	mayRetry func(err error, failures int) bool,
) error {
	for failures := 1; ; failures++ {
		err := attempt()
		if err == nil || !mayRetry(err, failures) || !Sleep(cancel, b.Pause(failures)) {
			return err
		}
	}
}
