package groups

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type failingBroker struct {
	err   error
	calls int
}

func (b *failingBroker) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	b.calls++
	return nil, b.err
}

func TestOnlyAnUnreachableBrokerIsNotAskedAgain(t *testing.T) {
	brokers := []*failingBroker{{err: os.ErrDeadlineExceeded}, {err: errors.New("the broker is too old")}}
	route := withoutRetries(func(id int32) kmsg.Requestor { return brokers[id] })
	for id, want := range []int{1, 3} {
		for range 3 {
			if _, err := route(int32(id)).Request(t.Context(), nil); !errors.Is(err, brokers[id].err) {
				t.Errorf("Request() = %v; want %v", err, brokers[id].err)
			}
		}
		if brokers[id].calls != want {
			t.Errorf("broker %d got %d requests; want %d", id, brokers[id].calls, want)
		}
	}
}
