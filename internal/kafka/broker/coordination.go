package broker

import (
	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/autocreate"
	"github.com/kalda/kalda/internal/kafka/interbroker"
	"github.com/kalda/kalda/internal/kafka/sharepartition"
	"github.com/kalda/kalda/internal/kafka/txnclient"
)

// initCoordination builds the clients through which transactions and share groups span brokers.
func (b *Broker) initCoordination() {
	c := &b.cfg
	peers := interbroker.Config{
		ClusterID: c.ClusterID, Self: c.NodeID, Image: b.Image, Network: c.Network, Log: c.Log,
		Listener: c.Node.InterBrokerListener, Timeout: c.Node.Duration(setting.RequestTimeoutMs),
	}
	b.txnClient = txnclient.New(txnclient.Config{
		Config: peers, WriteLocal: b.writeMarker, AddLocal: b.addPartitions,
		RetryBackoff: c.TxnRetry, RetryTimeout: c.TxnRetryMax,
	})
	b.persister = sharepartition.NewPersister(sharepartition.PersisterConfig{
		Config: peers, RetryTimeout: c.ShareWait, SubmitLocal: b.submitToShareCoordinator,
		CreateTopic: func(done func()) {
			b.creator.CreateByName([]string{shareTopic}, Origin{Internal: true}, done)
		},
	})
	b.shares = sharepartition.NewCache(sharepartition.Config{
		Config: peers, MaxSessions: c.ShareSessions, Persister: b.persister, Metrics: &b.metrics.Share, Now: c.Now,
		Hosted: b.PartitionByID, TopicConfig: b.settings.TopicConfig, Forward: b.toController,
		GroupConfig: func(img *meta.Image, id string) config.ShareConfig {
			return c.Node.Share(img.Config(meta.ConfigGroup, id), b.settings.Dynamic(img))
		},
	})
}

// closeCoordination stops everything that writes to partitions on its own, before the logs are closed.
// A marker that is still being written is refused by its closed log.
func (b *Broker) closeCoordination() {
	b.persister.Close()
	b.shares.Close()
	for _, coordinator := range []interface{ Close() }{b.cfg.Transactions, b.cfg.Groups, b.cfg.Shares} {
		if coordinator != nil {
			coordinator.Close()
		}
	}
	b.txnClient.Close()
}

func (b *Broker) newCreator() *autocreate.Creator {
	c := &b.cfg
	create := c.Forward.Forward
	if c.ControlPlane != nil {
		create = c.ControlPlane.AutoCreate
	}
	return autocreate.New(autocreate.Config{
		NodeID: c.NodeID, Node: c.Node, Image: b.Image, FS: c.FS, Log: c.Log,
		Create: create, ToController: b.toController, TieredStorage: c.RemoteStore != nil,
		DefaultPartitions: c.DefaultPartitions, DefaultReplication: c.DefaultReplication,
		OffsetsPartitions: c.OffsetsPartitions, OffsetsReplication: c.OffsetsReplication,
		TransactionPartitions: c.TransactionPartitions,
	})
}
