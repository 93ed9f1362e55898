package catchup

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/kafka/partition"
)

const (
	// absenceInterval is how often the notes about absent replicas are updated.
	absenceInterval = time.Second
	// absenceRenewal is how often the notes get the current metadata offset. A start cannot confirm a note that
	// is older than the snapshot from which it loads the metadata.
	absenceRenewal = 10 * time.Second
	// hostingGrace is for how long after the start the notes of partitions that are not hosted are kept. In
	// ZooKeeper mode, a broker hosts nothing until the controller has told it to.
	hostingGrace = 10 * time.Minute
)

// absentReplica identifies the subject of a replica.Absence.
type absentReplica struct {
	TopicID   meta.UUID
	Partition int32
	Replica   meta.NodeID
}

type absences map[absentReplica]replica.Absence

// pendingAbsence is a note that has no Bound yet.
type pendingAbsence struct {
	replica.Absence
	since time.Time
}

// absenceLoop notes the replicas that are down, so that a catch-up in a later run need not wait for them.
func (r *runner) absenceLoop(ctx context.Context) {
	began, renewed, saved := time.Now(), time.Now(), *r.absences.Load()
	for clock.Sleep(ctx.Done(), absenceInterval) {
		membership := r.Dirs.Membership() // Read it first, so that no partition's role is older.
		notes := r.noteAbsences(membership)
		if !r.ZooKeeper && time.Since(renewed) >= absenceRenewal {
			renewed = time.Now()
			for key, a := range notes {
				a.MetadataOffset = membership.Offset
				notes[key] = a
			}
		}
		for key, a := range *r.absences.Load() {
			if r.Table().TopicByID(key.TopicID).Partition(key.Partition) == nil && time.Since(began) < hostingGrace {
				notes[key] = a
			}
		}
		r.absences.Store(&notes)
		if !maps.Equal(notes, saved) && r.Dirs.SaveAbsences(notes.encode()) {
			saved = notes
		}
	}
}

// noteAbsences returns the notes that still hold, and new ones.
func (r *runner) noteAbsences(membership replica.Membership) absences {
	old, oldPending := *r.absences.Load(), r.pendingAbsences
	notes := absences{}
	r.pendingAbsences = map[absentReplica]pendingAbsence{}
	for p := range r.Table().Replicated {
		state := p.Role().Partition
		if len(state.ISR) == len(state.Replicas) || p.ID() == (meta.UUID{}) {
			continue
		}
		for _, id := range state.Replicas {
			if id == r.NodeID || !membership.IsAbsent(id, state) || p.IsFetchedBy(id) {
				continue
			}
			key := absentReplica{p.ID(), p.Number(), id}
			if a, noted := old[key]; noted && membership.Confirms(a, state) {
				notes[key] = a
				continue
			}
			pending, found := oldPending[key]
			if !found || !membership.Confirms(pending.Absence, state) {
				pending = pendingAbsence{membership.NewAbsence(id, state), time.Now()}
			}
			if bound, ok := p.AbsenceBound(time.Since(pending.since)); ok {
				pending.Bound = bound
				notes[key] = pending.Absence
			} else {
				r.pendingAbsences[key] = pending
			}
		}
	}
	return notes
}

// confirmedAbsences returns the notes about a partition's replicas that hold now.
func (r *runner) confirmedAbsences(p *partition.Partition) (confirmed []replica.Absence) {
	membership, state, notes := r.Dirs.Membership(), p.Role().Partition, *r.absences.Load()
	for _, id := range state.Replicas {
		if a, noted := notes[absentReplica{p.ID(), p.Number(), id}]; noted && membership.Confirms(a, state) {
			confirmed = append(confirmed, a)
		}
	}
	return confirmed
}

// storedAbsence is one entry of the file of notes, with its fields in big-endian order. A CRC-32 of all
// entries ends the file. A different layout needs a different file name.
type storedAbsence struct {
	TopicID   meta.UUID
	Partition int32
	Absence   replica.Absence
}

// encode returns nil if there are no notes.
func (notes absences) encode() (content []byte) {
	if len(notes) == 0 {
		return nil
	}
	for key, a := range notes {
		// This cannot fail, since every field has a fixed size.
		content, _ = binary.Append(content, binary.BigEndian, storedAbsence{key.TopicID, key.Partition, a})
	}
	return binary.BigEndian.AppendUint32(content, crc32.ChecksumIEEE(content))
}

// decodeAbsences returns no notes for a damaged file.
func decodeAbsences(content []byte) absences {
	end := len(content) - crc32.Size
	if end < 0 || binary.BigEndian.Uint32(content[end:]) != crc32.ChecksumIEEE(content[:end]) {
		return nil
	}
	notes := absences{}
	for entry := range slices.Chunk(content[:end], binary.Size(storedAbsence{})) {
		var s storedAbsence
		if _, err := binary.Decode(entry, binary.BigEndian, &s); err != nil {
			return nil
		}
		notes[absentReplica{s.TopicID, s.Partition, s.Absence.Replica}] = s.Absence
	}
	return notes
}
