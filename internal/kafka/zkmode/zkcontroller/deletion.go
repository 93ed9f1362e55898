package zkcontroller

import (
	"context"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkmeta"
	"github.com/kalda/kalda/internal/format/znode"
)

// A deleted topic leaves the image at once. Its znodes stay, and its name is taken, until every replica has
// deleted its log: a broker that was down would otherwise mix that log up with a new topic of the same name.

func (l *leader) readMarkers(ctx context.Context) (err error) {
	l.markers, err = l.zk.watchChildren(ctx, znode.DeleteTopicsPath)
	return err
}

func (l *leader) deleteMarkedTopics() error {
	var refs []meta.TopicRef
	for _, name := range l.markers {
		if l.image().Topic(name) != nil || l.whyReserved(name) == "" {
			refs = append(refs, meta.TopicRef{Name: name})
		}
	}
	l.markers = nil
	recs, results := l.planner().DeleteTopics(refs)
	for _, r := range results {
		if !r.OK() {
			l.log.Warn("dropping the request to delete a topic", "topic", r.Name, "reason", r.Code)
			l.handled = append(l.handled, deleteWrite(znode.DeleteTopicPath(r.Name), zkmeta.AnyVersion))
		}
	}
	return l.append(recs)
}

func (l *leader) trackDeletions(deleting map[string]*meta.Topic) {
	for name, t := range deleting {
		if l.deletions[name] != nil {
			continue
		}
		l.deletions[name] = zkmeta.LogHolders(t)
		down := slices.DeleteFunc(slices.Sorted(maps.Keys(l.deletions[name])),
			func(id meta.NodeID) bool { return l.brokers.live[id] != nil })
		if len(down) > 0 {
			l.log.Warn("the deletion of a topic waits for brokers that are down", "topic", name, "brokers", down)
		}
	}
}

// finishDeletions does not wait for brokers without a replica. Their senders remember the deletion.
func (l *leader) finishDeletions(ctx context.Context) error {
	for name, waiting := range l.deletions {
		maps.DeleteFunc(waiting, func(id meta.NodeID, _ bool) bool {
			s := l.brokers.live[id]
			return s != nil && s.hasDeleted(l.store.Topics[name].Topic)
		})
		if len(waiting) == 0 {
			if err := l.removeTopicZnodes(ctx, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// removeTopicZnodes removes the assignment, the config and the marker last and together.
func (l *leader) removeTopicZnodes(ctx context.Context, name string) error {
	roots := []string{znode.DeleteTopicPath(name), zkmeta.TopicConfigPath(name), znode.TopicPath(name)}
	paths, err := l.zk.walk(ctx, roots...)
	if err != nil {
		return err
	}
	var writes []zkmeta.Write
	for _, path := range slices.Backward(paths) {
		w := deleteWrite(path, zkmeta.AnyVersion)
		w.Joined = slices.Contains(roots, path)
		writes = append(writes, w)
	}
	delete(l.store.Topics, name)
	delete(l.watched, name)
	delete(l.deletions, name)
	return l.zk.write(ctx, writes...)
}
