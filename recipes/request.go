package recipes

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/zkclient"
)

// retryPause separates the attempts of a request whose connection was lost.
const retryPause = 20 * time.Millisecond

// send makes one attempt at a request. Only a lost connection interrupts it, so that its caller learns of
// every znode that it creates.
func (s *session) send(op zkclient.Op) (zkclient.Result, error) {
	result := s.conn.Do(context.Background(), op)
	return result, publicError(result.Err)
}

// sync makes one attempt to have the server catch up with the leader.
func (s *session) sync() error {
	_, err := s.send(zkclient.SyncOp("/"))
	return err
}

func (s *session) stat(znode string) (*jute.Stat, error) {
	result, err := s.send(zkclient.ExistsOp(znode, false))
	return &result.Stat, err
}

func (s *session) acl(znode string) ([]jute.ACL, *jute.Stat, error) {
	acl, stat, err := s.conn.ACL(context.Background(), znode)
	return acl, stat, publicError(err)
}

func (s *session) deleteIfExists(znode string) error {
	_, err := s.send(zkclient.DeleteOp(znode, AnyVersion))
	return ignore(err, zk.ErrNoNode)
}

// retry repeats a request until it is answered, or ctx or the session ends. A repetition sees whatever the
// earlier attempts did.
func (s *session) retry(ctx context.Context, request func() error) error {
	for first := true; ; first = false {
		err := cmp.Or(ctx.Err(), s.ctx.Err())
		if err != nil {
			return cmp.Or(context.Cause(s.ctx), err)
		}
		if !first {
			err = publicError(s.conn.Sync(ctx, "/"))
		}
		if err == nil {
			err = request()
		}
		switch {
		case errors.Is(err, zk.ErrSessionExpired):
			s.end(errExpired)
		case errors.Is(err, zk.ErrAuthFailed) && s.conn.State() == zkclient.AuthFailed:
			s.end(errRejected)
		case isDisconnect(err):
			clock.Sleep(ctx.Done(), retryPause)
		default:
			return err
		}
	}
}

// do is retry for steps that use send. It returns as soon as ctx ends, and lets the attempt finish.
func (s *session) do(ctx context.Context, steps func() error) error {
	done := make(chan error, 1)
	go func() { done <- s.retry(ctx, steps) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// requestAll pipelines requests that are safe to repeat, until each has an answer. That may be a refusal.
func (s *session) requestAll(ctx context.Context, ops ...zkclient.Op) (answers []zkclient.Result, err error) {
	err = s.retry(ctx, func() error {
		for _, result := range s.conn.Pipeline(ctx, ops[len(answers):]) {
			result.Err = publicError(result.Err)
			if isSessionFailure(result.Err) {
				return result.Err
			}
			answers = append(answers, result)
		}
		return nil
	})
	return answers, err
}

// request is requestAll for one request.
func (s *session) request(ctx context.Context, op zkclient.Op) (zkclient.Result, error) {
	answers, err := s.requestAll(ctx, op)
	if err != nil {
		return zkclient.Result{}, err
	}
	return answers[0], answers[0].Err
}

// catchUp makes later reads see the writes that other clients have completed.
func (s *session) catchUp(ctx context.Context) error {
	_, err := s.request(ctx, zkclient.SyncOp("/"))
	return err
}

// children lists a znode's children. A missing znode has none.
func (s *session) children(ctx context.Context, dir string) ([]string, error) {
	result, err := s.request(ctx, zkclient.ChildrenOp(dir, false))
	return result.Children, ignore(err, zk.ErrNoNode)
}

func (s *session) data(ctx context.Context, znode string) ([]byte, error) {
	result, err := s.request(ctx, zkclient.GetOp(znode, false))
	return result.Data, err
}
