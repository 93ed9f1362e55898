package replica

import "github.com/kalda/kalda/internal/format/batch"

// Last returns what compaction must keep of a producer: the last offset of its last batch, or -1 if none is
// remembered, and its epoch. ok is false if the producer is unknown.
func (p *Producers) Last(id int64) (data batch.Offset, epoch int16, ok bool) {
	known := p.byID[id]
	if known == nil {
		return -1, noEpoch, false
	}
	if e := known.last(); e != nil {
		return e.lastOffset, known.epoch, true
	}
	return -1, known.epoch, true
}

// Basis returns the offset of the batch that a producer's epoch and next sequence stem from: its last one, or
// the marker that began its epoch. It is -1 if that is unknown. ok is false if the producer is unknown.
func (p *Producers) Basis(id int64) (o batch.Offset, ok bool) {
	if o, _, ok = p.Last(id); ok && o < 0 {
		o = p.byID[id].lastMarker
	}
	return o, ok
}
