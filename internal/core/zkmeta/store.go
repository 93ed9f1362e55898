package zkmeta

import (
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/znode"
)

// WriteKind says what a Write does and what it expects of the znode.
type WriteKind uint8

// The kinds of writes.
const (
	Create WriteKind = iota // the znode must not exist
	Set                     // the znode must have the given version
	Delete                  // the znode must have the given version
	Ensure                  // Create, unless the znode exists
	Put                     // Create or Set, whatever is there
)

// AnyVersion makes a Set or Delete unconditional.
const AnyVersion int32 = -1

// Write is one change of a znode.
type Write struct {
	Kind    WriteKind
	Path    string
	Data    []byte
	Version int32
	Joined  bool // it must be in the same multi as the write before it
}

// Store is what the controller knows to be in ZooKeeper. Writes compares it with an image.
type Store struct {
	Controller      meta.NodeID
	ControllerEpoch int32
	Topics          map[string]*StoredTopic
	NextProducerID  int64
	ProducerVersion int32 // of the znode with the latest block of producer ids

	leaving map[string]*leavingReplicas // by topic
}

// leavingReplicas have left the image, but stay in the topic's znode as removing replicas until their brokers
// know. If the controller died before it told them, its successor would otherwise never stop them.
type leavingReplicas struct {
	byPartition map[int32][]meta.NodeID
	sequence    int64 // of the announcement that stops the last of them
}

// StoredTopic is a topic that has a znode.
type StoredTopic struct {
	*meta.Topic
	Version  int32 // of the topic's znode
	LacksID  bool  // a tool wrote the znode without the topic's id
	Deleting bool  // it has left the image; its znodes stay until all replicas are deleted
}

// Writes returns the writes that make ZooKeeper hold img, and assumes that they succeed. If one fails, the
// Store must be read again. sequence numbers the announcement that will carry img to the brokers.
//
// A request to ZooKeeper is limited to 1 MB, so the list may be cut before any write that is not Joined. Any
// controller, Apache's included, can take over after any such prefix.
func (s *Store) Writes(img *meta.Image, sequence int64) []Write {
	var out []Write
	for t := range img.Topics() {
		switch old := s.Topics[t.Name]; {
		case old == nil:
			out = s.appendNewTopic(out, t, img.Config(meta.ConfigTopic, t.Name))
		case old.Topic != t || old.LacksID:
			s.noteLeaving(img, old.Topic, t, sequence)
			out = s.appendChangedTopic(out, old, t)
		}
	}
	if len(s.Topics) > img.TopicCount() {
		out = s.appendDeletionMarkers(out, img)
	}
	if next := img.NextProducerID(); next != s.NextProducerID {
		block := znode.ProducerIDBlock{Broker: s.Controller, Start: next - meta.ProducerIDBlockSize, End: next - 1}
		out = append(out, Write{
			Kind: Set, Path: znode.ProducerIDBlockPath, Data: block.Encode(), Version: s.ProducerVersion,
		})
		s.NextProducerID = next
		s.ProducerVersion++
	}
	return out
}

func (s *Store) appendNewTopic(out []Write, t *meta.Topic, config znode.Config) []Write {
	s.Topics[t.Name] = &StoredTopic{Topic: t}
	// Joined: if a tool has just created the same topic, its config must survive.
	out = append(out,
		Write{Kind: Put, Path: TopicConfigPath(t.Name), Data: config.Encode()},
		Write{Kind: Create, Path: znode.TopicPath(t.Name), Data: TopicAssignment(t).Encode(), Joined: true})
	return s.appendNewStates(out, nil, t, Create)
}

// appendChangedTopic writes existing states before the assignment. A reassignment thus has its leader epoch
// before it starts, and a replica leaves the ISR before it leaves the assignment.
func (s *Store) appendChangedTopic(out []Write, old *StoredTopic, t *meta.Topic) []Write {
	reassigned := old.LacksID || len(t.Partitions) != len(old.Partitions)
	for i, was := range old.Partitions {
		p := t.Partitions[i]
		if p == was {
			continue
		}
		reassigned = reassigned || !sameAssignment(was, p)
		if HasState(was) {
			out = s.appendState(out, t, int32(i), was.PartitionEpoch)
		}
	}
	if reassigned {
		out = append(out, s.assignmentWrite(t))
	}
	out = s.appendNewStates(out, old.Topic, t, Ensure)
	old.Topic, old.LacksID = t, false
	return out
}

// noteLeaving records the replicas that t has lost. It omits an abandoned new replica whose broker is not
// registered. That broker cannot be told anyway and may not exist, and a successor would take a removing
// replica for an original one, which a cancellation keeps.
func (s *Store) noteLeaving(img *meta.Image, old, t *meta.Topic, sequence int64) {
	if s.leaving == nil {
		s.leaving = map[string]*leavingReplicas{}
	}
	for i, was := range old.Partitions {
		for _, id := range was.Replicas {
			if hosts(t.Partitions[i], id) || img.Broker(id) == nil && slices.Contains(was.Adding, id) {
				continue
			}
			if s.leaving[t.Name] == nil {
				s.leaving[t.Name] = &leavingReplicas{byPartition: map[int32][]meta.NodeID{}}
			}
			l := s.leaving[t.Name]
			l.byPartition[int32(i)], l.sequence = append(l.byPartition[int32(i)], id), sequence
		}
	}
}

func (s *Store) assignmentWrite(t *meta.Topic) Write {
	a, stored := TopicAssignment(t), s.Topics[t.Name]
	if l := s.leaving[t.Name]; l != nil {
		for i, ids := range l.byPartition {
			for _, id := range ids {
				if !slices.Contains(a.Partitions[i], id) {
					a.Partitions[i] = append(slices.Clip(a.Partitions[i]), id)
					a.Removing[i] = append(slices.Clip(a.Removing[i]), id)
				}
			}
		}
	}
	stored.Version++
	return Write{Kind: Set, Path: znode.TopicPath(t.Name), Data: a.Encode(), Version: stored.Version - 1}
}

// FinalAssignments returns the writes that end reassignments, given the last announcement that the brokers
// have acknowledged. Like Writes, it assumes that they succeed.
func (s *Store) FinalAssignments(delivered int64) (out []Write) {
	for _, name := range slices.Sorted(maps.Keys(s.leaving)) {
		if s.leaving[name].sequence <= delivered {
			delete(s.leaving, name)
			out = append(out, s.assignmentWrite(s.Topics[name].Topic))
		}
	}
	return out
}

// IsLeaving reports whether a partition's final assignment has yet to be written.
func (s *Store) IsLeaving(topic string, index int32) bool {
	return s.leaving[topic] != nil && s.leaving[topic].byPartition[index] != nil
}

func sameAssignment(a, b *meta.Partition) bool {
	return slices.Equal(a.Replicas, b.Replicas) && slices.Equal(a.Adding, b.Adding) &&
		slices.Equal(a.Removing, b.Removing)
}

func (s *Store) appendNewStates(out []Write, old, t *meta.Topic, parents WriteKind) []Write {
	start := len(out)
	for i, p := range t.Partitions {
		if was := old.Partition(int32(i)); !HasState(p) || was != nil && HasState(was) {
			continue
		}
		if len(out) == start {
			out = append(out, Write{Kind: parents, Path: znode.PartitionsPath(t.Name)})
		}
		out = append(out, Write{Kind: parents, Path: znode.PartitionPath(t.Name, int32(i))})
		out = s.appendState(out, t, int32(i), meta.NoState)
	}
	return out
}

// appendState writes a state once for each change since the stored version, because the znode's version is
// the partition epoch.
func (s *Store) appendState(out []Write, t *meta.Topic, index, stored int32) []Write {
	p := t.Partitions[index]
	path, data := znode.PartitionStatePath(t.Name, index), PartitionState(p, s.ControllerEpoch).Encode()
	for version := stored; version < p.PartitionEpoch; version++ {
		w := Write{Kind: Set, Path: path, Data: data, Version: version, Joined: version > stored}
		if version == meta.NoState {
			w.Kind = Create
		}
		out = append(out, w)
	}
	return out
}

func (s *Store) appendDeletionMarkers(out []Write, img *meta.Image) []Write {
	var names []string
	for name, t := range s.Topics {
		if !t.Deleting && img.Topic(name) == nil {
			t.Deleting, names = true, append(names, name)
			delete(s.leaving, name)
		}
	}
	if len(names) > 0 {
		out = append(out, Write{Kind: Ensure, Path: znode.DeleteTopicsPath})
	}
	slices.Sort(names)
	for _, name := range names {
		out = append(out, Write{Kind: Ensure, Path: znode.DeleteTopicPath(name)})
	}
	return out
}

// Deleting returns the topics that are being deleted, in a new map.
func (s *Store) Deleting() map[string]*meta.Topic {
	out := map[string]*meta.Topic{}
	for _, t := range s.Topics {
		if t.Deleting {
			out[t.Name] = t.Topic
		}
	}
	return out
}

// TopicConfigPath returns the path of a topic's config znode.
func TopicConfigPath(topic string) string {
	return znode.Entity{Type: znode.Topics, Name: topic}.Path()
}
