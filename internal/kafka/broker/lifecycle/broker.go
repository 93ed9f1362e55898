// Package lifecycle keeps a node registered with the active controller (KIP-631, KIP-919).
//
// A broker registers once per run and gets a broker epoch. It stays fenced until it has opened its logs, then
// keeps its session with heartbeats, and finally asks the controller to move its leaderships away. A
// controller only registers its endpoints and features.
package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/apachescript"
	"github.com/kalda/kalda/internal/format/kerr"
)

// State is a broker's state, numbered as in Apache's BrokerState metric.
type State int32

// These are the states, in the order in which a broker passes through them.
const (
	Starting                  State = 1
	Recovery                  State = 2
	Running                   State = 3
	PendingControlledShutdown State = 6
	ShuttingDown              State = 7
)

func (s State) String() string {
	return [...]string{
		Starting: "STARTING", Recovery: "RECOVERY", Running: "RUNNING",
		PendingControlledShutdown: "PENDING_CONTROLLED_SHUTDOWN", ShuttingDown: "SHUTTING_DOWN",
	}[s]
}

const (
	retryBackoff    = 100 * time.Millisecond
	maxRetryBackoff = time.Second
	// transitionInterval is the pause between heartbeats while the broker waits to be unfenced or to stop.
	transitionInterval = 20 * time.Millisecond
	// minCommitWait is the least time that the controller gets to commit a registration or a shutdown, however
	// short the session is. It is half of the default session.
	minCommitWait = 4500 * time.Millisecond
)

var errStalled = errors.New("the metadata waits for a disk that is stalled or full")

// Caller sends a request to the active controller, retrying until ctx ends.
type Caller func(ctx context.Context, req kmsg.Request) (kmsg.Response, error)

// Replicas reports the state of the broker's storage and metadata, which the controller must know.
type Replicas interface {
	Image() *meta.Image // Image returns the newest image that the broker has applied.
	PreviousEpoch() int64
	OnlineDirs() []meta.UUID
	OfflineDirs() []meta.UUID
	CordonedDirs() []meta.UUID
}

// BrokerConfig holds the settings of a Broker, and its links to the rest of the node.
type BrokerConfig struct {
	Identity
	ClusterID string
	Rack      string
	Call      Caller
	Replicas  Replicas
	// Stalled returns for how long this node has been unable to write and apply metadata.
	Stalled func() time.Duration
	// IsCurrentSince reports whether the broker has applied all metadata that was committed at the given time.
	IsCurrentSince func(context.Context, time.Time) bool
	// CallBroker sends one request to another broker.
	CallBroker func(ctx context.Context, id meta.NodeID, req kmsg.Request) (kmsg.Response, error)
	// Suspend closes the broker's listeners and their connections, and Resume opens them again.
	Suspend func()
	Resume  func() error
	// Linger returns how long a stopping broker stays unfenced after it has asked to give up its leaderships.
	Linger func() time.Duration
	Log    *slog.Logger

	HeartbeatInterval   time.Duration // broker.heartbeat.interval.ms
	SessionTimeout      time.Duration // broker.session.timeout.ms
	RegistrationTimeout time.Duration // initial.broker.registration.timeout.ms
}

// Broker is a broker's side of its session. Run drives it; the other methods are safe from any goroutine.
type Broker struct {
	cfg BrokerConfig

	epoch        atomic.Int64
	state        atomic.Int32
	wantUnfence  atomic.Bool
	wantShutdown atomic.Bool
	lastContact  atomic.Pointer[time.Time] // The time of the latest accepted heartbeat.

	wake     chan struct{}
	unfenced chan struct{}
	done     chan struct{}

	endpoints atomic.Pointer[[]meta.Endpoint]

	// Only Run uses the remaining fields.
	registeredEndpoints []meta.Endpoint
	lastWarning         string
	lingered            bool
	suspended           bool
	stalledAt           time.Time // When the metadata was last seen stalled.
	probes              int
	probedAt            time.Time
}

// NewBroker returns an unregistered Broker.
func NewBroker(cfg BrokerConfig) *Broker {
	b := &Broker{
		cfg: cfg, wake: make(chan struct{}, 1), unfenced: make(chan struct{}), done: make(chan struct{}),
	}
	b.epoch.Store(-1)
	b.endpoints.Store(&cfg.Endpoints)
	b.state.Store(int32(Starting))
	b.lastContact.Store(new(time.Now()))
	return b
}

// Epoch returns this run's broker epoch, or -1 before the registration.
func (b *Broker) Epoch() int64 { return b.epoch.Load() }

// State returns the current state.
func (b *Broker) State() State { return State(b.state.Load()) }

// SinceContact returns the time since the controller last accepted a heartbeat.
func (b *Broker) SinceContact() time.Duration { return time.Since(*b.lastContact.Load()) }

// HeartbeatNow cuts the pause before the next heartbeat short.
func (b *Broker) HeartbeatNow() {
	clock.Wake(b.wake)
}

// SetEndpoints changes what the broker advertises. Run then amends the registration, which keeps its epoch.
func (b *Broker) SetEndpoints(endpoints []meta.Endpoint) {
	if !slices.Equal(*b.endpoints.Swap(&endpoints), endpoints) {
		b.HeartbeatNow()
	}
}

// Unfence declares that the broker is ready to lead. The channel is closed when the controller has unfenced
// it.
func (b *Broker) Unfence() <-chan struct{} {
	b.wantUnfence.Store(true)
	b.HeartbeatNow()
	return b.unfenced
}

// Shutdown asks the controller to move the broker's leaderships away and waits until it has. It gives up when
// ctx ends or no controller has answered within commitWait, as when the last nodes of a cluster stop.
func (b *Broker) Shutdown(ctx context.Context) error {
	b.wantShutdown.Store(true)
	b.HeartbeatNow()
	maxSilence := b.commitWait()
	for wait := maxSilence; wait > 0; wait = maxSilence - b.SinceContact() {
		select {
		case <-b.done:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(wait):
		}
	}
	return fmt.Errorf("no controller answered for %v", maxSilence)
}

// Run registers the broker and sends heartbeats until ctx ends or a controlled shutdown is complete. After an
// error the node must stop.
func (b *Broker) Run(ctx context.Context) error {
	defer close(b.done)
	if err := b.register(ctx); err != nil {
		return err
	}
	for pause := b.cfg.HeartbeatInterval; b.State() != ShuttingDown; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-b.wake:
		case <-time.After(pause):
		}
		b.amendRegistration(ctx)
		resp, err := b.heartbeat(ctx)
		switch {
		case err == nil:
			b.lastWarning = ""
			b.lastContact.Store(new(time.Now()))
			if err := b.resume(); err != nil {
				return err
			}
			pause = b.onHeartbeat(resp)
			b.linger(ctx)
		case errors.Is(err, kerr.StaleBrokerEpoch) && b.wantShutdown.Load():
			b.transition(ShuttingDown) // It was unregistered, so it leads nothing.
		case ctx.Err() == nil:
			b.warnOnce("heartbeat failed; retrying", err)
			pause = min(retryBackoff, b.cfg.HeartbeatInterval)
			if errors.Is(err, errStalled) {
				b.suspendIfFenced(ctx)
			}
		}
	}
	return nil
}

// linger delays the heartbeat on which the controller would fence a stopping broker. It does so only once.
func (b *Broker) linger(ctx context.Context) {
	if b.State() != PendingControlledShutdown || b.lingered {
		return
	}
	b.lingered = true
	clock.Sleep(ctx.Done(), min(b.cfg.Linger(), b.cfg.SessionTimeout/4))
}

func (b *Broker) heartbeat(ctx context.Context) (*kmsg.BrokerHeartbeatResponse, error) {
	if b.isDiskStalled(ctx) {
		// The broker would never learn of partitions that it is told to lead. Let its session expire.
		b.stalledAt = time.Now()
		return nil, errStalled
	}
	if b.suspended && !b.cfg.IsCurrentSince(ctx, b.stalledAt) {
		// A disk with only a little free space stalls again before the backlog is applied. The broker would then
		// serve with leaderships, credentials and ACLs that are no longer valid.
		return nil, errors.New("this broker has not caught up with the metadata since its disk stalled")
	}
	if b.wantShutdown.Load() {
		b.transition(PendingControlledShutdown)
	}
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch = int32(b.cfg.NodeID), b.Epoch()
	req.CurrentMetadataOffset = b.cfg.Replicas.Image().Offset
	req.WantFence, req.WantShutdown = b.State() == Starting, b.State() == PendingControlledShutdown
	if b.State() != Starting { // Until then the broker may be busy opening its logs.
		req.OfflineLogDirs = wireIDs(b.cfg.Replicas.OfflineDirs())
		// A registration without directories counts as having all of them online, so only fencing keeps leaderships
		// away from a broker that has lost every directory.
		req.WantFence = len(req.OfflineLogDirs) > 0 && len(b.cfg.Replicas.OnlineDirs()) == 0
		req.CordonedLogDirs = wireIDs(b.cfg.Replicas.CordonedDirs())
	}
	resp, err := b.call(ctx, req)
	if err != nil {
		return nil, err
	}
	r := resp.(*kmsg.BrokerHeartbeatResponse)
	return r, kerr.FromWire(r.ErrorCode)
}

func (b *Broker) commitWait() time.Duration { return max(b.cfg.SessionTimeout/2, minCommitWait) }

// call sends a request to the controller, and gives up well before the session would expire (KAFKA-14392).
func (b *Broker) call(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	timeout := b.cfg.SessionTimeout / 2
	if b.Epoch() < 0 { // There is no session yet, and each attempt to register waits for a commit of its own.
		timeout = b.commitWait()
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return b.cfg.Call(ctx, req)
}

// onHeartbeat advances the state and returns the pause before the next heartbeat.
func (b *Broker) onHeartbeat(r *kmsg.BrokerHeartbeatResponse) time.Duration {
	switch state := b.State(); {
	case state == Running, state == Starting && !b.wantUnfence.Load():
		return b.cfg.HeartbeatInterval
	case state == Starting && r.IsCaughtUp:
		b.transition(Recovery)
		return 0
	case state == Recovery && !r.IsFenced:
		b.transition(Running)
		close(b.unfenced)
		return b.cfg.HeartbeatInterval
	case state == PendingControlledShutdown && r.ShouldShutdown:
		b.transition(ShuttingDown)
	}
	return transitionInterval
}

// transition sets the state. It logs the change in Apache's words, because Testcontainers waits for them.
func (b *Broker) transition(to State) {
	if from := State(b.state.Swap(int32(to))); from != to {
		b.cfg.Log.Info(apachescript.BrokerTransition.With(b.cfg.NodeID, from, to))
	}
}

// warnOnce logs a failure unless it repeats the previous one.
func (b *Broker) warnOnce(message string, err error) {
	if err.Error() != b.lastWarning {
		b.lastWarning = err.Error()
		b.cfg.Log.Warn(message, "error", err)
	}
}

// wireIDs converts directory ids for a request. It never returns nil, which would mean "not reported".
func wireIDs(ids []meta.UUID) [][16]byte {
	out := make([][16]byte, len(ids))
	for i, id := range ids {
		out[i] = id
	}
	return out
}
