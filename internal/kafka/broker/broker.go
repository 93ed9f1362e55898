package broker

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/quota"
	"github.com/kalda/kalda/internal/kafka/autocreate"
	"github.com/kalda/kalda/internal/kafka/clientmetrics"
	"github.com/kalda/kalda/internal/kafka/clientquota"
	"github.com/kalda/kalda/internal/kafka/dynconfig"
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

	stop chan struct{}
	wg   sync.WaitGroup

	host          *hosting.Host
	env           *partition.Env
	remote        *remotelog.Tier // nil without tiered storage
	settings      dynconfig.Settings
	creator       *autocreate.Creator
	fetchSessions fetchsession.Cache
	producerIDs   producerid.Allocator
	quotas        clientquota.Manager
	telemetry     clientmetrics.Manager

	txnClient    *txnclient.Client
	shares       *sharepartition.Cache
	persister    *sharepartition.Persister
	shareCleaner *sharepartition.StateCleaner // nil without a share coordinator

	leaderThrottle, followerThrottle *partition.Throttle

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
	b.settings = dynconfig.Settings{
		NodeID: cfg.NodeID, Node: cfg.Node, Image: b.Image, LogDirs: b.LogDirs, Logs: cfg.Logs, Log: cfg.Log,
		ValidateSecurity: cfg.ValidateSecurity, MaxDecompressedBytes: cfg.UnpackBytes,
	}
	b.creator = b.newCreator()
	b.initCoordination()
	if err := b.openHost(); err != nil {
		return nil, err
	}
	if cfg.Shares != nil {
		b.shareCleaner = &sharepartition.StateCleaner{
			Host: b.host, Image: b.Image, Log: b.log, Submit: cfg.Shares.Submit, SubmitToAll: cfg.Shares.Each,
		}
	}
	return b, nil
}

// Config returns the broker's configuration, with the defaults filled in.
func (b *Broker) Config() *Config { return &b.cfg }

// Image returns the newest metadata whose partitions are ready.
func (b *Broker) Image() *meta.Image { return b.image.Load() }

// Quotas returns the client quotas that the listeners enforce.
func (b *Broker) Quotas() wire.Quotas { return &b.quotas }
