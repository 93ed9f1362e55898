// Package liveness lets a controller notice at once that a broker's process has died.
//
// A Watcher holds one idle connection to every unfenced broker. When a process dies, its kernel closes that
// connection and refuses the next one. Nothing is ever sent, so this costs no CPU and works for Apache's
// brokers too. Standby controllers watch as well, and so know of a broker that died with the active one.
//
// A refusal counts only at an address that accepted a connection earlier in the same broker epoch: what a
// broker advertises need not be reachable from the controllers. Silence is never reported.
//
// A firewall or a proxy can refuse connections too. So the controller also asks Inbound whether the broker's
// own connections have ended. A proxy in front of both sides ends those too, and so a refusal is not reported
// while the controller's own advertised address refuses as well.
//
// A sidecar proxy that carries all connections of one broker cannot be told from that broker's process. Its
// restart fences the broker until the next heartbeat, which loses nothing.
package liveness

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport"
)

// Event is a change of the connection to a broker.
type Event uint8

// The events of a broker that dies, in order.
const (
	Connected Event = iota + 1
	Disconnected
	Refused
)

var dialBackoff = clock.Backoff{First: time.Millisecond, Max: 10 * time.Second}

const (
	// stableAfter is how long a connection must have lasted for its successor to be dialed without a pause.
	stableAfter = 100 * time.Millisecond
	dialTimeout = 5 * time.Second
)

// Config is what a Watcher needs.
type Config struct {
	Self     meta.NodeID     // not watched: it would die with this process
	Listener string          // the broker listener to try first
	Own      []meta.Endpoint // where this controller is advertised
	Network  transport.Network
	// Report is called in order for each broker, and must not block.
	Report func(id meta.NodeID, epoch int64, e Event)
}

// Watcher watches the brokers of the latest image. Its methods must not be called concurrently.
type Watcher struct {
	cfg     Config
	watches map[meta.NodeID]watch
	wg      sync.WaitGroup
	// reachedSelf is set once this controller's advertised address has accepted a connection from here.
	reachedSelf atomic.Bool
}

type watch struct {
	epoch     int64
	endpoints []meta.Endpoint
	stop      context.CancelFunc
}

// New returns a Watcher that watches nobody yet.
func New(cfg Config) *Watcher { return &Watcher{cfg: cfg, watches: map[meta.NodeID]watch{}} }

// Update starts and stops watches to match img. New ones end with ctx.
func (w *Watcher) Update(ctx context.Context, img *meta.Image) {
	for id, old := range w.watches {
		b := img.Broker(id)
		if b == nil || b.Fenced || b.Epoch != old.epoch || !slices.Equal(b.Endpoints, old.endpoints) {
			old.stop()
			delete(w.watches, id)
		}
	}
	for b := range img.Brokers() {
		if _, ok := w.watches[b.ID]; ok || b.Fenced || b.ID == w.cfg.Self || len(b.Endpoints) == 0 {
			continue
		}
		ctx, stop := context.WithCancel(ctx)
		w.watches[b.ID] = watch{b.Epoch, b.Endpoints, stop}
		w.wg.Go(func() { w.watch(ctx, b) })
	}
}

// Wait returns when all watches have ended.
func (w *Watcher) Wait() { w.wg.Wait() }

func (w *Watcher) watch(ctx context.Context, b *meta.Broker) {
	var last Event
	report := func(e Event) {
		if e != last && ctx.Err() == nil {
			last = e
			w.cfg.Report(b.ID, b.Epoch, e)
		}
	}
	i := max(0, slices.IndexFunc(b.Endpoints, func(e meta.Endpoint) bool { return e.Name == w.cfg.Listener }))
	for failures := 0; ctx.Err() == nil; failures++ {
		switch conn, err := w.dial(ctx, b.Endpoints[i]); {
		case err == nil:
			report(Connected)
			if !w.reachedSelf.Load() {
				w.wg.Go(func() { w.ownAddressFails(ctx) })
			}
			if awaitClose(ctx, conn) >= stableAfter {
				failures = 0
			}
			report(Disconnected)
		case last == 0:
			i = (i + 1) % len(b.Endpoints)
		case last != Refused && peer.IsConnRefused(err) && !(w.reachedSelf.Load() && w.ownAddressFails(ctx)):
			report(Refused)
		}
		clock.Sleep(ctx.Done(), dialBackoff.Pause(failures))
	}
}

// ownAddressFails dials this controller as the brokers do.
func (w *Watcher) ownAddressFails(ctx context.Context) bool {
	if len(w.cfg.Own) == 0 {
		return false
	}
	conn, err := w.dial(ctx, w.cfg.Own[0])
	if err == nil {
		w.reachedSelf.Store(true)
		_ = conn.Close()
	}
	return err != nil
}

func (w *Watcher) dial(ctx context.Context, e meta.Endpoint) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return w.cfg.Network.Dial(ctx, net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
}

// awaitClose returns how long the connection lasted. A broker sends nothing unasked, so any read ends it.
func awaitClose(ctx context.Context, conn net.Conn) time.Duration {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	began := time.Now()
	_, _ = conn.Read(make([]byte, 1))
	return time.Since(began)
}
