package zkbroker

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkview"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/controller"
	"github.com/kalda/kalda/internal/peer"
)

// activeController is the controller that sent the latest UpdateMetadata request.
type activeController struct {
	client *peer.Client
	term   atomic.Pointer[controllerTerm]
}

type controllerTerm struct {
	id  meta.NodeID
	ctx context.Context // ends when another controller takes over
	end context.CancelFunc
}

// set reports whether the controller has changed. Calls do not overlap.
func (a *activeController) set(id meta.NodeID) bool {
	if old := a.term.Load(); old != nil {
		if old.id == id {
			return false
		}
		defer old.end()
	}
	next := &controllerTerm{id: id}
	next.ctx, next.end = context.WithCancel(context.Background())
	a.term.Store(next)
	return true
}

// ControllerID implements broker.ControlPlane.
func (m *Member) ControllerID() meta.NodeID { return m.active.term.Load().id }

// callController makes one attempt to send this broker's request to the active controller. A paused
// controller never answers, so the attempt is canceled when another controller takes over.
func (m *Member) callController(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	term := m.active.term.Load()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(term.ctx, cancel)()
	if term.id != m.id && term.id != meta.NoNode {
		return m.active.client.Call(ctx, req)
	}
	replied := make(chan kmsg.Response, 1)
	req.SetVersion(req.MaxVersion())
	m.parts.Controller.Handle(req, controller.Origin{Internal: true}, func(r kmsg.Response) { replied <- r })
	select {
	case resp := <-replied:
		return resp, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Shutdown asks the controller to move this broker's leaderships away, and waits until it has.
func (m *Member) Shutdown(ctx context.Context) error {
	c := m.cfg.Node
	attempts := min(max(c.Int(setting.ControlledShutdownMaxRetries), 1), 1000)
	backoffMs := min(c.Int64(setting.ControlledShutdownRetryBackoffMs), math.MaxInt32)
	ctx, cancel := context.WithTimeout(ctx,
		time.Duration(attempts)*max(time.Duration(backoffMs)*time.Millisecond, time.Second))
	defer cancel()
	for {
		if !m.Connected() || m.brokerEpoch.Load() == zkview.NoEpoch {
			return errors.New("the broker has no connection to ZooKeeper, or no registration")
		}
		req := &kmsg.ControlledShutdownRequest{BrokerID: int32(m.id), BrokerEpoch: m.brokerEpoch.Load()}
		resp, err := m.callController(ctx, req)
		if r, ok := resp.(*kmsg.ControlledShutdownResponse); ok && r.ErrorCode != 0 {
			err = kerr.Code(r.ErrorCode)
		} else if ok {
			// Wait for the new roles, so that parked requests are redirected to the new leaders instead of being cut
			// off.
			if poll(ctx, time.Second, m.hasHandedOver) {
				return nil
			}
			err = errors.New("the broker still leads partitions that have other in-sync replicas")
		}
		if !clock.Sleep(ctx.Done(), retryPause) {
			return err
		}
	}
}

// hasHandedOver reports whether the broker leads only partitions that no other replica can take over.
func (m *Member) hasHandedOver() bool {
	for p := range m.parts.Broker.Host().Table().Partitions() {
		if r := p.Role(); r.Leading && len(r.ISR) > 1 {
			return false
		}
	}
	return true
}

// poll calls done until it returns true, for at most limit. It is used to wait for the effect of a request
// that the controller is about to send.
func poll(ctx context.Context, limit time.Duration, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for !done() {
		if !clock.Sleep(ctx.Done(), 5*time.Millisecond) {
			return false
		}
	}
	return true
}
