package broker

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/hosting"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/remotelog"
	"github.com/kalda/kalda/internal/kafka/sharepartition"
	"github.com/kalda/kalda/internal/kafka/txnclient"
)

// Broker is the broker role of a node. Make it with New, feed it images with ApplyImage, serve Table.
type Broker struct {
	cfg                 Config
	log                 *slog.Logger
	m                   *Metrics
	image               atomic.Pointer[meta.Image]
	newest              atomic.Pointer[meta.Image] // image, or the one whose partitions are being updated
	lastTxnOffsetCommit atomic.Int64               // in Unix milliseconds; see ShutdownLinger

	host     *hosting.Host
	env      *partition.Env
	remote   *remotelog.Tier // nil without tiered storage
	stop     chan struct{}
	wg       sync.WaitGroup
	pruning  sync.Map // the partitions that pruneShares is working on
	sessions sessions
	ids      producerIDs
	quotas   quotas
	clients  clientMetrics

	txns         *txnclient.Client
	shares       *sharepartition.Cache
	persister    *sharepartition.Persister
	checkGrowth  chan struct{} // wakes growInternalTopics
	createdAlone sync.Map      // names of the internal topics that this run asked for as a lone node

	leaderThrottle, followerThrottle *partition.Throttle

	creating creations       // topics made on demand
	idle     map[string]bool // keys of configs that were warned about

	recoveryThreads int // num.recovery.threads.per.data.dir; ApplyImage's
}

// New makes a Broker that has no partitions yet: the log dirs are locked and listed, no log is read.
func New(cfg Config) (*Broker, error) {
	cfg.fill()
	b := &Broker{cfg: cfg, log: cfg.Log, m: cfg.Metrics}
	b.recoveryThreads = b.cfg.RecoveryThreads
	b.image.Store(meta.Empty())
	b.newest.Store(b.Image())
	b.stop = make(chan struct{})
	b.sessions.init(&b.cfg)
	b.ids.b = b
	b.quotas.init(&b.cfg)
	b.clients.init(&b.cfg)
	b.initCoordination()
	if err := b.openHost(); err != nil {
		return nil, err
	}
	return b, nil
}

// Config is what the broker was made with.
func (b *Broker) Config() *Config { return &b.cfg }

// Image is the newest metadata whose partitions are ready.
func (b *Broker) Image() *meta.Image { return b.image.Load() }
