package node

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/storage"
)

// applyImage applies a metadata image to the node. It runs on the applier's goroutine.
func (n *kraftNode) applyImage(img *meta.Image, d *meta.Delta) error {
	check := img.CheckFeatures
	if n.ctl != nil {
		check = img.CheckController
	}
	if err := check(n.quorum.Status().KRaftVersion); err != nil {
		return err
	}
	n.setImage(img, d)
	if n.watcher != nil && len(d.Brokers) > 0 {
		n.watcher.Update(n.running, img)
	}
	if n.broker == nil {
		n.recordHistory(img, d)
		return nil
	}
	first := n.broker.Image().Offset < 0
	switch other := img.Broker(meta.NodeID(n.cfg.NodeID)); {
	case first && !n.isRegistered(img):
		// The broker's first image must hold this run's registration. That proves that the image is newer than
		// anything an earlier run acted on, even if it came from a deposed leader, so an outdated assignment never
		// deletes a log. Such an image also holds none of the earlier run's leaderships, for which the logs may
		// lack records after a power loss.
		return nil
	case first:
		if err := storage.CheckTiered(img, n.cfg); err != nil {
			return err
		}
		if usable, err := n.checkRollback(img); !usable {
			return err
		}
		d = img.DeltaFromEmpty()
	case other != nil && !n.isRegistered(img):
		return fmt.Errorf("another process has registered as broker %d; node.id must be unique", other.ID)
	case other == nil && d.Snapshot:
		// The snapshot may come from an unrelated log. A running broker would delete the topics that the snapshot
		// lacks.
		return n.checkKnown(img)
	}
	// The next start checks the partition folders against the local metadata log, even after a power cut. So
	// that log must durably hold this registration's directories, and the records that cause folders to be
	// renamed or deleted.
	if first || n.mayRemoveReplicas(img, d) {
		if err := n.quorum.Sync(n.running); err != nil {
			return fmt.Errorf("syncing the metadata log: %w", err)
		}
	}
	if first {
		n.broker.LogDirs().ApplyRemovals(n.changes.takeRemovals(), img)
	}
	n.recordHistory(img, d)
	newController := img.Epoch != n.broker.Image().Epoch
	n.broker.ApplyImage(img, d)
	// Send a heartbeat at once, for three reasons. A broker that is shutting down waits until all others report
	// this offset. A changed cordoned.log.dirs reaches the controller only in a heartbeat. And a new controller
	// defers the registration of a restarted broker until it has heard from other brokers.
	own := meta.ConfigResource{Kind: meta.ConfigBroker, Name: strconv.Itoa(int(n.cfg.NodeID))}
	_, reconfigured := d.Configs[own]
	needsHeartbeat := len(d.Brokers) > 0 || reconfigured || d.Features || newController
	if !first && needsHeartbeat {
		n.life.HeartbeatNow()
	}
	return nil
}

// mayRemoveReplicas reports whether applying d may delete a log of this broker.
func (n *kraftNode) mayRemoveReplicas(img *meta.Image, d *meta.Delta) bool {
	table, self := n.broker.Host().Table(), meta.NodeID(n.cfg.NodeID)
	for id := range d.Topics {
		hosted := table.TopicByID(id)
		if hosted == nil {
			continue
		}
		topic := img.TopicByID(id)
		for i, p := range hosted.Partitions {
			state := topic.Partition(int32(i))
			if p != nil && (state == nil || !slices.Contains(state.Replicas, self)) {
				return true
			}
		}
	}
	isHosted := func(t *meta.Topic) bool { return table.TopicByID(t.ID) != nil }
	return d.Snapshot || slices.ContainsFunc(d.Deleted, isHosted)
}

// setImage applies what an image means to the node as a whole, whatever its source.
func (n *Node) setImage(img *meta.Image, d *meta.Delta) {
	n.image.Store(img)
	if d.Snapshot || len(d.Configs) > 0 {
		n.applySettings(n.cfg.With(n.dynamic()))
	}
}

func (n *Node) applySettings(now config.Scope) {
	n.verifyTxns.Store(now.Bool(setting.TransactionPartitionVerificationEnable))
	n.keepsOldVersions.Store(now.Bool(setting.KaldaKeepOldRequestVersions))
	n.groupBuffer.Store(int64(now.Int(setting.GroupCoordinatorCachedBufferMaxBytes)))
	n.shareBuffer.Store(int64(now.Int(setting.ShareCoordinatorCachedBufferMaxBytes)))
	n.reconfigureSecurity()
	n.reconfigureListeners()
	n.limitConnections(now)
}

// isRegistered reports whether img holds the registration of this run of the broker.
func (n *Node) isRegistered(img *meta.Image) bool {
	b := img.Broker(meta.NodeID(n.cfg.NodeID))
	return b != nil && b.Incarnation == n.incarnation
}

func (n *Node) isUnfenced(img *meta.Image) bool {
	return n.isRegistered(img) && !img.Broker(meta.NodeID(n.cfg.NodeID)).Fenced
}

// dynamic returns the broker settings that were changed at run time.
func (n *Node) dynamic() config.Dynamic { return n.dynamicIn(n.image.Load()) }

func (n *Node) dynamicIn(img *meta.Image) config.Dynamic {
	return config.Dynamic(img.BrokerConfigs(meta.NodeID(n.cfg.NodeID)))
}
