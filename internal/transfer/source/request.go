package source

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
)

const (
	// requestTimeout limits a request without records.
	requestTimeout = 10 * time.Second
	// A request that any broker can answer is also sent to another one after hedgeDelay, up to maxHedged in all.
	hedgeDelay = time.Second
	maxHedged  = 4
	// retryPeriod is how long a description repeats what has failed. It covers an ordinary change of leader.
	retryPeriod = 2 * time.Second
	minBackoff  = 100 * time.Millisecond
)

// askAnyBroker returns the first answer to a request that franz-go sends to any of its brokers. A silent
// broker thus costs hedgeDelay, and a slow answer is still awaited.
func askAnyBroker[R any](ctx context.Context, ask func(context.Context) (R, error)) (R, error) {
	type answer struct {
		response R
		err      error
	}
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()
	answers := make(chan answer, maxHedged)
	for sent, failed := 0, 0; ; {
		if sent < maxHedged {
			sent++
			go func() {
				response, err := ask(ctx)
				answers <- answer{response, err}
			}()
		}
		select {
		case <-time.After(hedgeDelay):
		case a := <-answers:
			failed++
			if a.err == nil || failed == sent {
				return a.response, a.err
			}
		}
	}
}

// rotation sends each request to the next broker. franz-go chooses at random, and so can ask a broker with
// stale metadata many times in a row.
type rotation struct {
	client *kgo.Client
	turn   atomic.Int64
}

func (r *rotation) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	brokers := r.client.DiscoveredBrokers()
	if len(brokers) == 0 {
		return r.client.Request(ctx, req)
	}
	return brokers[r.turn.Add(1)%int64(len(brokers))].Request(ctx, req)
}

// retryBriefly repeats attempt until it succeeds, is denied, or retryPeriod has passed.
func retryBriefly(ctx context.Context, attempt func() error) error {
	deadline := time.Now().Add(retryPeriod)
	backoff := clock.Backoff{First: minBackoff, Max: retryPeriod}
	return backoff.Retry(ctx.Done(), attempt, func(err error, failures int) bool {
		return !isDenied(err) && time.Until(deadline) >= backoff.Pause(failures)
	})
}

func isDenied(err error) bool {
	return errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed) ||
		errors.Is(err, kerr.ClusterAuthorizationFailed)
}

// cappedRequest is a request that must not be sent in a later version than its limit.
type cappedRequest struct {
	kmsg.Request
	limit int16
}

func (r cappedRequest) MaxVersion() int16 { return r.limit }

// broker sends each request to one broker, and waits for at most requestTimeout.
type broker struct {
	to         kmsg.Requestor
	maxVersion int16 // 0 means any
}

func (b broker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if b.maxVersion > 0 {
		req = cappedRequest{req, b.maxVersion}
	}
	return b.to.Request(ctx, req)
}

// NewClient returns a client for raw requests, from options that other goroutines may use too. It replaces
// their list of codecs, because franz-go writes to that list.
func NewClient(shared []kgo.Opt, own ...kgo.Opt) (*kgo.Client, error) {
	codecs := kgo.ProducerBatchCompression(kgo.NoCompression())
	return kgo.NewClient(append(slices.Concat(shared, own), codecs)...)
}
