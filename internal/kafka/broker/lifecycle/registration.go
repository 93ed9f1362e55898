package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
)

// Identity is what brokers and controllers alike register.
type Identity struct {
	NodeID      meta.NodeID
	Incarnation meta.UUID // It is random for each run of the process.
	Endpoints   []meta.Endpoint
}

func (b *Broker) register(ctx context.Context) error {
	deadline, deferred := time.Now().Add(b.cfg.RegistrationTimeout), false
	backoff := clock.Backoff{First: retryBackoff, Max: maxRetryBackoff}
	for failures := 1; ; failures++ {
		err := b.registerOnce(ctx)
		if err == nil {
			return nil
		}
		if errors.Is(err, kerr.DuplicateBrokerRegistration) {
			err = fmt.Errorf("another broker with node.id=%d has a live session: %w", b.cfg.NodeID, err)
		}
		switch {
		case errors.Is(err, kerr.BrokerNotAvailable): // This lasts at most one session.
			if !deferred {
				b.cfg.Log.Info("the controller defers this broker's registration until the other in-sync replicas of its partitions have started, or their sessions have expired")
			}
			deferred, failures, deadline = true, 1, time.Now().Add(b.cfg.RegistrationTimeout)
		case time.Now().After(deadline):
			return fmt.Errorf("not registered within initial.broker.registration.timeout.ms: %w", err)
		default:
			b.warnOnce("registration failed; retrying", err)
		}
		if !clock.Sleep(ctx.Done(), backoff.Pause(failures)) {
			return ctx.Err()
		}
	}
}

func (b *Broker) registerOnce(ctx context.Context) error {
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.BrokerID, req.ClusterID, req.IncarnationID = int32(b.cfg.NodeID), b.cfg.ClusterID, b.cfg.Incarnation
	req.PreviousBrokerEpoch, req.LogDirs = b.cfg.Replicas.PreviousEpoch(), wireIDs(b.cfg.Replicas.OnlineDirs())
	req.Rack = nullable.NullIfEmpty(b.cfg.Rack)
	endpoints := *b.endpoints.Load()
	for _, e := range endpoints {
		req.Listeners = append(req.Listeners, kmsg.BrokerRegistrationRequestListener{
			Name: e.Name, Host: e.Host, Port: e.Port, SecurityProtocol: e.Protocol,
		})
	}
	for name, r := range meta.SupportedFeatures() {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{
			Name: name, MinSupportedVersion: r.Min, MaxSupportedVersion: r.Max,
		})
	}
	req.Features = append(req.Features,
		kmsg.BrokerRegistrationRequestFeature{Name: meta.FeatureCatchUp, MaxSupportedVersion: 1})
	resp, err := b.call(ctx, req)
	if err != nil {
		return err
	}
	r := resp.(*kmsg.BrokerRegistrationResponse)
	if r.ErrorCode == 0 {
		b.epoch.Store(r.BrokerEpoch)
		b.registeredEndpoints = endpoints
		b.cfg.Log.Info("registered with the controller", "brokerEpoch", r.BrokerEpoch)
	}
	return kerr.FromWire(r.ErrorCode)
}

// amendRegistration repeats the registration, which keeps its epoch, when the endpoints have changed or
// metadata.version has been raised to one that records log directories (KIP-858).
func (b *Broker) amendRegistration(ctx context.Context) {
	img := b.cfg.Replicas.Image()
	own := img.Broker(b.cfg.NodeID)
	if own == nil || own.Epoch != b.Epoch() {
		return
	}
	if slices.Equal(b.registeredEndpoints, *b.endpoints.Load()) &&
		(!img.RecordsDirectories() || len(own.LogDirs) > 0) {
		return
	}
	if err := b.registerOnce(ctx); err != nil {
		b.warnOnce("updating the endpoints or log directories in this broker's registration failed; retrying", err)
	}
}

// controllerCheckInterval is how often a registered controller checks that it still is.
const controllerCheckInterval = 10 * time.Second

// ControllerMetadata gives access to the metadata on which a controller's registration depends.
type ControllerMetadata struct {
	Image     func() *meta.Image
	Supported <-chan struct{} // It is closed once metadata.version lets controllers register (3.7-IV0).
}

// RunController keeps a controller registered until ctx ends. Admin clients find controllers by their
// registrations, and a feature can be raised only to a level that all of them support.
func RunController(ctx context.Context, id Identity, call Caller, m ControllerMetadata, log *slog.Logger) {
	for {
		pause := controllerCheckInterval
		var upgraded <-chan struct{}
		if own := m.Image().Controller(id.NodeID); own == nil || own.Incarnation != id.Incarnation {
			if err := registerController(ctx, id, call); errors.Is(err, kerr.UnsupportedVersion) {
				upgraded = m.Supported
			} else if err != nil {
				log.Debug("controller registration failed; retrying", "error", err)
				pause = maxRetryBackoff
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-upgraded: // Further feature updates are refused until every voter has registered.
			m.Supported = nil
		case <-time.After(pause):
		}
	}
}

func registerController(ctx context.Context, id Identity, call Caller) error {
	req := kmsg.NewPtrControllerRegistrationRequest()
	req.ControllerID, req.IncarnationID = int32(id.NodeID), id.Incarnation
	for _, e := range id.Endpoints {
		req.Listeners = append(req.Listeners, kmsg.ControllerRegistrationRequestListener{
			Name: e.Name, Host: e.Host, Port: e.Port, SecurityProtocol: e.Protocol,
		})
	}
	for name, r := range meta.SupportedFeatures() {
		req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{
			Name: name, MinSupportedVersion: r.Min, MaxSupportedVersion: r.Max,
		})
	}
	ctx, cancel := context.WithTimeout(ctx, controllerCheckInterval/2)
	defer cancel()
	resp, err := call(ctx, req)
	if err != nil {
		return err
	}
	return kerr.FromWire(resp.(*kmsg.ControllerRegistrationResponse).ErrorCode)
}
