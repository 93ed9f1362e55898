package quorum

import (
	"context"
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/format/kerr"
)

// withdrawTimeout bounds how long Change waits for the loop after its context has ended. A round takes that
// long only if the disk is stalled.
const withdrawTimeout = 100 * time.Millisecond

// Change is like Call, for a voter change or a leadership transfer. When ctx ends it withdraws the request,
// so that the leader does not act on it after Change has returned, and the answer tells how far it got.
//
// If the loop is stalled, Change returns the error of ctx instead. The withdrawal then still comes before
// any later request.
func (q *Quorum) Change(ctx context.Context, req kraft.Request) (kraft.Response, error) {
	answer := make(chan kraft.Response, 1)
	var tag uint64 // Only the loop's goroutine uses it. No request has the tag 0.
	err := q.tryEnqueue(func(now time.Time) {
		if ctx.Err() != nil {
			answer <- &kraft.VoterResponse{
				Error: kerr.RequestTimedOut, Message: "The call ended before the change began.",
			}
			return
		}
		q.lastTag++
		tag = q.lastTag
		q.pending[tag] = pendingRequest{local: answer}
		q.engine.Step(now, kraft.IncomingRequest{RequestID: tag, Body: req})
	})
	if err != nil {
		return nil, err
	}
	var stalled <-chan time.Time
	for ended := ctx.Done(); ; {
		select {
		case resp := <-answer:
			return resp, nil
		case <-ended:
			q.enqueue(func(now time.Time) { q.engine.Step(now, kraft.Withdraw{RequestID: tag}) })
			ended, stalled = nil, time.After(withdrawTimeout)
		case <-stalled:
			return nil, ctx.Err()
		case <-q.done:
			return nil, ErrClosed
		}
	}
}
