package certs

import (
	"context"
	"sync"
	"time"
)

const (
	// reloadInterval is the least time between two handshakes' looks at the stores' files.
	reloadInterval = time.Second
	// maxReloadWait is how long after the start of a look other handshakes wait for it. So a disk that hangs
	// stops one handshake, not all.
	maxReloadWait = 500 * time.Millisecond
)

// reloadGate chooses the one handshake that looks at the stores' files. The others wait for its result,
// because on a quiet listener the stores in memory may have been replaced long ago.
type reloadGate struct {
	mu       sync.Mutex
	ended    time.Time       // when the last look ended
	released <-chan struct{} // nil unless a look is in progress
	cancel   func()          // closes released
	done     chan struct{}   // closed when the latest look has ended
}

// enter reports whether the caller must look at the files, and then call leave.
func (g *reloadGate) enter() bool {
	g.mu.Lock()
	released := g.released
	isDue := released == nil && time.Since(g.ended) >= reloadInterval
	if isDue {
		ctx, cancel := context.WithTimeout(context.Background(), maxReloadWait)
		g.released, g.cancel = ctx.Done(), cancel
		g.done = make(chan struct{})
	}
	g.mu.Unlock()
	if released != nil {
		<-released
	}
	return isDue
}

// makeDue ends the interval after the last look early.
func (g *reloadGate) makeDue() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.ended = time.Time{}
}

// release lets other handshakes go on before the look has ended.
func (g *reloadGate) release() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.released != nil {
		g.cancel()
	}
}

func (g *reloadGate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cancel()
	close(g.done)
	g.released, g.ended = nil, time.Now()
}

// awaitEnd waits for a look in progress, including the peers' answers, unless it hangs. Call enter first.
func (g *reloadGate) awaitEnd() {
	g.mu.Lock()
	done := g.done
	g.mu.Unlock()
	select {
	case <-done:
	case <-time.After(askTimeout):
	}
}
