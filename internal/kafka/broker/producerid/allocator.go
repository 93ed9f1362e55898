// Package producerid hands out producer ids on a broker, from blocks that it requests from the controller
// (KIP-730).
package producerid

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/obs"
)

// Allocator hands out producer ids from blocks that the controller has assigned to this broker. The rest of a
// block is lost at a restart, so no id is handed out twice. It is safe for concurrent use.
type Allocator struct {
	NodeID meta.NodeID
	Image  func() *meta.Image
	// Forward sends a request to the active controller and calls reply once.
	Forward func(req kmsg.Request, from authorizer.Origin, reply func(kmsg.Response))
	Stop    <-chan struct{} // closing it ends the retries
	Blocks  *obs.Counter    // counts the blocks received
	Log     *slog.Logger

	mu        sync.Mutex
	next, end int64 // the unused ids of the current block

	// spareStart and spareEnd delimit the block that was requested in advance. They are equal if there is none.
	spareStart int64
	spareEnd   int64

	requesting bool                     // a request for a block is in flight, or is about to be retried
	waiters    []func(int64, kerr.Code) // the callbacks of the Allocate calls that wait for a block
	waitTimer  *time.Timer              // after maxWait, fails all waiters
	failures   int                      // of consecutive requests
}

const (
	// maxWaiting bounds the requests that wait for a block.
	maxWaiting = 10000
	// maxWait bounds how long a request waits for a block. It then gets a retriable error, so that the client
	// can try a broker that still has ids.
	maxWait = time.Second
)

// Allocate calls done once: at once if an id is left, and otherwise when a block has arrived. done gets a
// retriable error instead if no block arrives within maxWait of the oldest waiting call, or if maxWaiting
// calls are already waiting.
func (a *Allocator) Allocate(done func(int64, kerr.Code)) {
	a.mu.Lock()
	id, ok := a.popID()
	if !ok {
		if len(a.waiters) >= maxWaiting {
			a.mu.Unlock()
			done(-1, kerr.CoordinatorLoadInProgress)
			return
		}
		if len(a.waiters) == 0 {
			a.waitTimer = time.AfterFunc(maxWait, a.failWaiters)
		}
		a.waiters = append(a.waiters, done)
	}
	shouldRequest := a.needsBlock() && !a.requesting
	a.requesting = a.requesting || shouldRequest
	a.mu.Unlock()
	if ok {
		done(id, kerr.None)
	}
	if shouldRequest {
		a.requestBlock()
	}
}

// popID takes the next id, if there is one. The caller holds mu.
func (a *Allocator) popID() (int64, bool) {
	if a.next == a.end {
		a.next, a.end, a.spareStart, a.spareEnd = a.spareStart, a.spareEnd, 0, 0
	}
	if a.next == a.end {
		return 0, false
	}
	a.next++
	return a.next - 1, true
}

// needsBlock reports whether to request the next block: there is no spare block, and fewer than 100 ids are
// left. A block usually has 1000 ids. The caller holds mu.
func (a *Allocator) needsBlock() bool { return a.spareStart == a.spareEnd && a.end-a.next < 100 }

// requestBlock asks the controller for a block, unless the broker is stopping.
func (a *Allocator) requestBlock() {
	select {
	case <-a.Stop:
		return
	default:
	}
	a.Forward(a.newRequest(), authorizer.Origin{Internal: true}, func(resp kmsg.Response) {
		got, ok := resp.(*kmsg.AllocateProducerIDsResponse)
		if !ok || got.ErrorCode != 0 || got.ProducerIDLen <= 0 {
			a.retryLater(got)
			return
		}
		a.addBlock(got.ProducerIDStart, int64(got.ProducerIDLen))
	})
}

func (a *Allocator) newRequest() *kmsg.AllocateProducerIDsRequest {
	req := kmsg.NewPtrAllocateProducerIDsRequest()
	req.BrokerID, req.BrokerEpoch = int32(a.NodeID), -1
	if self := a.Image().Broker(a.NodeID); self != nil {
		req.BrokerEpoch = self.Epoch
	}
	return req
}

func (a *Allocator) addBlock(start, n int64) {
	a.Blocks.Inc()
	a.mu.Lock()
	a.requesting, a.failures = false, 0
	if a.next == a.end {
		a.next, a.end = start, start+n
	} else {
		a.spareStart, a.spareEnd = start, start+n
	}
	a.mu.Unlock()
	for _, done := range a.takeWaiters() {
		a.Allocate(done)
	}
}

// takeWaiters removes and returns the waiting callbacks.
func (a *Allocator) takeWaiters() []func(int64, kerr.Code) {
	a.mu.Lock()
	defer a.mu.Unlock()
	waiting := a.waiters
	if len(waiting) > 0 {
		a.waiters = nil
		a.waitTimer.Stop()
	}
	return waiting
}

func (a *Allocator) failWaiters() {
	for _, done := range a.takeWaiters() {
		done(-1, kerr.CoordinatorLoadInProgress)
	}
}

// retryLater schedules another request with exponential backoff, and logs the first of consecutive failures.
func (a *Allocator) retryLater(resp *kmsg.AllocateProducerIDsResponse) {
	code := kerr.UnknownServerError
	if resp != nil {
		code = kerr.Code(resp.ErrorCode)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.failures++
	if a.failures == 1 {
		a.Log.Warn("cannot get a block of producer ids from the controller; retrying", "error", code)
	}
	backoff := clock.Backoff{First: 20 * time.Millisecond, Max: time.Second}
	time.AfterFunc(backoff.Pause(a.failures), a.requestBlock)
}

const (
	// currentImageTimeout bounds CurrentImage, and currentImagePoll is how often it checks the image.
	currentImageTimeout = 30 * time.Second
	currentImagePoll    = 20 * time.Millisecond
)

// CurrentImage returns metadata that includes everything which was committed before the call. Asking the
// controller for its latest offset would not be enough, because a deposed controller may still answer a read.
// So CurrentImage makes the controller commit a record, and waits until the local image includes that record.
// It allocates a block of producer ids for this, because that has no other effect and also works with
// Apache's controller.
func (a *Allocator) CurrentImage(ctx context.Context) (*meta.Image, error) {
	ctx, cancel := context.WithTimeout(ctx, currentImageTimeout)
	defer cancel()
	answered := make(chan kmsg.Response, 1)
	a.Forward(a.newRequest(), authorizer.Origin{Internal: true},
		func(r kmsg.Response) { answered <- r })
	var block *kmsg.AllocateProducerIDsResponse
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case resp := <-answered:
		block, _ = resp.(*kmsg.AllocateProducerIDsResponse)
		if block == nil {
			return nil, kerr.NotController
		} else if block.ErrorCode != 0 {
			return nil, kerr.Code(block.ErrorCode)
		}
	}
	for a.Image().NextProducerID() <= block.ProducerIDStart {
		if !clock.Sleep(ctx.Done(), currentImagePoll) {
			return nil, ctx.Err()
		}
	}
	return a.Image(), nil
}
