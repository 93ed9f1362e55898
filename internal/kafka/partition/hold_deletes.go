package partition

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
