package partition

import "github.com/kalda/kalda/internal/format/batch"

// HoldDeletes keeps compaction from removing tombstones and transaction markers until release is called. It
// is for a reader that builds state from the whole log, however long that takes: having read a value, it must
// also get to see the value's tombstone.
//
// A round of compaction that is in progress may still remove some, but an earlier round has already removed
// the values that they delete.
func (p *Partition) HoldDeletes() (release func()) {
	p.deleteHolds.Add(1)
	return func() { p.deleteHolds.Add(-1) }
}

// DeletesHeld reports whether a HoldDeletes is in force.
func (p *Partition) DeletesHeld() bool { return p.deleteHolds.Load() > 0 }

// RaisePurgedEnd must be called before a reader can find such a record missing.
func (p *Partition) RaisePurgedEnd(to batch.Offset) {
	for {
		old := p.purgedEnd.Load()
		if int64(to) <= old || p.purgedEnd.CompareAndSwap(old, int64(to)) {
			return
		}
	}
}

// PurgedEnd returns an offset from which this leader lacks no tombstone or transaction marker that has merely
// expired. So a mirror or a backup can pass the gaps from there on. Nothing is stored: the leader does not
// vouch for what it has inherited, or has copied from another cluster.
func (p *Partition) PurgedEnd() batch.Offset {
	return max(p.Role().inheritedEnd, batch.Offset(p.purgedEnd.Load()))
}
