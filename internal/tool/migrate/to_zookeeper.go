package migrate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkmeta"
	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/zkclient"
)

const (
	// maxZnodeBytes leaves room for the rest of a request within the default jute.maxbuffer.
	maxZnodeBytes = 1<<20 - 4096
	// maxSequenceWrites bounds how far /brokers/seqid is advanced. A broker id that is further ahead of the
	// sequence is assumed never to be generated.
	maxSequenceWrites = 10_000
)

func (m *migration) planToZooKeeper(ctx context.Context) error {
	if m.stateVersion < 0 {
		return errors.New("this cluster was not converted by kalda migrate")
	}
	m.advice = "This host is converted, and ZooKeeper holds the metadata. " +
		"When all hosts are converted, start the brokers with their ZooKeeper-mode files."
	for _, n := range m.nodes {
		m.checkFoldersForOldRelease(n)
		if log := n.log; log.blockerEpoch == 0 && (n.hasDirIn(kraftMode) || cmp.Or(log.live, log.retired) != nil) {
			m.addFileStep(func() error { return log.retire(m.state.Epoch) },
				"prevent node %d from starting in KRaft mode", n.id)
		}
	}
	if m.state.Fenced {
		if err := m.planReport(ctx); err != nil {
			return err
		}
	}
	for _, n := range m.nodes {
		if n.log.live != nil || n.log.unfinished {
			m.addFileStep(n.log.archive, "back up the metadata log as %s* in %s", archivePrefix, n.log.dir)
		}
		m.planSetMode(n, zooKeeperMode)
	}
	return nil
}

// planReport adds the steps of a rollback that concern ZooKeeper. They add this host's controllers to
// state.Reported, copy the most up-to-date of their logs if it is ahead of the znodes, and unfence ZooKeeper
// if a majority of the controllers has then reported.
func (m *migration) planReport(ctx context.Context) error {
	next := m.state
	var newest *meta.Image
	var images []*meta.Image
	for _, n := range m.nodes {
		if slices.Contains(next.Reported, n.id) {
			continue
		}
		log, err := m.readLog(n)
		if err != nil {
			return err
		}
		if log == nil {
			continue
		}
		images = append(images, log.Image)
		if !m.state.isController(n.id) {
			continue
		}
		next.Reported = append(slices.Clip(next.Reported), n.id)
		at := logPosition{log.Epoch, log.End}
		if order := at.compare(next.Copied); order > 0 || order == 0 && next.Partial {
			newest, next.Copied, next.Partial = log.Image, at, false
		}
	}
	m.checkStopped(ctx, images)
	if newest != nil {
		m.planCopy(newest, next.Copied)
	}
	missing := len(next.Controllers)/2 + 1 - len(next.Reported)
	if next.Fenced = missing > 0 || next.Partial; !next.Fenced {
		m.addStep(func(ctx context.Context) error { return m.commit(ctx, next, m.unfenceOps(next)...) },
			"unfence ZooKeeper, so that brokers can start in ZooKeeper mode")
		return nil
	}
	if len(next.Reported) > len(m.state.Reported) {
		m.addStep(func(ctx context.Context) error { return m.commit(ctx, next) }, "record in ZooKeeper that this host's controllers have left KRaft mode")
	}
	m.advice = fmt.Sprintf("This host is converted. No broker can start until this command has also completed for %d more of the controllers %s.", max(missing, 1), formatControllers(next.Controllers))
	return nil
}

// readLog reads and checks a node's metadata log. For a node that was never converted, it returns an empty
// log. The result is nil if the node may have lost records, in which case the node must not count towards the
// majority.
func (m *migration) readLog(n *node) (*storage.MetadataLog, error) {
	folder, retired := cmp.Or(n.log.live, n.log.retired), n.log.blockerEpoch == m.state.Epoch
	switch isController := m.state.isController(n.id); {
	case retired && n.log.archived && isController:
		return nil, fmt.Errorf("the conversion of node %d to KRaft was interrupted; complete that first, by running with --to kraft", n.id)
	case retired && n.log.archived:
		return nil, nil
	case folder == nil && !retired && !n.hasDirIn(kraftMode):
		return m.unconvertedLog(n)
	case folder != nil:
		log, err := storage.ReadMetadataLog(m.fs, folder)
		if err != nil {
			return nil, fmt.Errorf("%w. If a majority of the controllers have intact logs, convert those first", err)
		}
		if log.Epoch >= m.state.Epoch {
			m.checkRollbackPossible(n, log)
			return log, nil
		}
	}
	if m.state.isController(n.id) {
		m.note("controller %d has lost its metadata log, and does not count towards the majority", n.id)
	}
	return nil, nil
}

// unconvertedLog returns an empty log for a node that was never converted, and an error for a node whose disk
// is missing. A dedicated controller has no directories before its conversion, so only state.Converted can
// tell the two cases apart.
func (m *migration) unconvertedLog(n *node) (*storage.MetadataLog, error) {
	if slices.Contains(m.state.Converted, n.id) || m.state.isBroker(n.id) && !n.hasDirIn(zooKeeperMode) {
		return nil, fmt.Errorf("%s is not the directory that node %d has used; check log.dirs and the mounts",
			n.log.dir, n.id)
	}
	return &storage.MetadataLog{Image: meta.Empty()}, nil
}

// planCopy adds the step that writes an image to ZooKeeper. The step first marks the copy as partial, so that
// ZooKeeper stays fenced if it is interrupted.
func (m *migration) planCopy(image *meta.Image, at logPosition) {
	m.checkStorable(image)
	ops := append(m.treeOps(m.wantedTree(image)), m.brokerSequenceOps(image)...)
	copying := m.state
	copying.Copied, copying.Partial = at, true
	m.addStep(func(ctx context.Context) error {
		if err := m.commit(ctx, copying); err != nil {
			return err
		}
		return m.writeInBatches(ctx, ops)
	}, "write %s to ZooKeeper", summary(image))
}

// wantedTree returns the znodes for an image, with all their parents.
func (m *migration) wantedTree(image *meta.Image) znode.Tree {
	tree := zkmeta.ToTree(image, m.state.Epoch)
	for t := range image.Topics() {
		for i, p := range t.Partitions {
			// Each partition gets no leader and a higher leader epoch. The first ZooKeeper-mode controller then holds
			// an election for every partition, at an epoch that no replica's log has.
			s := zkmeta.PartitionState(p, m.state.Epoch)
			s.Leader, s.LeaderEpoch = meta.NoNode, s.LeaderEpoch+1
			if s.ISR = isrWithoutELR(p); len(s.ISR) == 0 && image.Feature(meta.FeatureELR) > 0 {
				m.refuse("no replica of %s-%d is known to be complete; start the cluster and elect a leader",
					t.Name, i)
			}
			tree[znode.PartitionStatePath(t.Name, int32(i))] = znode.Node{Data: s.Encode()}
		}
	}
	editConfigs(tree, m.restoreConfig)
	m.restoreDynamicListeners(tree, image)
	for _, at := range tree.Paths() {
		if !ztree.ValidPath(at) || len(tree[at].Data) > maxZnodeBytes {
			m.refuse("ZooKeeper cannot store %q: the path is invalid, or the data exceeds 1 MB", at)
		}
		for parent := path.Dir(at); parent != "/"; parent = path.Dir(parent) {
			if _, exists := tree[parent]; !exists {
				tree[parent] = znode.Node{}
			}
		}
	}
	return tree
}

// treeOps returns the writes that turn m.tree, the znodes as they were read, into wanted.
func (m *migration) treeOps(wanted znode.Tree) (ops []zkclient.Op) {
	kept, replaced := maps.Clone(m.tree), m.replacedTopics(wanted)
	for _, at := range slices.Backward(m.tree.Paths()) {
		rest, inTopic := strings.CutPrefix(at, znode.TopicsPath+"/")
		topic, _, _ := strings.Cut(rest, "/")
		if _, stays := wanted[at]; !stays && isSupersededByLog(at) || inTopic && replaced[topic] {
			ops = append(ops, zkclient.DeleteOp(at, m.tree[at].Version))
			delete(kept, at)
		}
	}
	for _, at := range wanted.Paths() {
		if n, exists := kept[at]; !exists || isSupersededByLog(at) && !bytes.Equal(n.Data, wanted[at].Data) {
			ops = append(ops, m.zk.PutOp(kept, at, wanted[at].Data))
		}
	}
	return ops
}

// replacedTopics returns the topics that were deleted, or recreated with another id. Their znodes are not
// reused, because a controller would interpret the deletion of a child as the loss of a partition's state.
func (m *migration) replacedTopics(wanted znode.Tree) map[string]bool {
	replaced := map[string]bool{}
	for _, name := range m.tree.Children(znode.TopicsPath) {
		was, _ := znode.DecodeAssignment(m.tree[znode.TopicPath(name)].Data) // A malformed one has no id.
		now, _ := znode.DecodeAssignment(wanted[znode.TopicPath(name)].Data)
		replaced[name] = was.TopicID != now.TopicID
	}
	return replaced
}

// isSupersededByLog reports whether the metadata log supersedes the znode at a path. That is so if the znode
// holds metadata, an admin request or a notification. The fixed parent znodes, and the znodes of other
// software, are left alone.
func isSupersededByLog(at string) bool {
	if _, isACL := znode.ParseResource(at); isACL {
		return true
	}
	parents := []string{
		znode.TopicsPath, znode.DeleteTopicsPath, znode.TokensPath, znode.ConfigChangesPath, znode.ISRChangesPath,
		znode.LogDirEventsPath, znode.LiteralACLChangesPath, znode.PrefixedACLChangesPath, znode.TokenChangesPath,
	}
	for _, kind := range znode.EntityTypes() {
		parents = append(parents, kind.Path())
	}
	return at == znode.ProducerIDBlockPath || at == znode.ReassignmentsPath ||
		at == znode.PreferredElectionPath ||
		slices.ContainsFunc(parents, func(parent string) bool { return at != parent && znode.Within(at, parent) })
}

// brokerSequenceOps returns the writes that advance /brokers/seqid, so that ZooKeeper mode does not generate
// the id of a broker that was added under KRaft. The next generated id is reserved.broker.max.id plus the
// next version of that znode.
func (m *migration) brokerSequenceOps(image *meta.Image) []zkclient.Op {
	sequence, exists := m.tree[znode.BrokerSequencePath]
	generated, writes := m.nodes[0].config.Int(setting.ReservedBrokerMaxID)+int(sequence.Version), 0
	for b := range image.Brokers() {
		if ahead := int(b.ID) - generated; exists && ahead <= maxSequenceWrites {
			writes = max(writes, ahead)
		}
	}
	advance := zkclient.SetOp(znode.BrokerSequencePath, nil, zkclient.AnyVersion)
	return slices.Repeat([]zkclient.Op{advance}, writes)
}
