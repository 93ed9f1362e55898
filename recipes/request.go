package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/clock"
)

// retryPause separates the attempts of a request whose connection was lost.
const retryPause = 20 * time.Millisecond

var errWriteFailed = errors.New("writing to ZooKeeper failed")

// ignore returns nil if err is one of the expected errors, and err otherwise.
func ignore(err error, expected ...error) error {
	if isAny(err, expected...) {
		return nil
	}
	return err
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

func isDisconnect(err error) bool {
	return isAny(err,
		zk.ErrConnectionClosed, zk.ErrNoServer, zk.ErrClosing, zk.ErrSessionMoved, errWriteFailed)
}

// markUnknown adds ErrOutcomeUnknown to an error that ended a write before its reply came.
func markUnknown(err error) error {
	if isAny(err, ErrLost, ErrClosed, context.Canceled, context.DeadlineExceeded) {
		return fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
	return err
}

// retry repeats a request until it is answered, or ctx or the session ends. A repetition sees whatever the
// earlier attempts did. The request in flight is not interrupted; fetch and do return without waiting for it.
func (s *session) retry(ctx context.Context, request func() error) error {
	for first := true; ; first = false {
		err := cmp.Or(ctx.Err(), s.ctx.Err())
		if err != nil {
			return cmp.Or(context.Cause(s.ctx), err)
		}
		if !first {
			_, err = s.conn.Sync("/")
		}
		if err == nil {
			err = request()
		}
		switch {
		case errors.Is(err, zk.ErrSessionExpired):
			s.end(errExpired)
		case isDisconnect(err):
			clock.Sleep(ctx.Done(), retryPause)
		default:
			return err
		}
	}
}

// fetch is retry for a request with a result. It returns as soon as ctx ends.
func fetch[T any](ctx context.Context, s *session, request func() (T, error)) (T, error) {
	var result, zero T
	done := make(chan error, 1)
	go func() {
		done <- s.retry(ctx, func() (err error) {
			result, err = request()
			return err
		})
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return zero, ctx.Err()
	}
}

// do is fetch for a request without a result.
func (s *session) do(ctx context.Context, request func() error) error {
	_, err := fetch(ctx, s, func() (struct{}, error) { return struct{}{}, request() })
	return err
}

// children lists a znode's children. A missing znode has none.
func (s *session) children(ctx context.Context, dir string) ([]string, error) {
	return fetch(ctx, s, func() ([]string, error) {
		names, _, err := s.conn.Children(dir)
		return names, ignore(err, zk.ErrNoNode)
	})
}

func (s *session) data(ctx context.Context, znode string) ([]byte, error) {
	return fetch(ctx, s, func() ([]byte, error) {
		data, _, err := s.conn.Get(znode)
		return data, err
	})
}

// transact runs a transaction, which must fail if it is applied a second time.
func (s *session) transact(ctx context.Context, ops ...any) error {
	return s.do(ctx, func() error {
		_, err := s.conn.Multi(ops...)
		return err
	})
}
