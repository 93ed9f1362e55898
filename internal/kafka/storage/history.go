package storage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/survey"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// HistoryFile is the file that holds a SeenMetadata as JSON, in one of a node's directories. If a write
// fails, the file moves to another directory, which may leave an outdated copy behind.
const HistoryFile = ".kalda_metadata_seen"

// historyWriteTimeout bounds the wait for a write of the file, so that a stalled disk blocks nothing else.
const historyWriteTimeout = 2 * time.Second

// ErrRollback means that the controllers or ZooKeeper have lost metadata that this broker has acted on.
var ErrRollback = errors.New("the cluster's metadata is older than this broker's data")

const rollbackRemedy = "If the controllers or ZooKeeper were restored from a backup, restore a copy as new as this broker's last run; " +
	"in KRaft mode, you can instead stop all nodes and run `kalda recover-quorum --ignore-own-log --from DIR` on a controller, where DIR is a copy of this broker's metadata directory. " +
	"To continue with the older metadata instead, run `kalda doctor --accept-loss` on the configuration file: the older configs and ISRs then apply, and the logs of topics that the metadata lacks are kept, but not served."

// SeenMetadata records the newest cluster metadata that a node has seen. It covers only committed metadata,
// and is written after the commit. So after any crash it may be behind the cluster, but never ahead of a
// healthy one.
type SeenMetadata struct {
	// ClusterID and DirectoryID are those of meta.properties. They identify a stale file, since `rm -r *` does
	// not remove a hidden one.
	ClusterID, DirectoryID string
	// Version orders the copies in a node's directories; the offset cannot, since an accepted loss lowers it.
	// It grows with each write. It is also at least the time in nanoseconds, so that it exceeds that of a copy
	// which the start could not read.
	Version int64 `json:",omitempty"`
	// Begun is the time, in nanoseconds, at which the node started this record without an earlier one. Two
	// copies have different values if a start could not read the earlier record. In that case a higher Version
	// does not make the earlier record outdated.
	Begun int64 `json:",omitempty"`

	// These are the last offset, the epoch and the timestamp of a metadata batch. Offset is 0 if there is none.
	Offset    int64
	Epoch     int32
	Timestamp int64
	// Znodes counts the changes of some znodes, by path, in ZooKeeper mode.
	Znodes         map[string]ZnodeChanges `json:",omitempty"`
	NextProducerID int64

	Rollback string `json:",omitempty"` // why the last run ended with ErrRollback
	Accepted bool   `json:",omitempty"` // The next start continues with the older metadata.
}

// ZnodeChanges is how often a znode's data and children have changed. Czxid and Ctime identify the znode: one
// that was created again, or copied to another ensemble, counts from zero.
type ZnodeChanges struct{ Czxid, Ctime, Changes int64 }

// History lets a broker detect metadata that was rolled back, and that would issue leader epochs and producer
// ids a second time. It is safe for concurrent use.
//
// Directories that Apache Kafka used last have only their leader epochs as evidence. In ZooKeeper mode, a
// restore goes unnoticed if it loses only changes of an ISR, or once the counts and epochs have caught up.
type History struct {
	fs  vfs.FS
	Log *slog.Logger // for write errors; set before the first Record
	// zooKeeper makes Compare include the logs that are not assigned to this broker. In ZooKeeper mode, nothing
	// else reveals a lost reassignment.
	zooKeeper bool

	// Only the goroutine that runs write uses these, and there is one at a time.
	locations []historyLocation
	current   int   // index in places of the one that is tried first
	version   int64 // of the last attempt to write

	mu        sync.Mutex
	seen      SeenMetadata
	folders   []*logdir.Folder // as the inspection found them; nil once the metadata agrees with them
	saved     []byte           // the encoding of seen when it was last saved
	writeDone chan struct{}    // closed when the file is up to date; nil while nothing is being written
	closed    bool
}

// historyLocation is a location where a History can keep its file.
type historyLocation struct {
	path        string
	identity    logdir.Properties // of its directory
	mayHaveCopy bool
}

// Seen returns what has been recorded. The caller must not modify its map.
func (h *History) Seen() SeenMetadata {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.seen
}

// Record changes what has been seen, and saves it in the background.
func (h *History) Record(change func(*SeenMetadata)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change(&h.seen)
	if h.writeDone == nil && !h.closed {
		h.writeDone = make(chan struct{})
		go h.write()
	}
}

func (h *History) write() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for content := h.seen.encode(); !h.closed && !bytes.Equal(content, h.saved); content = h.seen.encode() {
		seen := h.seen
		h.mu.Unlock()
		saved := h.save(seen)
		h.mu.Lock()
		if !saved {
			break
		}
		h.saved = content
	}
	close(h.writeDone)
	h.writeDone = nil
}

// save writes seen to the first location where that succeeds, starting with the last one that worked.
func (h *History) save(seen SeenMetadata) bool {
	for range h.locations {
		location := &h.locations[h.current]
		h.version = max(h.version+1, time.Now().UnixNano())
		seen.Version = h.version
		seen.ClusterID, seen.DirectoryID = location.identity.ClusterID, location.identity.DirectoryID
		location.mayHaveCopy = true // A write can fail after its rename.
		err := vfs.WriteFile(h.fs, location.path, seen.encode())
		if err == nil {
			h.removeOutdatedCopies()
			return true
		}
		h.Log.Warn("cannot record the newest metadata offset, which is used to detect a metadata rollback", "path", location.path, "error", err)
		h.current = (h.current + 1) % len(h.locations)
	}
	return false
}

// removeOutdatedCopies keeps a start that cannot read the current file from using an older one, which may
// describe an abandoned history or hold an acceptance that has ended. It tries to remove each copy only once,
// since its disk may have failed. The next run tries again.
func (h *History) removeOutdatedCopies() {
	for i := range h.locations {
		if location := &h.locations[i]; i != h.current && location.mayHaveCopy {
			_ = h.fs.Remove(location.path)
			location.mayHaveCopy = false
		}
	}
}

// merge merges a record with a different Begun into s. Each may know of metadata that the other has never
// seen, so the later position of the two is kept.
func (s *SeenMetadata) merge(other *SeenMetadata) {
	s.Begun, s.NextProducerID = other.Begun, max(s.NextProducerID, other.NextProducerID)
	if other.Accepted {
		return
	}
	if other.Offset > s.Offset {
		s.Offset, s.Epoch, s.Timestamp = other.Offset, other.Epoch, other.Timestamp
	}
	znodes := map[string]ZnodeChanges{}
	maps.Copy(znodes, other.Znodes)
	for path, own := range s.Znodes {
		if z := znodes[path]; z.Czxid != own.Czxid || z.Ctime != own.Ctime || z.Changes < own.Changes {
			znodes[path] = own
		}
	}
	s.Znodes = znodes
}

func (s *SeenMetadata) encode() []byte {
	content, _ := json.Marshal(s) // It has only numbers and strings.
	return append(content, '\n')
}

// Flush waits until what was recorded is on disk, unless the disk stalls or fails.
func (h *History) Flush() {
	h.mu.Lock()
	writeDone := h.writeDone
	h.mu.Unlock()
	if writeDone != nil {
		select {
		case <-writeDone:
		case <-time.After(historyWriteTimeout):
		}
	}
}

// Close flushes, and starts no write afterwards.
func (h *History) Close() {
	h.Flush()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
}

// ReportRollback returns an ErrRollback with its evidence and advice, and saves the evidence for `kalda
// doctor`.
func (h *History) ReportRollback(evidence string) error {
	h.Record(func(s *SeenMetadata) { s.Rollback, s.Accepted = evidence, false })
	h.Flush()
	return fmt.Errorf("%w: %s. %s", ErrRollback, evidence, rollbackRemedy)
}

// ClearRollback records that the metadata agrees with the data, which clears a saved rollback and its
// acceptance.
func (h *History) ClearRollback() {
	h.Record(func(s *SeenMetadata) { s.Rollback, s.Accepted, h.folders = "", false, nil })
}

// IsUnrelated reports whether the broker has records, and image knows none of their topics.
func (h *History) IsUnrelated(image *meta.Image) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.folders) > 0 &&
		!slices.ContainsFunc(h.folders, func(f *logdir.Folder) bool { return image.TopicByID(f.TopicID) != nil })
}

// EndangersRecords reports whether image could hide or truncate the broker's records of one of its topics,
// because it does not assign their partition to this broker, or because another running broker leads it.
func (h *History) EndangersRecords(image *meta.Image, self meta.NodeID) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.ContainsFunc(h.folders, func(f *logdir.Folder) bool {
		topic := image.Topic(f.Topic)
		p := topic.Partition(f.Partition)
		if p == nil {
			return topic != nil
		}
		ledByOther := p.Leader != self && image.Broker(p.Leader).Active()
		return ledByOther || !slices.Contains(p.Replicas, self)
	})
}

// LogAhead is a log with a leader epoch that the metadata has not reached.
type LogAhead struct {
	ident.TopicPartition
	TopicID meta.UUID
	Epoch   int32
}

// Rollback lists what the metadata must catch up with before a broker can use it.
type Rollback struct {
	Logs           []LogAhead
	NextProducerID int64 // 0 unless the metadata would issue producer ids below this
}

// Evidence describes r. It is empty if the metadata lacks nothing.
func (r *Rollback) Evidence() string {
	switch {
	case len(r.Logs) > 0:
		return fmt.Sprintf("%d logs have later leader epochs than the metadata, such as %s with epoch %d",
			len(r.Logs), r.Logs[0].TopicPartition, r.Logs[0].Epoch)
	case r.NextProducerID > 0:
		return fmt.Sprintf("it would hand out producer ids below %d again", r.NextProducerID)
	}
	return ""
}

// Compare checks the broker's data against metadata that was read after its last run ended. A leader epoch is
// committed before any batch is written in it, so healthy metadata has every epoch of the logs.
func (h *History) Compare(image *meta.Image, self meta.NodeID, nextProducerID int64) (r Rollback) {
	h.mu.Lock()
	folders, seenID := h.folders, h.seen.NextProducerID
	h.mu.Unlock()
	if nextProducerID < seenID {
		r.NextProducerID = seenID
	}
	for _, f := range folders {
		p := image.TopicByID(f.TopicID).Partition(f.Partition)
		// A negative partition epoch stands for a state znode that is absent or malformed.
		if p == nil || p.PartitionEpoch < 0 {
			continue
		}
		isAhead := int32(f.LastEpoch) > p.LeaderEpoch
		isAssignedElsewhere := !h.zooKeeper && !slices.Contains(p.Replicas, self)
		if !isAhead || isAssignedElsewhere {
			continue
		}
		if epoch := int32(survey.ConfirmedEpoch(h.fs, f)); epoch > p.LeaderEpoch {
			r.Logs = append(r.Logs, LogAhead{f.TopicPartition, f.TopicID, epoch})
		}
	}
	return r
}
