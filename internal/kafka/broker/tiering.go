package broker

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/remotelog"
)

const (
	// currentImageTimeout bounds CurrentImage, and currentImagePoll is how often it checks the image.
	currentImageTimeout = 30 * time.Second
	currentImagePoll    = 20 * time.Millisecond
)

// newRemoteTier returns nil without tiered storage.
func (b *Broker) newRemoteTier() *remotelog.Tier {
	c := &b.cfg
	if c.RemoteStore == nil {
		return nil
	}
	return remotelog.New(&remotelog.Config{
		Node: c.Node, ClusterID: c.ClusterID, Store: c.RemoteStore, Network: c.Network, Addr: b.brokerAddr,
		Image: b.Image, Table: func() *partition.Table { return b.host.Table() }, CurrentImage: b.currentImage,
		CreateMetadataTopic: func() {
			b.autoCreate([]string{tiering.MetadataTopic}, internalOrigin(), func() {})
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

// remoteMetadataTopic describes __remote_log_metadata.
func (b *Broker) remoteMetadataTopic() internalTopic {
	setting := b.cfg.Node.MetadataTopicSetting
	const defaultMinISR = 2
	factor := setting("replication.factor", 3)
	return internalTopic{
		name: tiering.MetadataTopic, partitions: int32(setting("num.partitions", 50)), factor: factor,
		minISR: setting("min.isr", min(defaultMinISR, factor)),
		configs: map[string]string{
			"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1",
			"remote.storage.enable": "false",
		},
	}
}

// CurrentImage returns metadata that includes everything which was committed before the call. A deposed
// controller may still answer a read, so this has the controller commit a record, and waits to see it. The
// record is a block of producer ids: that changes nothing else, and Apache's controller commits it too.
func (b *Broker) currentImage(ctx context.Context) (*meta.Image, error) {
	ctx, cancel := context.WithTimeout(ctx, currentImageTimeout)
	defer cancel()
	answered := make(chan kmsg.Response, 1)
	b.cfg.Forward.Forward(b.newProducerIDsRequest(), Origin{Internal: true},
		func(r kmsg.Response) { answered <- r })
	var block *kmsg.AllocateProducerIDsResponse
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case resp := <-answered:
		if block, _ = resp.(*kmsg.AllocateProducerIDsResponse); block == nil {
			return nil, kerr.NotController
		} else if block.ErrorCode != 0 {
			return nil, kerr.Code(block.ErrorCode)
		}
	}
	for b.Image().NextProducerID() <= block.ProducerIDStart {
		if !clock.Sleep(ctx.Done(), currentImagePoll) {
			return nil, ctx.Err()
		}
	}
	return b.Image(), nil
}
