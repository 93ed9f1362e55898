package storage

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/vfs"
)

// JoinIfHarmless is JoinQuorum for a stopped node whose metadata log has diverged from the quorum's. It
// fails, and changes nothing, if the node's log has a change that matters and that the current image lacks.
func JoinIfHarmless(fsys vfs.FS, n *Node, current *meta.Image) error {
	in, err := Inspect(fsys, n)
	if err != nil {
		return err
	}
	if in.metadata == nil || int64(in.metadata.end) <= in.seen.Offset {
		return errors.New("this node's copy of the metadata is incomplete")
	}
	if err := findLostChange(in.metadata.image, current, meta.NodeID(n.ID)); err != nil {
		return err
	}
	return JoinQuorum(fsys, n, false)
}

// findLostChange returns the first reason why replacing the image own by current could destroy or hide
// records, or widen access. Registrations, leaders, epochs and producer ids may differ, as they do between
// the copies of nodes that were backed up one at a time: a broker repairs those, and puts its replicas in
// doubt.
func findLostChange(own, current *meta.Image, self meta.NodeID) error {
	for t := range own.Topics() {
		for i, was := range t.Partitions {
			now := current.TopicByID(t.ID).Partition(int32(i))
			if now == nil || !slices.Equal(was.Replicas, now.Replicas) {
				return fmt.Errorf("the controllers lack the partition %s-%d, or assign it to other brokers", t.Name, i)
			}
			complete := slices.Concat(was.ISR, was.ELR)
			if now.Leader != meta.NoNode && !now.Recovering && slices.Contains(complete, self) &&
				!slices.Contains(complete, now.Leader) {
				return fmt.Errorf("broker %d leads %s-%d, but may lack records that this broker has", now.Leader, t.Name, i)
			}
		}
	}
	for _, image := range []*meta.Image{own, current} {
		for r := range image.Configs() {
			applies := r.Kind != meta.ConfigTopic || own.Topic(r.Name) != nil
			if applies && !maps.Equal(own.Config(r.Kind, r.Name), current.Config(r.Kind, r.Name)) {
				return fmt.Errorf("the controllers have other configs for %q", r.Name)
			}
		}
	}
	if !maps.Equal(own.Features(), current.Features()) {
		return errors.New("the controllers have other feature levels")
	}
	if differ(own.ACLs(), current.ACLs()) || differ(own.ScramCredentials(), current.ScramCredentials()) ||
		differ(own.Tokens(), current.Tokens()) {
		return errors.New("the controllers have other ACLs, credentials or tokens")
	}
	return nil
}

func differ[T any](a, b iter.Seq[T]) bool {
	return !reflect.DeepEqual(slices.Collect(a), slices.Collect(b))
}
