package vfstest

import (
	"strings"
	"time"
)

// syncDelay is the rule of DelaySyncs.
type syncDelay struct {
	namePart string
	duration time.Duration
	ended    chan struct{}
}

// DelaySyncs makes each sync of a name that contains part take that long, until the rules are cleared or
// HaltAfter is called. Syncs run in parallel. Each takes effect halfway, so a crash can precede it, and a
// write can come too late for it although it has not returned.
func (f *Faults) DelaySyncs(part string, d time.Duration) {
	f.setSyncDelay(&syncDelay{part, d, make(chan struct{})})
}

// setSyncDelay also releases the syncs that wait under the previous rule.
func (f *Faults) setSyncDelay(delay *syncDelay) {
	if old := f.syncDelay.Swap(delay); old != nil {
		close(old.ended)
	}
}

func (f *Faults) runSync(op Op, name string, sync func() error) error {
	if delay := f.syncDelay.Load(); delay != nil && strings.Contains(name, delay.namePart) {
		delay.waitHalf()
		defer delay.waitHalf()
	}
	return runUnlessError(f.injectFault(op, name), sync)
}

func (d *syncDelay) waitHalf() {
	select {
	case <-time.After(d.duration / 2):
	case <-d.ended:
	}
}
