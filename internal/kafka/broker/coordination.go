package broker

import (
	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/interbroker"
	"github.com/kalda/kalda/internal/kafka/sharepartition"
	"github.com/kalda/kalda/internal/kafka/txnclient"
	"github.com/kalda/kalda/internal/obs"
)

// initCoordination builds the clients through which transactions and share groups span brokers.
func (b *Broker) initCoordination() {
	c := &b.cfg
	b.creating.log, b.checkGrowth = obs.RateLimited(c.Log), make(chan struct{}, 1)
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
			b.autoCreate([]string{shareTopic}, Origin{Internal: true}, done)
		},
	})
	if c.Shares != nil && c.SharePersister == nil {
		c.SharePersister = persister{b.persister}
	}
	b.shares = sharepartition.NewCache(sharepartition.Config{
		Config: peers, MaxSessions: c.ShareSessions, Persister: b.persister, Metrics: &b.metrics.Share, Now: c.Now,
		Hosted: b.PartitionByID, TopicConfig: b.TopicConfig, Forward: b.toController,
		GroupConfig: func(img *meta.Image, id string) config.ShareConfig {
			return c.Node.Share(img.Config(meta.ConfigGroup, id), b.Dynamic(img))
		},
	})
}

// lagsBehindElection reports whether this broker leads a partition of an internal topic in a later epoch than
// img shows. A coordinator starts before the image that elected it is published, and its log can name topics
// that older images lack. A topic that is missing from any other image has been deleted.
func (b *Broker) lagsBehindElection(img *meta.Image, topic string) bool {
	hosted := b.host.Table().Topic(topic)
	if hosted == nil {
		return true
	}
	for _, p := range hosted.Partitions {
		if p == nil || !p.IsLeader() {
			continue
		}
		if shown := img.Topic(topic).Partition(p.Number()); shown == nil || shown.LeaderEpoch < p.LeaderEpoch() {
			return true
		}
	}
	return false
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
