package clock

import (
	"sync/atomic"
	"time"
)

// Pacer spreads the starts of background jobs over time, so that together they do not keep the cores from
// requests. It is safe for concurrent use.
type Pacer struct {
	cancel  <-chan struct{}
	first   time.Time
	gap     time.Duration
	started atomic.Int64
}

// NewPacer returns a Pacer for at most that many jobs. They start gap apart, or closer together if the last
// would otherwise start later than limit after the first. Once cancel is closed, no job waits.
func NewPacer(cancel <-chan struct{}, jobs int, gap, limit time.Duration) *Pacer {
	return &Pacer{cancel: cancel, first: time.Now(), gap: min(gap, limit/time.Duration(max(jobs, 1)))}
}

// Wait returns when the next job may start. The times are fixed in advance, so jobs that are late because
// earlier ones were slow do not wait at all.
func (p *Pacer) Wait() {
	earlier := p.started.Add(1) - 1
	Sleep(p.cancel, time.Until(p.first.Add(time.Duration(earlier)*p.gap)))
}
