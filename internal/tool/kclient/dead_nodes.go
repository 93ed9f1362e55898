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

// The functions in this file keep a tool from waiting for a dead node that the tool does not need. If the
// tool does need that node, the error names the node.

// retryDelay is the wait before retrying a request that could not reach its node.
const retryDelay = 250 * time.Millisecond

// probeTimeout limits a consumer's wait for a request that a healthy broker answers at once.
const probeTimeout = 3 * time.Second

// sleepBeforeRetry waits for retryDelay. It returns false if ctx has ended or leaves no time for another
// attempt.
func sleepBeforeRetry(ctx context.Context) bool {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < 2*retryDelay {
		// Give up early: the last attempt's error names the node, and a context's error would not.
		return false
	}
	return clock.Sleep(ctx.Done(), retryDelay)
}

// firstToAnswer sends ApiVersions, which both brokers and controllers support, to all nodes in parallel. It
// returns the index and the response of the first node that answers.
func firstToAnswer(ctx context.Context, nodes []*kgo.Broker) (int, *kmsg.ApiVersionsResponse, error) {
	type answer struct {
		index    int
		versions *kmsg.ApiVersionsResponse
		err      error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer, len(nodes))
	for i, node := range nodes {
		go func() {
			versions, err := RequestAPIVersions(ctx, node)
			answers <- answer{i, versions, err}
		}()
	}
	var a answer
	for range nodes {
		a = <-answers
		if a.err == nil {
			break
		}
	}
	return a.index, a.versions, a.err
}

// UseOnlySeed makes an address the client's only seed, and returns the node there.
func UseOnlySeed(client *kgo.Client, address string) (*kgo.Broker, error) {
	if err := client.UpdateSeedBrokers(address); err != nil {
		return nil, err
	}
	return client.SeedBrokers()[0], nil
}

// errBrokerNotLive is the Cause of a java.NodeError for a broker that is missing from the cluster's metadata.
var errBrokerNotLive = errors.New("it is not among the cluster's live brokers")

// IsBrokerDown reports whether a request failed because its broker is missing from the cluster's metadata.
func IsBrokerDown(err error) bool {
	node, ok := errors.AsType[*java.NodeError](err)
	return ok && errors.Is(node.Cause, errBrokerNotLive)
}

// Broker sends requests to one broker. If the broker does not answer, it retries for as long as the cluster's
// metadata lists the broker and the context allows, and then returns a java.NodeError.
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
		if ids, metadataErr := BrokerIDs(ctx, b.Client); metadataErr == nil && !slices.Contains(ids, b.ID) {
			return nil, &java.NodeError{Node: b.ID, Cause: errBrokerNotLive}
		}
		if !isTransient(err) {
			return nil, err
		}
		if !sleepBeforeRetry(ctx) {
			return nil, &java.NodeError{Node: b.ID, Cause: err}
		}
		noteRetry(b.Client, req, err)
	}
}

// RetryUntilReachable repeats call while call fails to connect to a node. A dead broker stays in the metadata
// until it is fenced. Until then, franz-go returns the dial error for a request that it routes to that
// broker: one for a partition that the broker leads, or a FindCoordinator request. A host name that does not
// resolve is not retried.
func RetryUntilReachable[T any](ctx context.Context, call func() (T, error)) (T, error) {
	for {
		result, err := call()
		dial, ok := errors.AsType[*net.OpError](err)
		if _, unknownHost := errors.AsType[*net.DNSError](err); !ok || dial.Op != "dial" || unknownHost {
			return result, err
		}
		if !sleepBeforeRetry(ctx) {
			return result, err
		}
	}
}

// RetryingClient sends each request through RetryUntilReachable.
type RetryingClient struct{ Client *kgo.Client }

// Request implements kmsg.Requestor.
func (r RetryingClient) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return RetryUntilReachable(ctx, func() (kmsg.Response, error) { return r.Client.Request(ctx, req) })
}

// SendToLeadersOrCoordinators sends an idempotent request to the partition leaders or coordinators that it
// concerns, and returns a kgo.ResponseShard for each node. If a node does not answer, the Err of its
// ResponseShard is a java.NodeError.
func SendToLeadersOrCoordinators(
	ctx context.Context, client *kgo.Client, req kmsg.Request,
) []kgo.ResponseShard {
	shards, _ := RetryUntilReachable(ctx, func() (shards []kgo.ResponseShard, failures error) {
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

// ShardError returns the error of the part of a request that franz-go sent to one node. If that node did not
// answer, the error is a java.NodeError, which names the node.
func ShardError(s kgo.ResponseShard) error {
	if s.Meta.NodeID >= 0 && isTransient(s.Err) {
		return &java.NodeError{Node: s.Meta.NodeID, Cause: s.Err}
	}
	return s.Err
}

// AwaitBrokers waits until every broker in the cluster's metadata answers or is removed from the metadata.
// Call it before a request that goes to all brokers, because franz-go would keep sending that request to a
// dead broker. AwaitBrokers returns only a java.NodeError, and ignores any other failure, which the caller's
// own request will report.
func AwaitBrokers(ctx context.Context, client *kgo.Client) error {
	ids, _ := BrokerIDs(ctx, client)
	for _, id := range ids {
		_, err := RequestAPIVersions(ctx, Broker{client, id})
		if isNodeError(err) && !IsBrokerDown(err) {
			return err
		}
	}
	return nil
}

// The coordinator types of FindCoordinator.
const (
	GroupCoordinator       int8 = 0
	TransactionCoordinator int8 = 1
)

// coordinatorCreationTime is how long to ask again for a coordinator. A new Apache cluster creates the
// coordinators' topic when it is first asked, and has no coordinator until then.
const coordinatorCreationTime = 4 * time.Second

// AwaitCoordinators waits until the coordinators of the given groups or transactional ids answer. Call it
// before a request to those coordinators, because franz-go caches a coordinator, and would not notice that a
// dead coordinator has been replaced. Like AwaitBrokers, it returns no error other than a java.NodeError.
func AwaitCoordinators(ctx context.Context, client *kgo.Client, kind int8, keys ...string) error {
	if len(keys) == 0 {
		return nil
	}
	req := &kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKeys: keys}
	isUnavailable := func(c kmsg.FindCoordinatorResponseCoordinator) bool {
		return coordinatorIsChanging(c.ErrorCode)
	}
	start := time.Now()
	for {
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return nil //nolint:nilerr // The caller's own request will report this failure.
		}
		unavailable := slices.IndexFunc(resp.Coordinators, isUnavailable)
		if unavailable >= 0 && time.Since(start) < coordinatorCreationTime {
			if !sleepBeforeRetry(ctx) {
				return nil
			}
			noteRetry(client, req, kerr.ErrorForCode(resp.Coordinators[unavailable].ErrorCode))
			continue
		}
		var nodeErr error
		for _, c := range resp.Coordinators {
			if c.ErrorCode != 0 {
				return nil
			}
			if _, err := RequestAPIVersions(ctx, Broker{client, c.NodeID}); isNodeError(err) {
				nodeErr = err
				break
			}
		}
		if nodeErr == nil || !sleepBeforeRetry(ctx) {
			return nodeErr
		}
		noteRetry(client, req, nodeErr)
	}
}

func isNodeError(err error) bool {
	_, ok := errors.AsType[*java.NodeError](err)
	return ok
}

// RetryWhileCoordinatorChanges sends req through a RetryingClient, and repeats it while the response says
// that the coordinator is unavailable, is loading or has moved. codeOf extracts the error code from a
// response, whose type is R.
func RetryWhileCoordinatorChanges[R kmsg.Response](
	ctx context.Context, client *kgo.Client, req kmsg.Request, codeOf func(R) int16,
) (R, error) {
	for {
		untyped, err := RetryingClient{client}.Request(ctx, req)
		resp, _ := untyped.(R)
		if err != nil || !coordinatorIsChanging(codeOf(resp)) || !sleepBeforeRetry(ctx) {
			return resp, err
		}
		noteRetry(client, req, kerr.ErrorForCode(codeOf(resp)))
	}
}

func coordinatorIsChanging(code int16) bool {
	return code == kerr.CoordinatorNotAvailable.Code || code == kerr.CoordinatorLoadInProgress.Code ||
		code == kerr.NotCoordinator.Code
}

// SendToCoordinator is like RetryWhileCoordinatorChanges, for a request that franz-go does not route to the
// group's coordinator. It looks up the coordinator itself, and also returns that broker.
func SendToCoordinator[R kmsg.Response](
	ctx context.Context, client *kgo.Client, group string, req kmsg.Request, codeOf func(R) int16,
) (resp R, _ kgo.BrokerMetadata, _ error) {
	find := &kmsg.FindCoordinatorRequest{CoordinatorType: GroupCoordinator, CoordinatorKeys: []string{group}}
	for {
		found, err := RetryWhileCoordinatorChanges(ctx, client, find,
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
		if moved := IsBrokerDown(err) || err == nil && coordinatorIsChanging(codeOf(resp)); !moved ||
			!sleepBeforeRetry(ctx) {
			return resp, kgo.BrokerMetadata{NodeID: c.NodeID, Host: c.Host, Port: c.Port}, err
		}
		if err == nil {
			err = kerr.ErrorForCode(codeOf(resp))
		}
		noteRetry(client, req, err)
	}
}

func firstCoordinator(r *kmsg.FindCoordinatorResponse) kmsg.FindCoordinatorResponseCoordinator {
	if len(r.Coordinators) == 0 {
		return kmsg.FindCoordinatorResponseCoordinator{ErrorCode: kerr.CoordinatorNotAvailable.Code}
	}
	return r.Coordinators[0]
}
