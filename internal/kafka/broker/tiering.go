package broker

import (
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/remotelog"
)

// newRemoteTier returns nil without tiered storage.
func (b *Broker) newRemoteTier() *remotelog.Tier {
	c := &b.cfg
	if c.RemoteStore == nil {
		return nil
	}
	return remotelog.New(&remotelog.Config{
		Node: c.Node, ClusterID: c.ClusterID, Store: c.RemoteStore, Network: c.Network, Addr: b.brokerAddr,
		Image: b.Image, Table: func() *partition.Table { return b.host.Table() }, CurrentImage: b.producerIDs.CurrentImage,
		CreateMetadataTopic: func() {
			b.creator.CreateByName([]string{tiering.MetadataTopic}, internalOrigin(), func() {})
		},
		Now: c.Now, Log: c.Log,
	})
}

func (b *Broker) closeRemoteTier() {
	if b.remote != nil {
		b.remote.Close()
	}
}

// RemoteTier returns the broker's tiered storage, or nil if that is off.
func (b *Broker) RemoteTier() *remotelog.Tier { return b.remote }
