package peer

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/transport/memnet"
)

const poolTimeout = 10 * time.Second

var errNoAddress = errors.New("no address")

// registration is what a node knows of a broker.
type registration struct {
	addr   string
	epoch  int64
	fenced bool
}

// poolRig is a Pool whose only broker starts at old:1. The host new serves too.
type poolRig struct {
	*Pool[int32]
	network *memnet.Network

	mu     sync.Mutex
	broker registration
}

func withPool(t *testing.T, test func(*testing.T, *poolRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &poolRig{network: memnet.New(), broker: registration{addr: "old:1"}}
		serveOldRelease(t, r.network.Host("old"))
		serveOldRelease(t, r.network.Host("new"))
		r.Pool = &Pool[int32]{
			Client: Config{Network: r.network.Host("client")}, Timeout: poolTimeout, Addr: r.addr, Epoch: r.epoch,
		}
		defer r.Close()
		test(t, r)
	})
}

func (r *poolRig) addr(int32) (string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.broker.addr == "" {
		return "", errNoAddress
	}
	return r.broker.addr, nil
}

func (r *poolRig) epoch(int32) (int64, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.broker.epoch, !r.broker.fenced
}

func (r *poolRig) register(b registration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.broker = b
}

func (r *poolRig) wantConnections(t *testing.T, toOld, toNew int) {
	t.Helper()
	synctest.Wait()
	gotOld, gotNew := r.network.Connections("client", "old"), r.network.Connections("client", "new")
	if gotOld != toOld || gotNew != toNew {
		t.Errorf("%d and %d connections, want %d and %d", gotOld, gotNew, toOld, toNew)
	}
}

func ping(t *testing.T, broker kmsg.Requestor) error {
	_, err := broker.Request(t.Context(), kmsg.NewPtrBrokerHeartbeatRequest())
	return err
}

// startUnanswered sends a request that gets no answer, and lets it wait for a second.
func startUnanswered(ctx context.Context, broker kmsg.Requestor) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := broker.Request(ctx, &kmsg.FetchRequest{MaxWaitMillis: 1})
		result <- err
	}()
	time.Sleep(time.Second)
	return result
}

func wantEnd(t *testing.T, result <-chan error, want error, within time.Duration) {
	t.Helper()
	began := time.Now()
	if err := <-result; !errors.Is(err, want) || time.Since(began) > within {
		t.Errorf("%v after %v, want %v within %v", err, time.Since(began), want, within)
	}
}

func TestPoolAbandonsCallsToABrokerThatIsGone(t *testing.T) {
	for name, tc := range map[string]struct {
		now         registration
		callsFenced bool
		want        error
	}{
		"fenced":                  {registration{addr: "old:1", fenced: true}, false, ErrFenced},
		"registered anew":         {registration{addr: "old:1", epoch: 1}, false, ErrMoved},
		"moved":                   {registration{addr: "new:1"}, false, ErrMoved},
		"without address":         {registration{}, false, errNoAddress},
		"exempt, moved":           {registration{addr: "new:1"}, true, ErrMoved},
		"exempt, without address": {registration{}, true, errNoAddress},
	} {
		t.Run(name, func(t *testing.T) {
			withPool(t, func(t *testing.T, r *poolRig) {
				if tc.callsFenced {
					r.Epoch = nil
				}
				sent, queued := startUnanswered(t.Context(), r.Broker(1)), startUnanswered(t.Context(), r.Broker(1))
				r.register(tc.now)
				wantEnd(t, sent, tc.want, WatchInterval)
				wantEnd(t, queued, tc.want, WatchInterval)
				r.register(registration{addr: "new:1", epoch: 2})
				if err := ping(t, r.Broker(1)); err != nil {
					t.Errorf("after its return: %v", err)
				}
				r.wantConnections(t, 0, 1)
			})
		})
	}
}

func TestPoolAbandonsADial(t *testing.T) {
	withPool(t, func(t *testing.T, r *poolRig) {
		r.network.Isolate("old")
		result := startUnanswered(t.Context(), r.Broker(1))
		r.register(registration{addr: "old:1", fenced: true})
		wantEnd(t, result, ErrFenced, WatchInterval)
	})
}

func TestPoolCallsAFencedBrokerOnlyWithoutEpoch(t *testing.T) {
	withPool(t, func(t *testing.T, r *poolRig) {
		r.register(registration{addr: "old:1", fenced: true})
		if err := ping(t, r.Broker(1)); !errors.Is(err, ErrFenced) {
			t.Errorf("with Epoch: %v", err)
		}
		r.wantConnections(t, 0, 0)

		r.Epoch = nil
		if err := ping(t, r.Broker(1)); err != nil {
			t.Errorf("without Epoch: %v", err)
		}
		result := startUnanswered(t.Context(), r.Broker(1))
		r.register(registration{addr: "old:1", fenced: true, epoch: 1})
		wantEnd(t, result, context.DeadlineExceeded, poolTimeout)
	})
}

func TestPoolEndsACallAtTheEarlierDeadline(t *testing.T) {
	withPool(t, func(t *testing.T, r *poolRig) {
		began := time.Now()
		err := <-startUnanswered(t.Context(), r.Broker(1))
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != poolTimeout {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		wantEnd(t, startUnanswered(ctx, r.Broker(1)), context.DeadlineExceeded, time.Second)

		ctx, cancel = context.WithCancel(t.Context())
		result := startUnanswered(ctx, r.Broker(1))
		cancel()
		wantEnd(t, result, context.Canceled, 0)
	})
}

func TestPoolKeepsOneConnectionForEachID(t *testing.T) {
	withPool(t, func(t *testing.T, r *poolRig) {
		r.Addr, r.Epoch = nil, nil
		if err := errors.Join(ping(t, r.To(1, "old:1")), ping(t, r.To(2, "old:1"))); err != nil {
			t.Fatal(err)
		}
		result := startUnanswered(t.Context(), r.To(1, "old:1"))
		r.wantConnections(t, 2, 0)
		if err := ping(t, r.To(1, "new:1")); err != nil {
			t.Fatal(err)
		}
		wantEnd(t, result, ErrMoved, 0)
		r.wantConnections(t, 1, 1)
		r.Retain(func(id int32) bool { return id == 1 })
		r.wantConnections(t, 0, 1)
	})
}

func TestAClosedPoolStaysClosed(t *testing.T) {
	withPool(t, func(t *testing.T, r *poolRig) {
		result := startUnanswered(t.Context(), r.Broker(1))
		r.Close()
		wantEnd(t, result, ErrClosed, 0)
		if err := ping(t, r.To(2, "new:1")); !errors.Is(err, ErrClosed) {
			t.Errorf("a later call: %v", err)
		}
		r.wantConnections(t, 0, 0)
	})
}
