package kclient

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/tool/java"
)

// This file keeps a tool from waiting for a node that it does not need, and names one that it does.

// unreachablePause is the wait before a request is repeated that could not reach its node.
const unreachablePause = 250 * time.Millisecond

// pause waits before a repetition, and reports whether there is time left for it.
func pause(ctx context.Context) bool {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < 2*unreachablePause {
		return false // The last failure names the node, and an expired context would not.
	}
	return clock.Sleep(ctx.Done(), unreachablePause)
}

// firstToAnswer asks all nodes at once for their versions, which brokers and controllers alike answer, and
// returns the index of the first that does.
func firstToAnswer(ctx context.Context, nodes []*kgo.Broker) (int, *kmsg.ApiVersionsResponse, error) {
	type answer struct {
		index  int
		served *kmsg.ApiVersionsResponse
		err    error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer, len(nodes))
	for i, node := range nodes {
		go func() {
			served, err := AskVersions(ctx, node)
			answers <- answer{i, served, err}
		}()
	}
	var a answer
	for range nodes {
		if a = <-answers; a.err == nil {
			break
		}
	}
	return a.index, a.served, a.err
}

// NodeAt makes an address the client's only seed, and returns the node there.
func NodeAt(client *kgo.Client, address string) (*kgo.Broker, error) {
	if err := client.UpdateSeedBrokers(address); err != nil {
		return nil, err
	}
	return client.SeedBrokers()[0], nil
}

// errNotListed is the cause of a java.NodeError for a broker that the cluster does not count as running.
var errNotListed = errors.New("it is not among the cluster's live brokers")

// IsDown reports that a request failed because the cluster does not count its broker as running.
func IsDown(err error) bool {
	node, ok := errors.AsType[*java.NodeError](err)
	return ok && errors.Is(node.Cause, errNotListed)
}

// Broker sends requests to one broker. It waits for a broker that does not answer only while the cluster
// lists it, and then returns a java.NodeError.
type Broker struct {
	Client *kgo.Client
	ID     int32
}

// Request implements kmsg.Requestor.
func (b Broker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	for {
		resp, err := b.Client.Broker(int(b.ID)).Request(ctx, req)
		if err == nil || errors.Is(err, kgo.ErrClientClosed) {
			return resp, err
		}
		if ids, unknown := BrokerIDs(ctx, b.Client); unknown == nil && !slices.Contains(ids, b.ID) {
			return nil, &java.NodeError{Node: b.ID, Cause: errNotListed}
		}
		if !isTransient(err) {
			return nil, err
		}
		if !pause(ctx) {
			return nil, &java.NodeError{Node: b.ID, Cause: err}
		}
	}
}

// UntilReachable repeats a call while it fails to connect to a node. The metadata names a dead broker until
// it is fenced. franz-go does not wait for that if the broker leads a partition, or is the one that it picked
// for looking up a coordinator.
func UntilReachable[T any](ctx context.Context, call func() (T, error)) (T, error) {
	for {
		result, err := call()
		dial, ok := errors.AsType[*net.OpError](err)
		if _, unknownHost := errors.AsType[*net.DNSError](err); !ok || dial.Op != "dial" || unknownHost {
			return result, err
		}
		if !pause(ctx) {
			return result, err
		}
	}
}

// Retrying applies UntilReachable to each request.
type Retrying struct{ Client *kgo.Client }

// Request implements kmsg.Requestor.
func (r Retrying) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return UntilReachable(ctx, func() (kmsg.Response, error) { return r.Client.Request(ctx, req) })
}

// AskLeaders sends a repeatable request to the leaders or coordinators that it concerns. The error of one
// that did not answer is a java.NodeError.
func AskLeaders(ctx context.Context, client *kgo.Client, req kmsg.Request) []kgo.ResponseShard {
	shards, _ := UntilReachable(ctx, func() (shards []kgo.ResponseShard, failures error) {
		shards = client.RequestSharded(ctx, req)
		for _, s := range shards {
			failures = errors.Join(failures, s.Err)
		}
		return shards, failures
	})
	for i := range shards {
		shards[i].Err = ShardError(shards[i])
	}
	return shards
}

// ShardError returns the error of one node's part of a request, and names the node if it did not answer.
func ShardError(s kgo.ResponseShard) error {
	if s.Meta.NodeID >= 0 && isTransient(s.Err) {
		return &java.NodeError{Node: s.Meta.NodeID, Cause: s.Err}
	}
	return s.Err
}

// AwaitBrokers waits until every broker that the cluster lists answers. It precedes a request to all of them,
// which franz-go would keep sending to a dead one. Only a java.NodeError is returned: the request itself will
// report any other failure.
func AwaitBrokers(ctx context.Context, client *kgo.Client) error {
	ids, _ := BrokerIDs(ctx, client)
	for _, id := range ids {
		_, err := AskVersions(ctx, Broker{client, id})
		if isSilence(err) && !IsDown(err) {
			return err
		}
	}
	return nil
}

// The kinds of coordinator, as FindCoordinator numbers them.
const (
	GroupCoordinator       int8 = 0
	TransactionCoordinator int8 = 1
)

// AwaitCoordinators is AwaitBrokers for the coordinators of some groups or transactional ids. franz-go caches
// a coordinator, and would not notice that a dead one has a successor.
func AwaitCoordinators(ctx context.Context, client *kgo.Client, kind int8, keys ...string) error {
	if len(keys) == 0 {
		return nil
	}
	req := &kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKeys: keys}
	for {
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return nil //nolint:nilerr // See AwaitBrokers.
		}
		var silent error
		for _, c := range resp.Coordinators {
			if c.ErrorCode != 0 {
				return nil
			}
			if _, err := AskVersions(ctx, Broker{client, c.NodeID}); isSilence(err) {
				silent = err
				break
			}
		}
		if silent == nil || !pause(ctx) {
			return silent
		}
	}
}

func isSilence(err error) bool {
	_, ok := errors.AsType[*java.NodeError](err)
	return ok
}

// UntilCoordinated sends a request through Retrying, and repeats it while the error code that codeOf finds in
// the response says that a coordinator is changing. R is the type of the request's response.
func UntilCoordinated[R kmsg.Response](
	ctx context.Context, client *kgo.Client, req kmsg.Request, codeOf func(R) int16,
) (R, error) {
	for {
		untyped, err := Retrying{client}.Request(ctx, req)
		resp, _ := untyped.(R)
		if err != nil || !coordinatorIsChanging(codeOf(resp)) || !pause(ctx) {
			return resp, err
		}
	}
}

func coordinatorIsChanging(code int16) bool {
	return code == kerr.CoordinatorNotAvailable.Code || code == kerr.CoordinatorLoadInProgress.Code ||
		code == kerr.NotCoordinator.Code
}

// AskCoordinator is UntilCoordinated for a request that franz-go does not route to the coordinator of its
// group. It also returns that coordinator.
func AskCoordinator[R kmsg.Response](
	ctx context.Context, client *kgo.Client, group string, req kmsg.Request, codeOf func(R) int16,
) (resp R, _ kgo.BrokerMetadata, _ error) {
	find := &kmsg.FindCoordinatorRequest{CoordinatorType: GroupCoordinator, CoordinatorKeys: []string{group}}
	for {
		found, err := UntilCoordinated(ctx, client, find,
			func(r *kmsg.FindCoordinatorResponse) int16 { return firstCoordinator(r).ErrorCode })
		if err != nil {
			return resp, kgo.BrokerMetadata{}, err
		}
		c := firstCoordinator(found)
		if err := java.ErrorFor(c.ErrorCode, c.ErrorMessage); err != nil {
			return resp, kgo.BrokerMetadata{}, err
		}
		untyped, err := Broker{client, c.NodeID}.Request(ctx, req)
		resp, _ = untyped.(R)
		if moved := IsDown(err) || err == nil && coordinatorIsChanging(codeOf(resp)); !moved || !pause(ctx) {
			return resp, kgo.BrokerMetadata{NodeID: c.NodeID, Host: c.Host, Port: c.Port}, err
		}
	}
}

func firstCoordinator(r *kmsg.FindCoordinatorResponse) kmsg.FindCoordinatorResponseCoordinator {
	if len(r.Coordinators) == 0 {
		return kmsg.FindCoordinatorResponseCoordinator{ErrorCode: kerr.CoordinatorNotAvailable.Code}
	}
	return r.Coordinators[0]
}
