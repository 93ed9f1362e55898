package partition

// HoldDeletes keeps compaction from removing tombstones and transaction markers until release is called. It
// is for a reader that builds state from the whole log, however long that takes: having read a value, it must
// also get to see the value's tombstone.
//
// A round that is under way may still remove some. Their values went in an earlier round.
func (p *Partition) HoldDeletes() (release func()) {
	p.deleteHolds.Add(1)
	return func() { p.deleteHolds.Add(-1) }
}

// DeletesHeld reports whether a HoldDeletes is in force.
func (p *Partition) DeletesHeld() bool { return p.deleteHolds.Load() > 0 }
