package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/kafka/hosting"
	"github.com/kalda/kalda/internal/kafka/logdirs"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// Partition is a replica that this broker hosts.
type Partition = partition.Partition

// openHost opens the log directories.
func (b *Broker) openHost() (err error) {
	c := &b.cfg
	b.env = &partition.Env{
		NodeID: c.NodeID, Log: c.Log, Metrics: &b.metrics.Partition, Now: c.Now, MaxProducers: c.MaxProducers,
		VerifyTransactions: c.VerifyTransactions,
	}
	b.env.ProducerExpiryMs.Store(c.ProducerExpiry.Milliseconds())
	fetchers := b.configureReplication()
	if b.remote = b.newRemoteTier(); b.remote != nil {
		b.env.Remote, fetchers.Restore = b.remote, b.remote.Restore
	}
	dirs := logdirs.Config{
		NodeID: c.NodeID, FS: c.FS, Files: c.LogFiles, Paths: c.LogDirs, IDs: c.DirIDs, Unidentified: c.FailedDirs,
		Image: b.Image, ToController: b.toController, Log: c.Log, Metrics: &b.metrics.LogDirs, Now: c.Now,
		RecoveryCheckpoint: c.RecoveryCheckpoint, HWCheckpoint: c.HWCheckpoint, RetentionCheck: c.RetentionCheck,
		InitialTaskDelay: c.InitialTaskDelay, FlushCheck: c.FlushCheck, ProducerExpiryCheck: c.ProducerExpiryCheck,
		BrokerAddr: fetchers.Addr, Network: fetchers.Network, ClusterID: c.ClusterID, Reserves: c.Reserves,
		RequireTopicID: c.ControlPlane == nil,
		Settings:       func() config.Scope { return c.Node.With(b.settings.Dynamic(b.Image())) },
	}
	b.host, err = hosting.Open(hosting.Config{
		Env: b.env, Dirs: dirs, Incarnation: c.Incarnation, OnLead: b.onLead, OnResign: b.onResign,
		ZooKeeper: c.ControlPlane != nil,
		Fetchers:  fetchers, ScrubRate: c.Node.Int64(setting.KaldaLogScrubBytesPerSecond),
	})
	return err
}

// toController sends a request of the broker itself to the active controller. In this process it needs no
// rights, and counts against the quota of the anonymous user.
func (b *Broker) toController(req kmsg.Request, reply func(kmsg.Response)) {
	b.cfg.Forward.Forward(req, internalOrigin(), reply)
}

func internalOrigin() Origin { return Origin{Internal: true, Principal: principal.Anonymous()} }

// Host returns the host of the broker's replicas.
func (b *Broker) Host() *hosting.Host { return b.host }

// LogDirs returns the broker's log directories.
func (b *Broker) LogDirs() *logdirs.Set { return b.host.Dirs() }

// Partition returns this broker's replica of a partition, or nil.
func (b *Broker) Partition(topic string, n int32) *Partition {
	return b.host.Table().Topic(topic).Partition(n)
}

// PartitionByID is Partition for a topic id.
func (b *Broker) PartitionByID(id meta.UUID, n int32) *Partition {
	return b.host.Table().TopicByID(id).Partition(n)
}

// OnlineDirs returns the ids of the log directories in use.
func (b *Broker) OnlineDirs() []meta.UUID {
	return b.LogDirs().IDs(func(d *logdirs.Dir) bool { return !d.Failed() })
}

// OfflineDirs returns the ids of the log directories that have failed.
func (b *Broker) OfflineDirs() []meta.UUID { return b.LogDirs().IDs((*logdirs.Dir).Failed) }

// CordonedDirs returns the ids of the log directories that get no new logs.
func (b *Broker) CordonedDirs() []meta.UUID { return b.LogDirs().IDs((*logdirs.Dir).Cordoned) }

// PreviousEpoch returns the broker epoch of the previous run if it stopped cleanly, and otherwise -1.
func (b *Broker) PreviousEpoch() int64 { return b.LogDirs().PreviousEpoch() }
