package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/zkclient"
)

// Test for these errors with [errors.Is]. ZooKeeper's own errors, such as [zk.ErrNoAuth], are wrapped too.
var (
	// ErrClosed means that the client was closed.
	ErrClosed = errors.New("the client is closed")
	// ErrLost means that another client may now get what this one held.
	ErrLost = errors.New("ownership may be lost")
	// ErrLocked means that [Client.TryLock] found another holder or waiter.
	ErrLocked = errors.New("the lock is taken")
	// ErrQueueFull means that [Client.Put] found 10,000 items in the queue.
	ErrQueueFull = errors.New("the queue is full")
	// ErrOutcomeUnknown means that a call ended without learning whether it took effect.
	ErrOutcomeUnknown = errors.New("the outcome is unknown")
)

var (
	errExpired     = fmt.Errorf("%w: %w", ErrLost, zk.ErrSessionExpired)
	errRejected    = fmt.Errorf("%w: %w", ErrLost, zk.ErrAuthFailed)
	errUnreachable = fmt.Errorf("%w: ZooKeeper is unreachable", ErrLost)
	errDeleted     = fmt.Errorf("%w: its znode was deleted", ErrLost)

	errLoginRequired = fmt.Errorf(
		"%w: the server requires another login; set Config.SASL, or a client certificate in Config.TLS",
		zk.ErrAuthFailed)
)

// publicErrors holds the errors by which callers know ZooKeeper's codes.
var publicErrors = map[jute.Code]error{
	zkclient.ConnectionLoss:           zk.ErrConnectionClosed,
	jute.APIError:                     zk.ErrAPIError,
	jute.AuthFailed:                   zk.ErrAuthFailed,
	jute.BadArguments:                 zk.ErrBadArguments,
	jute.BadVersion:                   zk.ErrBadVersion,
	jute.InvalidACL:                   zk.ErrInvalidACL,
	jute.NoAuth:                       zk.ErrNoAuth,
	jute.NoChildrenForEphemerals:      zk.ErrNoChildrenForEphemerals,
	jute.NodeExists:                   zk.ErrNodeExists,
	jute.NoNode:                       zk.ErrNoNode,
	jute.NotEmpty:                     zk.ErrNotEmpty,
	jute.SessionClosedRequireSASLAuth: errLoginRequired,
	jute.SessionExpired:               zk.ErrSessionExpired,
	jute.SessionMoved:                 zk.ErrSessionMoved,
}

// publicError translates an error of zkclient.
func publicError(err error) error { return cmp.Or(publicErrors[zkclient.CodeOf(err)], err) }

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

func isDisconnect(err error) bool { return isAny(err, zk.ErrConnectionClosed, zk.ErrSessionMoved) }

// isSessionFailure reports whether a request has failed because of its connection or its session.
func isSessionFailure(err error) bool {
	return isDisconnect(err) || isAny(err, zk.ErrSessionExpired, zk.ErrAuthFailed)
}

// markUnknown adds ErrOutcomeUnknown to an error that ended a write before its reply came.
func markUnknown(err error) error {
	if isAny(err, ErrLost, ErrClosed, errLoginRequired, context.Canceled, context.DeadlineExceeded) {
		return fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
	return err
}
