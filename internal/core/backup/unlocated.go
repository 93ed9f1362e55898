package backup

import "github.com/kalda/kalda/internal/format/backupfile"

// Unlocated holds the offsets of a backup's logs that may lie in an absent pack. Once it is empty, the absent
// packs are known to be pruned ones, and the remaining indexes need not be read.
//
// The chunks of a log lie in the packs in the order of their offsets. So if a chunk comes after the last
// absent pack, then all later offsets of its log do too.
type Unlocated map[backupfile.LogID]Range

// NewUnlocated returns all offsets of a backup.
func NewUnlocated(m *backupfile.Manifest) Unlocated {
	u := Unlocated{}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if p.Start < p.End {
				u[p.Log] = Range{p.Start, p.End}
			}
		}
	}
	return u
}

// Add notes a chunk that is stored. The chunks of a log must come in order. restIsListed says that no pack
// after this chunk's is absent.
func (u Unlocated) Add(c backupfile.Chunk, restIsListed bool) {
	rest, found := u[c.Log]
	if !found || c.From > rest.From {
		return
	}
	rest.From = max(rest.From, c.To)
	if restIsListed || rest.From >= rest.To {
		delete(u, c.Log)
		return
	}
	u[c.Log] = rest
}
