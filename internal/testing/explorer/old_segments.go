package explorer

import (
	"encoding/binary"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// removeOldest removes a replica's oldest segments by hand, as an operator does to free a disk, whether or
// not the node runs. It spares the active one. It may take the last copy of a record, which the topic may
// then lose. The loss model does not know where the other records are left, so no other loss and no
// reassignment may follow.
func (r *run) removeOldest(s Step) {
	topic := topicName(s.Text("topic"))
	for _, n := range r.selectNodes(s.List("node")) {
		segments := segmentFiles(n.Disk, topic)
		if len(segments) < 2 {
			continue
		}
		segments = segments[:min(max(s.Number("count"), 1), len(segments)-1)]
		others := r.logOnOtherReplicas(topic, n)
		for _, record := range recordsIn(n.Disk, segments...) {
			if !others.has(record) {
				r.history.noteLastCopyRemoved(topic, record)
			}
		}
		r.cluster.Logf("%s: removed %v", n.Host, segments)
		r.history.count(oldestRemoved)
		r.noteSpoiled(n, topic)
		r.loss.repairedBy = time.Now().Add(scrubPeriod)
		for _, name := range segments {
			if err := spoilSegment(n.Disk, name, s); !errors.Is(err, os.ErrNotExist) { // Retention was quicker.
				r.must(err)
			}
		}
	}
}

func (r *run) logOnOtherReplicas(topic string, except *clustertest.Node) diskLog {
	var disks []*vfs.Mem
	for _, n := range r.replicas(topic) {
		if n != except {
			disks = append(disks, n.Disk)
		}
	}
	return logOnDisks(topic, disks...)
}

// removals are the records of which an operator has removed every copy.
type removals struct {
	topics  map[string]bool
	writes  map[int]bool   // of the user topics, by number
	commits map[int64]bool // of the offsets topic, by the offset that each commits
}

func (h *history) noteLastCopyRemoved(topic string, record diskRecord) {
	defer h.lock()()
	h.reached[lastCopyRemoved]++
	h.removed.topics[topic], h.removed.writes[record.write] = true, true
	if topic != offsetsTopic {
		return
	}
	if offset, isCommit := record.committedOffset(); isCommit {
		h.removed.commits[offset] = true
	}
}

// committedOffset decodes a record of the offsets topic. Its key and its value begin with a version. That of
// the key is 0 or 1 for a commit, whose value goes on with the offset.
func (r diskRecord) committedOffset() (offset int64, isCommit bool) {
	if r.batch.Control() || len(r.key) < 2 || r.key[:2] > "\x00\x01" || len(r.value) < 10 {
		return 0, false
	}
	return int64(binary.BigEndian.Uint64(r.value[2:])), true
}

func (h *history) lostOldest(topic string) bool {
	defer h.lock()()
	return h.removed.topics[topic]
}

// removedSince reports whether every copy of a commit was removed, or of a later one for which compaction may
// have dropped it. A commit without a reply may be for any topic. h.mu must be held.
func (h *history) removedSince(commit *offsetCommit) bool {
	return slices.ContainsFunc(h.commits[commit.offset-1:], func(other *offsetCommit) bool {
		sameTopic := other.topicID == commit.topicID || other.topicID == meta.UUID{}
		return h.removed.commits[other.offset] && other.group == commit.group && sameTopic
	})
}
