package partition

import "github.com/kalda/kalda/internal/format/batch"

// PurgedEnd returns an offset from which this leader lacks no tombstone or transaction marker that has merely
// expired. So a mirror or a backup can pass the gaps from there on. Nothing is stored: the leader does not
// vouch for what it has inherited, or has copied from another cluster.
func (p *Partition) PurgedEnd() batch.Offset {
	return max(p.Role().inheritedEnd, batch.Offset(p.purgedEnd.Load()))
}

// RaisePurgedEnd must be called before a reader can find such a record missing.
func (p *Partition) RaisePurgedEnd(to batch.Offset) {
	for {
		old := p.purgedEnd.Load()
		if int64(to) <= old || p.purgedEnd.CompareAndSwap(old, int64(to)) {
			return
		}
	}
}
