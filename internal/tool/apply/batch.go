package apply

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kalda/kalda/internal/tool/java"
)

const (
	// maxBatchItems bounds the topics, users or ACLs in one request.
	maxBatchItems = 500
	// maxBatchRecords bounds the records that one request adds to the metadata log. Controllers refuse more
	// than 10,000.
	maxBatchRecords = 5000
	// maxIdleRounds bounds how often items are sent again while none of them succeeds.
	maxIdleRounds = 10
	// maxTimedOutRounds is lower, because a broker waits long for the controller in each such round.
	maxTimedOutRounds = 2
	retryPause        = 300 * time.Millisecond
)

var (
	errNoResult     = errors.New("the broker's response has no result for it")
	errNoController = errors.New("no controller answers in time; `kalda doctor` shows whether the quorum is down")
)

// operation is one kind of change, for items of type T.
type operation[T any] struct {
	// records estimates the metadata records for one item. It is nil if that is 1.
	records func(T) int
	// send sends one request, and returns the result for each item in their order.
	send func([]T) ([]error, error)
	// isDone reports whether an error means that the item needs no further request. It may be nil.
	isDone func(error) bool
}

// failure is an item that the cluster has refused.
type failure[T any] struct {
	item T
	err  error
}

// run sends all items, in batches. It repeats those that met a quota or a change of the controller.
func (op operation[T]) run(items []T) (failures []failure[T], _ error) {
	for len(items) > 0 {
		size := op.batchSize(items)
		failed, err := op.runBatch(items[:size])
		if err != nil {
			return failures, err
		}
		failures, items = append(failures, failed...), items[size:]
	}
	return failures, nil
}

func (op operation[T]) batchSize(items []T) (size int) {
	records := 0
	for ; size < min(len(items), maxBatchItems); size++ {
		if op.records != nil {
			records += op.records(items[size])
		}
		if records > maxBatchRecords && size > 0 {
			break
		}
	}
	return size
}

func (op operation[T]) runBatch(items []T) (failures []failure[T], _ error) {
	for idleRounds, timedOutRounds := 0, 0; ; {
		results, err := op.send(items)
		if java.IsTimeout(err) {
			return nil, fmt.Errorf("%w (%w)", errNoController, err)
		}
		if err != nil {
			return nil, err
		}
		var again []T
		for i, err := range results {
			isTransient := java.HasCode(err, kerr.ThrottlingQuotaExceeded, kerr.NotController, kerr.RequestTimedOut)
			switch {
			case err == nil, op.isDone != nil && op.isDone(err):
			case isTransient && idleRounds < maxIdleRounds:
				again = append(again, items[i])
			default:
				failures = append(failures, failure[T]{items[i], err})
			}
		}
		switch {
		case len(again) == 0:
			return failures, nil
		case len(again) < len(items):
			idleRounds, timedOutRounds = 0, 0
		default:
			if slices.ContainsFunc(results, hasCode(kerr.RequestTimedOut)) {
				timedOutRounds++
			}
			if timedOutRounds == maxTimedOutRounds {
				return nil, errNoController
			}
			idleRounds++
			time.Sleep(retryPause)
		}
		items = again
	}
}

// hasCode returns an isDone for these error codes.
func hasCode(codes ...*kerr.Error) func(error) bool {
	return func(err error) bool { return java.HasCode(err, codes...) }
}

// inOrder returns the result for each item, from results by the items' keys.
func inOrder[T any, K comparable](items []T, key func(T) K, results map[K]error) []error {
	ordered := make([]error, len(items))
	for i, item := range items {
		err, isAnswered := results[key(item)]
		if !isAnswered {
			err = errNoResult
		}
		ordered[i] = err
	}
	return ordered
}

func where[T any](items []T, isWanted func(T) bool) (wanted []T) {
	for _, item := range items {
		if isWanted(item) {
			wanted = append(wanted, item)
		}
	}
	return wanted
}
