package healthquery

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/format/printable"
)

const (
	// restartCheckWait is how long a report waits for the check. After that, it uses the previous result.
	restartCheckWait  = 200 * time.Millisecond
	restartCheckPause = time.Second
)

// RestartCheck finds out whether a server's files would start it again. It reads them on another goroutine,
// because their disk may hang.
type RestartCheck struct {
	busy   atomic.Bool
	result atomic.Pointer[error]
}

// Report runs check, unless that has just happened, and adds the latest result to r.
func (c *RestartCheck) Report(running context.Context, r *health.Report, check func() error) {
	if !c.busy.Swap(true) {
		done := make(chan struct{})
		go func() {
			c.result.Store(new(check()))
			close(done)
			clock.Sleep(running.Done(), restartCheckPause)
			c.busy.Store(false)
		}()
		clock.Sleep(done, restartCheckWait)
	}
	if err := c.result.Load(); err != nil && *err != nil {
		r.RestartProblems = append(r.RestartProblems, printable.RedactURLs((*err).Error()))
	}
}
