package groups

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// withoutRetries wraps the way to each broker. Once a broker has been unreachable, its later requests fail at
// once, so that each piece of a long query does not wait for the same timeout.
func withoutRetries(broker func(id int32) kmsg.Requestor) func(id int32) kmsg.Requestor {
	failures := new(sync.Map)
	return func(id int32) kmsg.Requestor { return rememberingBroker{broker(id), id, failures} }
}

type rememberingBroker struct {
	broker   kmsg.Requestor
	id       int32
	failures *sync.Map // the errors of all brokers, by id
}

// Request implements kmsg.Requestor.
func (b rememberingBroker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	stored, _ := b.failures.Load(b.id)
	if err, hasFailed := stored.(error); hasFailed {
		return nil, err
	}
	resp, err := b.broker.Request(ctx, req)
	if errors.As(err, new(net.Error)) {
		b.failures.Store(b.id, err)
	}
	return resp, err
}
