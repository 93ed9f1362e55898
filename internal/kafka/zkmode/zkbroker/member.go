package zkbroker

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
	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkmeta"
	"github.com/kalda/kalda/internal/core/zkview"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/kafka/broker"
	"github.com/kalda/kalda/internal/kafka/controller"
	"github.com/kalda/kalda/internal/kafka/coordinator/interbroker"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/internal/zkclient"
)

// retryPause separates two attempts at ZooKeeper or at the controller.
const retryPause = 200 * time.Millisecond

// Controller is the controller of this process, which may or may not be the active one.
type Controller interface {
	// Run stands for election until ctx or the session ends.
	Run(ctx context.Context, session *zkclient.Session)
	OnEvent(zkclient.Event)
	Active() bool
	Handle(req kmsg.Request, from controller.Origin, reply func(kmsg.Response))
}

// Config is what a Member needs to reach ZooKeeper.
type Config struct {
	Node        *config.Server
	Session     zkclient.Config
	Incarnation meta.UUID
	FS          vfs.FS
	Log         *slog.Logger
}

// Parts are the parts of the node that are built once its identity is known.
type Parts struct {
	Broker     *broker.Broker
	Controller Controller
	Planning   controller.Config // for the requests that any broker carries out itself
	Endpoints  []meta.Endpoint
	Network    transport.Network // to the active controller
	// OnImage sees each image before the broker does.
	OnImage func(*meta.Image, *meta.Delta)
	// Suspend closes the broker's listeners and their connections, and Resume opens them again.
	Suspend func()
	Resume  func() error
}

// Metrics counts the events of ZooKeeper sessions.
type Metrics struct{ Connects, Disconnects, Expirations, AuthFailures, MalformedZnodes obs.Counter }

// Member is a broker's membership. Call Identify, Attach and Run in that order, and Close at any point.
type Member struct {
	Metrics Metrics

	cfg       Config
	parts     Parts
	attached  atomic.Bool
	log       *slog.Logger
	id        meta.NodeID
	clusterID string

	registration        atomic.Pointer[znode.Broker] // what the broker wants to advertise
	stored              *znode.Broker                // what it last wrote; used only by Run
	registrationChanged chan struct{}                // registration or its znode may have changed

	session         atomic.Pointer[zkclient.Session]
	lostAt          atomic.Pointer[time.Time] // when the connection was lost; nil while connected
	brokerEpoch     atomic.Int64
	controllerEpoch atomic.Int32 // of the latest control request
	// recognized is the latest broker epoch in which a controller has listed this broker as live.
	recognized         atomic.Int64
	sawDegradedDisk    atomic.Bool // since reportDirHealth last ran
	hostsAll           atomic.Bool
	registered, joined chan struct{}

	// The locks in the order in which they are taken. Only the first two are held across calls to ZooKeeper.
	controlLock  lock // applies control requests in their order
	settingsLock lock // applies reads of settings in their order
	viewLock     lock
	view         *zkview.View

	history    *storage.History
	progressed chan struct{} // the view or the connection has changed since checkProgress

	// settingsLoaded says that the latest read of notifications succeeded, and followed the last change of the
	// connection.
	settingsLoaded atomic.Bool

	notified    chan struct{}
	seen        map[string]time.Time // notifications and when they were handled; under settingsLock
	seenParents map[string]jute.Stat // their parents as of then; under settingsLock

	active   activeController
	requests requestPool

	// acceptedRollback is set when Run fails because of a harmless rollback, after which the next start
	// continues.
	acceptedRollback atomic.Bool
	suspended        bool // by leaveIfStalled; used only by Run
}

// lock is a mutex whose waiters are served in order and can give up.
type lock chan struct{}

func (l lock) with(ctx context.Context, fn func() error) error {
	select {
	case l <- struct{}{}:
		defer func() { <-l }()
		return fn()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// New returns a Member that has not connected yet.
func New(cfg Config) *Member {
	m := &Member{
		cfg: cfg, log: cfg.Log, registered: make(chan struct{}), joined: make(chan struct{}),
		controlLock: make(lock, 1), settingsLock: make(lock, 1), viewLock: make(lock, 1),
		notified: make(chan struct{}, 1), progressed: make(chan struct{}, 1),
		registrationChanged: make(chan struct{}, 1),
	}
	m.cfg.Session.OnEvent, m.cfg.Session.Log = m.onEvent, obs.RateLimited(cfg.Log)
	m.brokerEpoch.Store(zkview.NoEpoch)
	m.active.set(meta.NoNode)
	m.requests.ctx, m.requests.cancel = context.WithCancel(context.Background())
	return m
}

// Attach connects the Member to the rest of the node.
func (m *Member) Attach(p Parts) {
	m.parts = p
	rack := m.cfg.Node.String(setting.BrokerRack)
	m.registration.Store(&znode.Broker{Rack: rack, Timestamp: time.Now().UnixMilli()})
	m.SetEndpoints(p.Endpoints)
	m.active.client = peer.New(peer.Config{
		Network: p.Network, ClientID: fmt.Sprint("kalda-", m.id), Idempotent: true,
		Identity: func() peer.Identity {
			return peer.Identity{ClusterID: m.clusterID, NodeID: int32(m.ControllerID())}
		},
		Addr: func() (string, error) {
			return interbroker.Address(p.Broker.Image(), m.ControllerID(), m.cfg.Node.ZooKeeper.ControlListener)
		},
	})
	m.attached.Store(true)
}

// Registered is closed after the first registration. The controller's requests must be served from then on.
func (m *Member) Registered() <-chan struct{} { return m.registered }

// Joined is closed once a controller has listed this broker as live.
func (m *Member) Joined() <-chan struct{} { return m.joined }

// ControllerEpoch returns the highest epoch of a controller that this broker has obeyed, or 0.
func (m *Member) ControllerEpoch() int32 { return m.controllerEpoch.Load() }

// Connected reports whether the session has a connection.
func (m *Member) Connected() bool { return m.store().State() == zkclient.SyncConnected }

// CheckSettings returns the reason, if any, why the broker may have missed a change of settings or ACLs.
func (m *Member) CheckSettings() error {
	switch {
	case !m.Connected():
		return errors.New("it is not connected to ZooKeeper")
	case !m.settingsLoaded.Load():
		return errors.New("it has not read the latest changes from ZooKeeper")
	}
	return nil
}

// Ready returns the reason, if any, why the broker is not a full member of the cluster.
func (m *Member) Ready() error {
	switch lost := m.lostAt.Load(); {
	case lost != nil && time.Since(*lost) > m.cfg.Session.SessionTimeout:
		return errors.New("ZooKeeper has been unreachable for longer than zookeeper.session.timeout.ms")
	case m.brokerEpoch.Load() == zkview.NoEpoch:
		return errors.New("the broker is not registered in ZooKeeper")
	case m.recognized.Load() != m.brokerEpoch.Load():
		return errors.New("no controller has acknowledged the broker's registration")
	case m.hostsAll.Load():
		return nil
	}
	for t := range m.parts.Broker.Image().Topics() {
		for n, p := range t.Partitions {
			if zkmeta.HasState(p) && slices.Contains(p.Replicas, m.id) &&
				m.parts.Broker.Partition(t.Name, int32(n)) == nil {
				return fmt.Errorf("the replica of %s-%d has not been started", t.Name, n)
			}
		}
	}
	m.hostsAll.Store(true)
	return nil
}

// Close ends the requests in progress and the session, which removes the registration. Run must have
// returned.
func (m *Member) Close() {
	m.requests.close()
	if m.active.client != nil {
		m.active.client.Close()
	}
	if s := m.session.Load(); s != nil {
		s.Close()
	}
}

func (m *Member) store() Store { return Store{m.session.Load()} }

// update changes the view and gives the result to the broker.
func (m *Member) update(ctx context.Context, change func(*zkview.View)) error {
	return m.viewLock.with(ctx, func() error {
		change(m.view)
		m.publish(nil)
		return nil
	})
}

// publish gives the view's changes to the broker. The caller holds viewLock.
func (m *Member) publish(isNew func(*partition.Partition) bool) {
	if e := m.view.Drain(); !e.Delta.Empty() || len(e.Assigned) > 0 {
		m.parts.OnImage(e.Image, e.Delta)
		m.parts.Broker.ApplyAssignment(e.Image, e.Delta, e.Assigned, isNew)
		clock.Wake(m.progressed)
	}
}

func (m *Member) reportMalformed(errs ...error) {
	for _, err := range errs {
		m.Metrics.MalformedZnodes.Inc()
		m.log.Error("skipping a malformed znode", "error", err)
	}
}
