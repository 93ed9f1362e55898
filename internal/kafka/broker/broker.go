package broker

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/quota"
	"github.com/kalda/kalda/internal/kafka/clientmetrics"
	"github.com/kalda/kalda/internal/kafka/clientquota"
	"github.com/kalda/kalda/internal/kafka/fetchsession"
	"github.com/kalda/kalda/internal/kafka/hosting"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/producerid"
	"github.com/kalda/kalda/internal/kafka/remotelog"
	"github.com/kalda/kalda/internal/kafka/sharepartition"
	"github.com/kalda/kalda/internal/kafka/txnclient"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// Broker is the broker role of a node. Create it with New, pass it each metadata image with ApplyImage, call
// Start, and serve the APIs of Table.
type Broker struct {
	cfg                 Config
	log                 *slog.Logger
	metrics             *Metrics
	image               atomic.Pointer[meta.Image] // the published image
	newestImage         atomic.Pointer[meta.Image] // image, or its successor while partitions are being updated
	lastTxnOffsetCommit atomic.Int64               // in Unix milliseconds; see ShutdownLinger

	host          *hosting.Host
	env           *partition.Env
	remote        *remotelog.Tier // nil without tiered storage
	stop          chan struct{}
	wg            sync.WaitGroup
	pruning       sync.Map // the partitions that pruneShares is working on
	fetchSessions fetchsession.Cache
	producerIDs   producerid.Allocator
	quotas        clientquota.Manager
	telemetry     clientmetrics.Manager

	txnClient    *txnclient.Client
	shares       *sharepartition.Cache
	persister    *sharepartition.Persister
	checkGrowth  chan struct{} // wakes growInternalTopics
	createdAlone sync.Map      // names of the internal topics that this run asked for as a lone node

	leaderThrottle, followerThrottle *partition.Throttle

	creating   creations       // topics made on demand
	warnedKeys map[string]bool // keys of configs that were warned about

	recoveryThreads int // num.recovery.threads.per.data.dir; used only while an image is applied
}

// New returns a Broker that has no partitions yet. It locks and lists the log directories, but reads no log.
func New(cfg Config) (*Broker, error) {
	cfg.fillDefaults()
	b := &Broker{cfg: cfg, log: cfg.Log, metrics: cfg.Metrics}
	b.recoveryThreads = b.cfg.RecoveryThreads
	b.image.Store(meta.Empty())
	b.newestImage.Store(b.Image())
	b.stop = make(chan struct{})
	b.fetchSessions.Init(cfg.FetchSessions, &b.metrics.FetchSessions)
	b.producerIDs = producerid.Allocator{
		NodeID: cfg.NodeID, Image: b.Image, Forward: cfg.Forward.Forward, Stop: b.stop,
		Blocks: &b.metrics.ProducerIDBlocks, Log: b.log,
	}
	b.quotas.Init(quota.Window{Samples: cfg.QuotaSamples, Each: cfg.QuotaWindow}, cfg.QuotaClients, cfg.Now)
	b.telemetry.Init(cfg.TelemetryClients, cfg.TelemetryMaxBytes, cfg.Now)
	b.initCoordination()
	if err := b.openHost(); err != nil {
		return nil, err
	}
	return b, nil
}

// Config returns the broker's configuration, with the defaults filled in.
func (b *Broker) Config() *Config { return &b.cfg }

// Image returns the newest metadata whose partitions are ready.
func (b *Broker) Image() *meta.Image { return b.image.Load() }

// Quotas returns the client quotas that the listeners enforce.
func (b *Broker) Quotas() wire.Quotas { return &b.quotas }
