// Package quorumtest is a quorum.Store in memory, for the simulation and for tests.
package quorumtest

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/quorum"
)

// MemStore is a quorum.Store in memory that can simulate the losses of a crash.
type MemStore struct {
	election        *kraft.Election
	durableElection *kraft.Election
	start           kraft.Offset
	batches         []kraft.Batch
	synced          int // The number of batches, from the first on, that are durable.
	snapshots       map[kraft.SnapshotID][]byte
	downloads       map[kraft.SnapshotID][]byte
}

// NewMemStore returns an empty store.
func NewMemStore() *MemStore {
	return &MemStore{snapshots: map[kraft.SnapshotID][]byte{}, downloads: map[kraft.SnapshotID][]byte{}}
}

// Crash returns the store as it is after a power failure. Of the unsynced batches, the first keep survive. An
// unsynced election state survives if keep is odd.
func (s *MemStore) Crash(keep int) *MemStore {
	n := min(len(s.batches), s.synced+keep)
	c := NewMemStore()
	c.durableElection, c.start, c.batches, c.synced = s.durableElection, s.start, slices.Clone(s.batches[:n]), n
	if keep%2 == 1 {
		c.durableElection = s.election
	}
	c.election = c.durableElection
	c.snapshots = maps.Clone(s.snapshots)
	return c
}

// Unsynced returns the number of writes that a crash may lose: batches, and the election state.
func (s *MemStore) Unsynced() int {
	n := len(s.batches) - s.synced
	if s.election != s.durableElection {
		n++
	}
	return n
}

// Batches returns the log. The caller must not change it.
func (s *MemStore) Batches() []kraft.Batch { return s.batches }

// Election returns the durable election state, or nil if there is none.
func (s *MemStore) Election() *kraft.Election { return s.durableElection }

// PutSnapshot stores a snapshot file, such as the bootstrap snapshot that formatting creates.
func (s *MemStore) PutSnapshot(id kraft.SnapshotID, data []byte) { s.snapshots[id] = data }

func (s *MemStore) end() kraft.Offset {
	if n := len(s.batches); n > 0 {
		return s.batches[n-1].Last + 1
	}
	return s.start
}

// Load implements quorum.Store.
func (s *MemStore) Load() (kraft.DiskState, error) {
	if ids := sortedSnapshotIDs(s.snapshots); len(ids) > 0 && ids[len(ids)-1].Offset > s.end() {
		// The power failed after a snapshot was stored and before the log was synced or emptied.
		s.start, s.batches = ids[len(ids)-1].Offset, nil
		s.removeSnapshotsBelow(s.start)
	}
	s.synced = min(s.synced, len(s.batches))
	out := kraft.DiskState{Election: kraft.Election{Leader: kraft.NoID, Voted: kraft.Key{ID: kraft.NoID}}}
	if s.election != nil {
		out.Election = *s.election
	}
	out.Log = kraft.Log{Start: s.start, End: s.end(), Snapshots: sortedSnapshotIDs(s.snapshots)}
	if err := quorum.LoadSnapshotControls(s, &out); err != nil {
		return out, err
	}
	for _, b := range s.batches {
		if n := len(out.Log.Epochs); n == 0 || out.Log.Epochs[n-1].Epoch < b.Epoch {
			out.Log.Epochs = append(out.Log.Epochs, kraft.EpochStart{Epoch: b.Epoch, Start: b.Base})
		}
		out.Control = append(out.Control, b.Control...)
	}
	return out, nil
}

func sortedSnapshotIDs(m map[kraft.SnapshotID][]byte) []kraft.SnapshotID {
	var ids []kraft.SnapshotID
	for id := range m {
		if id != (kraft.SnapshotID{}) {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, quorum.CompareSnapshotIDs)
	return ids
}

// SaveElection implements quorum.Store.
func (s *MemStore) SaveElection(e kraft.Election) error { s.election = &e; return nil }

// Append implements quorum.Store.
func (s *MemStore) Append(batches []kraft.Batch) error {
	for _, b := range batches {
		if b.Base != s.end() {
			return fmt.Errorf("append at %d to a log that ends at %d", b.Base, s.end())
		}
		s.batches = append(s.batches, b)
	}
	return nil
}

// Sync implements quorum.Store.
func (s *MemStore) Sync() error {
	s.synced, s.durableElection = len(s.batches), s.election
	return nil
}

// Truncate implements quorum.Store.
func (s *MemStore) Truncate(to kraft.Offset) error {
	for n := len(s.batches); n > 0 && s.batches[n-1].Last >= to; n-- {
		s.batches = s.batches[:n-1]
	}
	s.batches = slices.Clip(s.batches)
	s.synced = min(s.synced, len(s.batches))
	return nil
}

// Read implements quorum.Store.
func (s *MemStore) Read(from, bound kraft.Offset, limit int) ([]byte, error) {
	i, ok := slices.BinarySearchFunc(s.batches, from, func(b kraft.Batch, o kraft.Offset) int {
		return int(b.Base - o)
	})
	if !ok {
		return nil, fmt.Errorf("no batch starts at offset %d", from)
	}
	var out []byte
	for ; i < len(s.batches) && s.batches[i].Last < bound; i++ {
		if len(out) > 0 && len(out)+len(s.batches[i].Data) > limit {
			break
		}
		out = append(out, s.batches[i].Data...)
	}
	return out, nil
}

// Roll implements quorum.Store. A MemStore has no segments.
func (s *MemStore) Roll() error { return nil }

// Trim implements quorum.Store.
func (s *MemStore) Trim(start kraft.Offset) error {
	n := 0
	for n < len(s.batches) && s.batches[n].Last < start {
		n++
	}
	s.batches, s.synced, s.start = s.batches[n:], max(0, s.synced-n), max(s.start, start)
	s.removeSnapshotsBelow(start)
	return nil
}

func (s *MemStore) removeSnapshotsBelow(start kraft.Offset) {
	maps.DeleteFunc(s.snapshots, func(id kraft.SnapshotID, _ []byte) bool { return id.Offset < start })
}

// LogSize implements quorum.Store.
func (s *MemStore) LogSize() (n int64) {
	for _, b := range s.batches {
		n += int64(len(b.Data))
	}
	return n
}

// WriteSnapshotChunk implements quorum.Store.
func (s *MemStore) WriteSnapshotChunk(id kraft.SnapshotID, position int64, data []byte) error {
	s.downloads[id] = append(slices.Clip(s.downloads[id][:min(position, int64(len(s.downloads[id])))]), data...)
	return nil
}

// DiscardSnapshot implements quorum.Store.
func (s *MemStore) DiscardSnapshot(id kraft.SnapshotID) error { delete(s.downloads, id); return nil }

// InstallSnapshot implements quorum.Store.
func (s *MemStore) InstallSnapshot(id kraft.SnapshotID) error {
	data := s.downloads[id]
	delete(s.downloads, id)
	if err := quorum.VerifySnapshot(memSnapshotFile{bytes.NewReader(data)}, id); err != nil {
		return err
	}
	s.snapshots[id] = data
	s.batches, s.synced, s.start = nil, 0, id.Offset
	s.removeSnapshotsBelow(id.Offset)
	return nil
}

// OpenSnapshot implements quorum.Store.
func (s *MemStore) OpenSnapshot(id kraft.SnapshotID) (quorum.SnapshotFile, error) {
	data, ok := s.snapshots[id]
	if !ok {
		return nil, quorum.ErrNoSnapshot
	}
	return memSnapshotFile{bytes.NewReader(data)}, nil
}

// CreateSnapshot implements quorum.Store.
func (s *MemStore) CreateSnapshot(id kraft.SnapshotID) (quorum.SnapshotWriter, error) {
	return &memSnapshotWriter{store: s, id: id}, nil
}

// Close implements quorum.Store.
func (s *MemStore) Close() error { return nil }

type memSnapshotFile struct{ *bytes.Reader }

func (memSnapshotFile) Close() error { return nil }

type memSnapshotWriter struct {
	bytes.Buffer
	store *MemStore
	id    kraft.SnapshotID
}

func (w *memSnapshotWriter) Commit() error { w.store.snapshots[w.id] = w.Bytes(); return nil }
func (w *memSnapshotWriter) Abort()        {}

// DurableEnd returns the offset at which the log would end if all unsynced batches were lost.
func (s *MemStore) DurableEnd() kraft.Offset {
	if s.synced > 0 {
		return s.batches[s.synced-1].Last + 1
	}
	return s.start
}
