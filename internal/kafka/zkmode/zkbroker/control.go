package zkbroker

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkview"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/kafka/broker"
	"github.com/kalda/kalda/internal/kafka/logdirs"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// Control implements broker.ControlPlane. After an error the controller must send the request again.
func (m *Member) Control(req kmsg.Request) (resp kmsg.Response, err error) {
	if !m.requests.enter(true) {
		return nil, context.Canceled
	}
	defer m.requests.leave()
	ctx, cancel := context.WithTimeout(m.requests.ctx, m.cfg.Node.Duration(setting.ControllerSocketTimeoutMs))
	defer cancel()
	err = m.controlLock.with(ctx, func() (err error) {
		switch q := req.(type) {
		case *kmsg.LeaderAndISRRequest:
			resp, err = m.leaderAndISR(ctx, q)
		case *kmsg.UpdateMetadataRequest:
			resp, err = m.updateMetadata(ctx, q)
		case *kmsg.StopReplicaRequest:
			resp, err = m.stopReplica(ctx, q)
		}
		return err
	})
	if code, ok := errors.AsType[kerr.Code](err); ok {
		m.log.Warn("rejecting a controller's request", "request", kmsg.NameForKey(req.Key()), "error", code)
		return broker.RefuseControl(req, code), nil
	}
	return resp, err
}

// checkEpochs returns a kerr.Code for a request that must not be applied.
func (m *Member) checkEpochs(
	ctx context.Context, kraft bool, controllerEpoch int32, brokerEpoch int64,
) error {
	if kraft { // only during Apache's online migration
		return kerr.UnsupportedVersion
	}
	if err := m.checkAddressee(ctx, brokerEpoch); err != nil {
		return err
	}
	return m.viewLock.with(ctx, func() error {
		if code := m.view.CheckEpochs(controllerEpoch, brokerEpoch); code != kerr.None {
			return code
		}
		m.controllerEpoch.Store(controllerEpoch)
		return nil
	})
}

// readNewTopics loads the configs of the topics that are new to this broker, and returns their znodes.
func (m *Member) readNewTopics(ctx context.Context, topics []zkview.Topic) (znode.Tree, error) {
	var configs, assignments []string
	err := m.update(ctx, func(v *zkview.View) {
		for _, t := range topics {
			if v.IsNew(t) {
				configs = append(configs, zkview.TopicConfigPath(t.Name))
				assignments = append(assignments, znode.TopicPath(t.Name))
			}
		}
	})
	if err != nil || len(configs) == 0 {
		return nil, err
	}
	if err := m.store().sync(ctx); err != nil {
		return nil, err
	}
	if err := m.settingsLock.with(ctx, func() error { return m.loadSettings(ctx, configs) }); err != nil {
		return nil, err
	}
	return m.store().read(ctx, assignments...)
}

func (m *Member) leaderAndISR(ctx context.Context, req *kmsg.LeaderAndISRRequest) (kmsg.Response, error) {
	if err := m.checkEpochs(ctx, req.IsKRaftController, req.ControllerEpoch, req.BrokerEpoch); err != nil {
		return nil, err
	}
	topics, isNew := leaderAndISRTopics(req)
	if _, err := m.readNewTopics(ctx, topics); err != nil {
		return nil, err
	}
	b, resp := m.parts.Broker, kmsg.NewPtrLeaderAndISRResponse()
	return resp, m.viewLock.with(ctx, func() error {
		stored, err := m.readStoredIDs(topics)
		if err != nil {
			return err
		}
		for _, t := range topics {
			resp.Topics = append(resp.Topics, m.assignTopic(t, stored))
		}
		m.publish(func(p *partition.Partition) bool {
			return isNew[ident.TopicPartition{Topic: p.Topic(), Partition: p.Number()}]
		})
		b.LogDirs().RenameDuplicateFolders()
		for i, t := range resp.Topics {
			for j, result := range t.Partitions {
				if p := b.Partition(topics[i].Name, result.Partition); p != nil && m.countsAsOffline(p) {
					t.Partitions[j].ErrorCode = int16(kerr.KafkaStorageError)
				}
			}
		}
		return nil
	})
}

// countsAsOffline reports whether a replica must be reported to the controller as offline. That includes a
// replica on a stalled or full disk, until the disk recovers. Among the members of the ISR, this applies only
// to the leader, and only if another member can take over, so that one replica still serves reads if all
// disks fill up. A leader with a damaged log counts as offline until it has handed over.
func (m *Member) countsAsOffline(p *partition.Partition) bool {
	r, memberBehind := p.Roles.CurrentAndISRMemberBehind()
	r = cmp.Or(p.Roles.Deferred(), r) // The controller expects the answer for the state that it has sent.
	damaged := p.UnfitForRole() || p.HasLocalDamage()
	canHandOver := r.Leading && len(r.ISR) > 1
	if p.Offline() || p.Config().Tiering.Unavailable {
		return true
	}
	if damaged && canHandOver {
		return true
	}
	if !m.onDegradedDisk(p) {
		return false
	}
	canHandOverAtOnce := canHandOver && !memberBehind
	return canHandOverAtOnce || !r.InISR(m.id)
}

// onDegradedDisk reports whether a replica is on a stalled or full disk. If so, it sets sawDegradedDisk, so
// that the disk's recovery is reported however soon it comes.
func (m *Member) onDegradedDisk(p *partition.Partition) bool {
	if p == nil || p.Offline() || !logdirs.DirOf(p).Degraded() {
		return false
	}
	m.sawDegradedDisk.Store(true)
	return true
}

// storedIDs holds the topic ids on disk of replicas that are not hosted yet. The id is zero if the replica
// has no log or its log has no id. The entry is absent if the id cannot be read.
type storedIDs map[ident.TopicPartition]meta.UUID

// readStoredIDs fails after a transient error, so that the controller sends its request again.
func (m *Member) readStoredIDs(topics []zkview.Topic) (storedIDs, error) {
	stored := storedIDs{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			if m.view.Hosts(t.Name, p.Number) {
				continue
			}
			name := ident.TopicPartition{Topic: t.Name, Partition: p.Number}
			switch ids, err := m.parts.Broker.LogDirs().UnopenedTopicIDs(name); {
			case err == nil:
				stored[name] = cmp.Or(ids...)
			case vfs.IsTransient(err):
				return nil, err
			default:
				m.log.Error("cannot read a log's topic id, so its replica is offline", "partition", name.String(),
					"error", err)
			}
		}
	}
	return stored, nil
}

func (m *Member) assignTopic(t zkview.Topic, stored storedIDs) kmsg.LeaderAndISRResponseTopic {
	result := kmsg.LeaderAndISRResponseTopic{TopicID: t.ID}
	for _, p := range t.Partitions {
		name := ident.TopicPartition{Topic: t.Name, Partition: p.Number}
		hosted := m.view.Hosts(t.Name, p.Number)
		if hosted && !slices.Contains(p.ISR, m.id) && m.onDegradedDisk(m.parts.Broker.Partition(t.Name, p.Number)) {
			// The replica must not fetch. If it caught up while the controller considers it offline, its leader would
			// keep proposing it for the ISR. Meanwhile, package catchup fetches the log start for it.
			p.Leader = meta.NoNode
		}
		code := kerr.KafkaStorageError // Opening a log whose id is unknown could replace it with an empty one.
		if storedID, known := stored[name]; known || hosted {
			code = m.view.OnLeaderAndISR(t.Name, t.ID, p, storedID)
		}
		if code == kerr.InconsistentTopicID {
			m.log.Error("a replica's log has a different topic id from the one that the controller sent; "+
				"stop the broker, then delete the log's partition.metadata if the log belongs to this topic, or move its folder out of the log directories if it belongs to a deleted topic",
				"partition", name.String(), "topicID", t.ID.String())
		}
		result.Partitions = append(result.Partitions,
			kmsg.LeaderAndISRResponseTopicPartition{Partition: p.Number, ErrorCode: int16(code)})
	}
	return result
}

func (m *Member) updateMetadata(ctx context.Context, req *kmsg.UpdateMetadataRequest) (kmsg.Response, error) {
	if err := m.checkEpochs(ctx, req.IsKRaftController, req.ControllerEpoch, req.BrokerEpoch); err != nil {
		return nil, err
	}
	// The request may overtake the reply to the registration, so its epoch can be the newer one.
	epoch := max(req.BrokerEpoch, m.brokerEpoch.Load())
	if epoch > m.recognized.Load() {
		if err := m.forgetDeletedTopics(ctx); err != nil {
			return nil, err
		}
	}
	topics, live := metadataTopics(req), liveBrokers(req)
	assignments, err := m.readNewTopics(ctx, topics)
	if err != nil {
		return nil, err
	}
	err = m.update(ctx, func(v *zkview.View) {
		v.OnLiveBrokers(live)
		for _, t := range topics {
			var a znode.Assignment
			if node, ok := assignments[znode.TopicPath(t.Name)]; ok {
				a, _ = znode.DecodeAssignment(node.Data) // If it is malformed, the request alone suffices.
			}
			v.OnUpdateMetadata(t, a)
		}
	})
	if err != nil {
		return nil, err
	}
	if m.active.set(meta.NodeID(req.ControllerID)) {
		m.log.Info("following a new controller", "controller", req.ControllerID, "epoch", req.ControllerEpoch)
	}
	if _, listed := live[m.id]; listed && epoch > m.recognized.Load() && m.recognized.Swap(epoch) == 0 {
		close(m.joined)
	}
	return kmsg.NewPtrUpdateMetadataResponse(), nil
}

// forgetDeletedTopics drops the topics that were deleted while the controller did not know this broker.
// Dropping a topic deletes the groups' offsets for it, so a topic that is only marked for deletion is kept:
// the controller may refuse the deletion. If the controller accepts it, an UpdateMetadata request says so.
func (m *Member) forgetDeletedTopics(ctx context.Context) error {
	if err := m.store().sync(ctx); err != nil {
		return err
	}
	exists, err := m.store().topicNames(ctx, true)
	if err != nil {
		return err
	}
	return m.update(ctx, func(v *zkview.View) {
		for t := range v.Image().Topics() {
			if !exists[t.Name] {
				v.RemoveTopic(t.Name)
			}
		}
	})
}

func (m *Member) stopReplica(ctx context.Context, req *kmsg.StopReplicaRequest) (kmsg.Response, error) {
	if err := m.checkEpochs(ctx, req.IsKRaftController, req.ControllerEpoch, req.BrokerEpoch); err != nil {
		return nil, err
	}
	if err := m.keepOtherTopicsLogs(ctx, req); err != nil {
		return nil, err
	}
	resp := kmsg.NewPtrStopReplicaResponse()
	err := m.update(ctx, func(v *zkview.View) {
		for _, t := range req.Topics {
			for _, p := range t.PartitionStates {
				code := m.stopPartition(v, ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}, p)
				resp.Partitions = append(resp.Partitions,
					kmsg.StopReplicaResponsePartition{Topic: t.Topic, Partition: p.Partition, ErrorCode: int16(code)})
			}
		}
	})
	// A deletion counts only once the folder is gone, because no later start would delete it. The directory's
	// recovery is an event after which Kalda's controller asks again.
	for i, p := range resp.Partitions {
		name := ident.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		if m.parts.Broker.LogDirs().AwaitDeletion(name) != nil {
			m.sawDegradedDisk.Store(true)
			resp.Partitions[i].ErrorCode = int16(kerr.KafkaStorageError)
		}
	}
	return resp, err
}

// keepOtherTopicsLogs protects unopened logs from a StopReplica request that is for another topic with the
// same name: it renames their folders with the suffix -stray. A restored ZooKeeper may repeat the deletion of
// a topic that has been created again since the backup. A log whose topic id cannot be read is renamed too.
func (m *Member) keepOtherTopicsLogs(ctx context.Context, req *kmsg.StopReplicaRequest) error {
	dirs := m.parts.Broker.LogDirs()
	for _, t := range req.Topics {
		var tree znode.Tree
		for _, p := range t.PartitionStates {
			name := ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			if !p.Delete || m.parts.Broker.Partition(t.Topic, p.Partition) != nil {
				continue
			}
			stored, err := dirs.UnopenedTopicIDs(name)
			if err != nil && !vfs.IsTransient(err) {
				m.log.Error("cannot read a log's topic id; renaming its folder with the suffix -stray instead of deleting it", "partition", name.String(), "error", err)
				err = dirs.RenameUnopenedToStray(name)
			} else if len(stored) > 0 && tree == nil {
				tree, err = m.store().read(ctx, znode.TopicPath(t.Topic))
			}
			a, _ := znode.DecodeAssignment(tree[znode.TopicPath(t.Topic)].Data) // Without an id, the name decides.
			isOther := func(id meta.UUID) bool { return id != a.TopicID }
			if a.TopicID != (meta.UUID{}) && slices.ContainsFunc(stored, isOther) {
				err = dirs.RenameUnopenedToStray(name)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (m *Member) stopPartition(
	v *zkview.View, name ident.TopicPartition, p kmsg.StopReplicaRequestTopicPartitionState,
) kerr.Code {
	hosted := m.parts.Broker.Partition(name.Topic, name.Partition)
	if hosted != nil && hosted.Offline() && !m.parts.Broker.LogDirs().KeepsOffline(hosted) {
		// The log cannot be deleted now. The controller asks again when the broker has restarted.
		_ = v.OnStopReplica(name.Topic, name.Partition, p.LeaderEpoch, false)
		return kerr.KafkaStorageError
	}
	code := v.OnStopReplica(name.Topic, name.Partition, p.LeaderEpoch, p.Delete)
	if code != kerr.None || !p.Delete || hosted != nil {
		return code
	}
	if err := m.parts.Broker.LogDirs().DeleteUnopened(name); err != nil {
		m.log.Error("deleting a log failed", "partition", name.String(), "error", err)
		return kerr.KafkaStorageError
	}
	return kerr.None
}
