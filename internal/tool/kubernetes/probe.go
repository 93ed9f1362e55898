package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/netutil"
)

const (
	maxProbeConnections = 64
	maxPauseSeconds     = 86400
)

// probe answers the pod's readiness probe. It repeats the server's answer, except that it withholds the first
// yes while that would make Kubernetes delete another pod too early. Package core/rollout explains why.
//
// The StatefulSet's minReadySeconds cannot provide the pause: before 1.34 Kubernetes ignores it for parallel
// pods, and later it would come between the check and the deletion.
type probe struct {
	set         statefulSet
	id, firstID int32
	pause       time.Duration

	checkServer func(context.Context) error
	findNext    func(context.Context) (id int32, waits bool, err error)
	checkStop   stopCheck

	released atomic.Bool
}

// serveProbe answers at --probe-listener until stop is called. It calls whenReady once the pod is ready.
func (in *invocation) serveProbe(whenReady func(context.Context)) (stop func(), err error) {
	if !in.options.Has("probe-listener") {
		return func() {}, nil
	}
	p, err := in.newProbe()
	if err != nil {
		return nil, err
	}
	address := in.options.ValueOr("probe-listener", "")
	listener, err := new(net.ListenConfig).Listen(context.Background(), "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("--probe-listener: %w", err)
	}
	server := &http.Server{
		Handler: p, ReadTimeout: healthTimeout, WriteTimeout: 2 * healthTimeout, MaxHeaderBytes: maxHealthBytes,
	}
	ctx, cancel := context.WithCancel(context.Background())
	var tasks sync.WaitGroup
	tasks.Go(func() { _ = server.Serve(netutil.LimitListener(listener, maxProbeConnections)) })
	tasks.Go(func() {
		if p.holdRollout(ctx, in.env.Out) == nil {
			whenReady(ctx)
		}
	})
	return func() {
		cancel()
		_ = server.Close()
		tasks.Wait()
	}, nil
}

func (in *invocation) newProbe() (*probe, error) {
	set, setErr := in.statefulSet()
	id, idErr := in.nodeID()
	firstID, firstErr := in.options.Int("first-id", 0)
	seconds, pauseErr := in.options.Int("pause", 0)
	if err := cmp.Or(in.options.Require("domain"), setErr, idErr, firstErr, pauseErr); err != nil {
		return nil, err
	}
	if seconds < 0 || seconds > maxPauseSeconds {
		return nil, fmt.Errorf("--pause must be between 0 and %d", maxPauseSeconds)
	}
	return &probe{
		set: set, id: int32(id), firstID: int32(firstID), pause: time.Duration(seconds) * time.Second,
		checkStop:   in.checkStop,
		checkServer: func(ctx context.Context) error { return in.checkHealth(ctx, "", "ready") },
		findNext: func(ctx context.Context) (int32, bool, error) {
			api, err := connectAPI(in.env.Getenv)
			if err != nil {
				return 0, false, err
			}
			ctx, cancel := context.WithTimeout(ctx, apiTimeout)
			defer cancel()
			return set.next(ctx, api, int32(id))
		},
	}, nil
}

// holdRollout returns once the pod may be ready.
func (p *probe) holdRollout(ctx context.Context, out io.Writer) error {
	if err := await(ctx, io.Discard, p.checkServer); err != nil {
		return err
	}
	readySince := time.Now()
	err := await(ctx, out, func(ctx context.Context) error { return p.checkNext(ctx, time.Since(readySince)) })
	p.released.Store(err == nil)
	return err
}

// checkNext returns why the rollout must not go on yet, or nil.
func (p *probe) checkNext(ctx context.Context, readyFor time.Duration) error {
	if p.id == p.firstID { // It is replaced last.
		return nil
	}
	next, waits, apiErr := p.findNext(ctx)
	if apiErr != nil { // A rollout may be under way.
		next, waits = p.id-1, true
	}
	if !waits {
		return nil
	}
	if readyFor < p.pause {
		return errors.Join(fmt.Errorf("the rollout pauses for %v before %s", p.pause, p.set.pod(next)), apiErr)
	}
	if err := p.checkStop(ctx, p.set, next); err != nil {
		return errors.Join(fmt.Errorf("the rollout cannot replace %s yet: %w", p.set.pod(next), err), apiErr)
	}
	return p.checkServer(ctx) // Otherwise the answer would be old by the time that it takes effect.
}

// ServeHTTP implements http.Handler. It needs no login, so it leaves reasons that name topics to the log.
func (p *probe) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	err := p.checkServer(r.Context())
	if err == nil && p.id != p.firstID && !p.released.Load() {
		err = errors.New("the server is ready, and holds back the rollout: see the pod's log")
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}
