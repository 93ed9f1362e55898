package kclient

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
)

// Java's consumer keeps its partitions and its positions for as long as it cannot reach the coordinator.
// franz-go gives them up when a request of the group's protocol fails, and starts again at the last commit or
// at auto.offset.reset, which repeats or skips records. This file makes it retry those requests instead.

// retryGroupRequestsWithoutLimit returns the option that lets only an answer end a group's request.
func (s *settings) retryGroupRequestsWithoutLimit() kgo.Opt {
	return kgo.RetryTimeoutFn(func(key int16) time.Duration {
		switch kmsg.Key(key) {
		case kmsg.Heartbeat, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.OffsetFetch:
			return 0
		}
		return s.callTimeout()
	})
}

// refreshBrokers requests the list of brokers every few seconds until ctx ends. franz-go sends a group's
// heartbeats to a dead or silent coordinator for as long as that list has it, and by default reads the list
// only every five minutes. The new coordinator would meanwhile evict the member.
func (r *Reader) refreshBrokers(ctx context.Context) {
	const interval = 2 * time.Second
	for clock.Sleep(ctx.Done(), interval) {
		attempt, cancel := context.WithTimeout(ctx, probeTimeout)
		_, _ = BrokerIDs(attempt, r.Client) // The next attempt asks another broker.
		cancel()
	}
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// withRetriableErrors makes every failed dial look like a timeout. franz-go retries no other kind while it
// looks for the coordinator.
func withRetriableErrors(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if failure, ok := errors.AsType[*net.OpError](err); ok && failure.Op == "dial" && ctx.Err() == nil {
			retriable := *failure
			retriable.Err = retriableError{failure.Err}
			return nil, &retriable
		}
		return conn, err
	}
}

type retriableError struct{ error }

func (retriableError) Timeout() bool   { return true }
func (retriableError) Temporary() bool { return true }
func (e retriableError) Unwrap() error { return e.error }
