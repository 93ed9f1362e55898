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
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
)

// HistoryFile holds a Seen as JSON, in one of a node's directories. It moves to another one when a write
// fails, which may leave an outdated copy behind.
const HistoryFile = ".kalda_metadata_seen"

// historyWriteTimeout bounds a wait for the file, so that a stalled disk holds up nothing else.
const historyWriteTimeout = 2 * time.Second

// ErrRollback means that the controllers or ZooKeeper have lost metadata that this broker has acted on.
var ErrRollback = errors.New("the cluster's metadata is older than this broker's data")

const rollbackRemedy = "If the controllers or ZooKeeper were restored from a backup, restore a copy as new as this broker's last run; " +
	"in KRaft mode, `kalda recover-quorum --ignore-own-log --from` on a controller takes it from this broker's directory. " +
	"To go on with the older metadata instead, run `kalda doctor --accept-loss` on the configuration file: the older configs and ISRs then apply, and the logs of topics that it lacks are kept, but not served."

// Seen is how far a node has seen the cluster's metadata get. It holds only what was committed, and is
// written afterwards. So after any crash it may be behind the cluster, but never ahead of a healthy one.
type Seen struct {
	// ClusterID and DirectoryID are those of meta.properties. `rm -r *` leaves this file behind.
	ClusterID, DirectoryID string
	// Version orders the copies in a node's directories; the offset cannot, since an accepted loss lowers it.
	// It grows with each write. It is also at least the time in nanoseconds, so that it exceeds that of a copy
	// which the start could not read.
	Version int64 `json:",omitempty"`
	// Begun is when the node started this record without an earlier one, in nanoseconds. Copies differ in it
	// if a start could not read the earlier record. Version then does not make that one outdated.
	Begun int64 `json:",omitempty"`

	// The last offset, the epoch and the timestamp of a batch of the metadata log. Offset is 0 for none.
	Offset    int64
	Epoch     int32
	Timestamp int64
	// Znodes counts the changes of some znodes, by path, in ZooKeeper mode.
	Znodes         map[string]ZnodeChanges `json:",omitempty"`
	NextProducerID int64

	Rollback string `json:",omitempty"` // why the last run ended with ErrRollback
	Accepted bool   `json:",omitempty"` // the operator wants to go on with the older metadata
}

// ZnodeChanges is how often a znode's data and children have changed. Czxid and Ctime identify the znode: one
// that was created again, or copied to another ensemble, counts from zero.
type ZnodeChanges struct{ Czxid, Ctime, Changes int64 }

// History lets a broker notice metadata that has gone back in time, which would hand out its leader epochs
// and producer ids again. It is safe for concurrent use.
type History struct {
	fs  vfs.FS
	Log *slog.Logger // for write errors; set before the first Record
	// zooKeeper makes Compare count unassigned logs too: nothing else shows a lost reassignment there.
	zooKeeper bool

	// Only the goroutine that runs write uses these, and there is one at a time.
	places  []historyPlace
	current int   // index in places of the one that is tried first
	version int64 // of the last attempt to write

	mu      sync.Mutex
	seen    Seen
	folders []*seglog.Folder // as the inspection found them; nil after Settle
	saved   []byte           // the encoding of seen when it was last saved
	written chan struct{}    // closed when the file is up to date; nil while nothing is being written
	closed  bool
}

// historyPlace is where a History can keep its file.
type historyPlace struct {
	path        string
	identity    seglog.Properties // of its directory
	mayHaveCopy bool
}

// Seen returns what has been recorded. Its map is not to be changed.
func (h *History) Seen() Seen {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.seen
}

// Record changes what has been seen, and saves it in the background.
func (h *History) Record(change func(*Seen)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if change(&h.seen); h.written == nil && !h.closed {
		h.written = make(chan struct{})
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
	close(h.written)
	h.written = nil
}

// save writes seen to the first place that takes it, beginning with the one that did last.
func (h *History) save(seen Seen) bool {
	for range h.places {
		place := &h.places[h.current]
		h.version = max(h.version+1, time.Now().UnixNano())
		seen.Version = h.version
		seen.ClusterID, seen.DirectoryID = place.identity.ClusterID, place.identity.DirectoryID
		place.mayHaveCopy = true // A write can fail after its rename.
		err := vfs.WriteFile(h.fs, place.path, seen.encode())
		if err == nil {
			h.removeOutdatedCopies()
			return true
		}
		h.Log.Warn("cannot record how far the metadata has got", "path", place.path, "error", err)
		h.current = (h.current + 1) % len(h.places)
	}
	return false
}

// removeOutdatedCopies keeps a start that cannot read the current file from using an older one, which may
// describe a history that was given up, or hold an acceptance that has ended. It tries each copy once, since
// its disk may have failed. The next run tries again.
func (h *History) removeOutdatedCopies() {
	for i := range h.places {
		if place := &h.places[i]; i != h.current && place.mayHaveCopy {
			_ = h.fs.Remove(place.path)
			place.mayHaveCopy = false
		}
	}
}

// include adds the evidence of a record that s does not descend from. Each may know of metadata that the
// other has never seen, so the further position of the two counts.
func (s *Seen) include(other *Seen) {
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

func (s *Seen) encode() []byte {
	content, _ := json.Marshal(s) // It has only numbers and strings.
	return append(content, '\n')
}

// Flush waits until what was recorded is on disk, unless the disk stalls or fails.
func (h *History) Flush() {
	h.mu.Lock()
	written := h.written
	h.mu.Unlock()
	if written != nil {
		select {
		case <-written:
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

// Refuse returns an ErrRollback with its evidence and advice, and notes it for `kalda doctor`.
func (h *History) Refuse(evidence string) error {
	h.Record(func(s *Seen) { s.Rollback, s.Accepted = evidence, false })
	h.Flush()
	return fmt.Errorf("%w: %s. %s", ErrRollback, evidence, rollbackRemedy)
}

// Settle notes that the metadata agrees with the data, which ends a refusal and its acceptance.
func (h *History) Settle() {
	h.Record(func(s *Seen) { s.Rollback, s.Accepted, h.folders = "", false, nil })
}

// LogAhead is a log with a leader epoch that the metadata has not reached.
type LogAhead struct {
	seglog.TopicPartition
	TopicID meta.UUID
	Epoch   int32
}

// Rollback is what metadata must catch up with before a broker can use it.
type Rollback struct {
	Logs           []LogAhead
	NextProducerID int64 // 0 unless the metadata would hand out lower ids than this
}

// Evidence describes r. It is empty if the metadata lacks nothing.
func (r *Rollback) Evidence() string {
	switch {
	case len(r.Logs) > 0:
		return fmt.Sprintf("%d logs have later leader epochs, such as %s with %d",
			len(r.Logs), r.Logs[0].TopicPartition, r.Logs[0].Epoch)
	case r.NextProducerID > 0:
		return fmt.Sprintf("it would hand out producer ids below %d again", r.NextProducerID)
	}
	return ""
}

// Compare holds the broker's data against metadata that was read after its last run ended. An epoch is
// committed before any batch is written in it, so healthy metadata lacks none.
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
		if p == nil || p.PartitionEpoch < 0 || int32(f.LastEpoch) <= p.LeaderEpoch ||
			!h.zooKeeper && !slices.Contains(p.Replicas, self) {
			continue
		}
		if epoch := int32(f.ConfirmedEpoch(h.fs)); epoch > p.LeaderEpoch {
			r.Logs = append(r.Logs, LogAhead{f.TopicPartition, f.TopicID, epoch})
		}
	}
	return r
}
