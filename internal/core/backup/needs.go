package backup

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/backupfile"
)

const (
	// LeaseInterval is how often a running backup writes a lease.
	LeaseInterval = 10 * time.Minute
	// LeaseLife is how long after its last lease a backup counts as running.
	LeaseLife = time.Hour
	// ProgressLife is how long a partial manifest is continued. Pruning removes it LeaseLife after that.
	ProgressLife = 48 * time.Hour
)

// Needs is what pruning must leave. It grows with the logs and the increments, but not with their product.
//
// A backup needs only its own packs and a part of what its base needs. So whatever keeps the base also keeps
// a backup that is still running, or that has yet to begin.
type Needs struct {
	running    map[backupfile.ID]bool
	bases      map[backupfile.ID]bool
	increments map[backupfile.ID]bool
	starts     map[backupfile.LogID]int64   // the lowest offset that a kept backup holds
	alone      map[backupfile.LogID][]Range // what KeepAlone has added
}

// NewNeeds returns the needs of the backups that are running.
func NewNeeds(leases []backupfile.Lease, now time.Time) *Needs {
	n := &Needs{
		running: map[backupfile.ID]bool{}, bases: map[backupfile.ID]bool{},
		increments: map[backupfile.ID]bool{}, starts: map[backupfile.LogID]int64{},
		alone: map[backupfile.LogID][]Range{},
	}
	for _, lease := range leases {
		if now.Sub(lease.Time) < LeaseLife {
			n.running[lease.Backup] = true
			n.bases[lease.Base] = true
		}
	}
	return n
}

// Keep adds the needs of a finished backup.
func (n *Needs) Keep(m *backupfile.Manifest) {
	for _, increment := range m.Increments {
		n.increments[increment.Backup] = true
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if start, known := n.starts[p.Log]; !known || p.Start < start {
				n.starts[p.Log] = p.Start
			}
		}
	}
}

// KeepAlone adds the needs of a backup that outlives its successors, without the records that they added.
func (n *Needs) KeepAlone(m *backupfile.Manifest) {
	for _, increment := range m.Increments {
		n.increments[increment.Backup] = true
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			n.alone[p.Log] = append(n.alone[p.Log], Range{p.Start, p.End})
		}
	}
}

// Running reports whether a backup may still be running. None of its objects may be touched then.
func (n *Needs) Running(id backupfile.ID) bool { return n.running[id] }

// Manifest reports whether a backup must be kept for the sake of a running one.
func (n *Needs) Manifest(id backupfile.ID) bool { return n.running[id] || n.bases[id] }

// Increment reports whether a kept backup refers to the packs of the given one.
func (n *Needs) Increment(id backupfile.ID) bool { return n.increments[id] }

// Chunk reports whether a chunk of a needed increment is needed. Backups that overlapped may have given one
// id to different logs, which only keeps a chunk for longer.
func (n *Needs) Chunk(c backupfile.Chunk) bool {
	start, known := n.starts[c.Log]
	overlaps := func(r Range) bool { return c.To > r.From && c.From < r.To }
	return known && c.To > start || slices.ContainsFunc(n.alone[c.Log], overlaps)
}
