package broker

import (
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/quota"
	"github.com/kalda/kalda/internal/kafka/fetcher"
	"github.com/kalda/kalda/internal/kafka/interbroker"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// rackAwareSelector is the replica.selector.class that sends consumers to a replica in their rack.
const rackAwareSelector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"

// configureReplication reads the static settings of leaders and returns those of followers.
func (b *Broker) configureReplication() fetcher.Config {
	s := b.cfg.Node
	b.env.MaxLag = s.Duration(setting.ReplicaLagTimeMaxMs)
	selector := s.String(setting.ReplicaSelectorClass)
	if b.env.FollowerReads = selector == rackAwareSelector; !b.env.FollowerReads && selector != "" {
		b.log.Warn("replica.selector.class is not supported: consumers read from leaders", "class", selector,
			"supported", rackAwareSelector)
	}
	window := quota.Window{
		Samples: s.Int(setting.ReplicationQuotaWindowNum), Prompt: true,
		Each: s.Duration(setting.ReplicationQuotaWindowSizeSeconds),
	}
	b.leaderThrottle, b.followerThrottle = partition.NewThrottle(window), partition.NewThrottle(window)
	return fetcher.Config{
		NodeID: b.cfg.NodeID, Network: b.cfg.Network, Addr: b.brokerAddr, Throttle: b.followerThrottle,
		Log: b.log, BytesIn: &b.metrics.ReplicationBytesIn, ClusterID: b.cfg.ClusterID,

		MaxWait:           s.Duration(setting.ReplicaFetchWaitMaxMs),
		MaxBackoff:        s.Duration(setting.ReplicaFetchBackoffMs),
		Timeout:           s.Duration(setting.ReplicaSocketTimeoutMs),
		MinBytes:          int32(s.Int(setting.ReplicaFetchMinBytes)),
		MaxBytes:          int32(s.Int(setting.ReplicaFetchResponseMaxBytes)),
		PartitionMaxBytes: int32(s.Int(setting.ReplicaFetchMaxBytes)),
	}
}

// brokerAddr returns the address of another broker's inter-broker listener.
func (b *Broker) brokerAddr(id meta.NodeID) (string, error) {
	return interbroker.Address(b.env.Brokers(), id, b.cfg.Node.InterBrokerListener)
}

// Ready returns an error until this broker's replicas have rejoined their ISRs after its start.
func (b *Broker) Ready() error { return b.host.Ready() }
