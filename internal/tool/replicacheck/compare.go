package replicacheck

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/kalda/kalda/internal/format/batch"
)

// partition is how far the verification of a partition has come.
type partition struct {
	topic     string
	number    int32
	compacted bool
	next      int64 // all replicas have been compared below this offset
	goal      int64 // the high watermark when the tool started
	end       int64 // the highest one seen since
	replicas  []*replica
}

// replica is a broker's latest answer for a partition.
type replica struct {
	broker        int32
	err           error
	logStart      int64
	highWatermark int64
	batches       []byte
}

func (p *partition) String() string { return fmt.Sprintf("%s-%d", p.topic, p.number) }

// compare advances over the batches that all replicas have returned, and describes the differences.
// diverged means that the batches' offsets differ, so that nothing after them can be compared.
func (p *partition) compare() (findings []string, diverged bool) {
	for _, r := range p.replicas {
		p.next, p.end = max(p.next, r.logStart), max(p.end, r.highWatermark)
	}
	for heads := p.heads(); len(heads) > 0; heads = p.heads() {
		first, least := heads[0], heads[0].lastOffset
		for _, h := range heads {
			least = min(least, h.lastOffset)
			switch {
			case h.damage != nil:
				findings = append(findings, fmt.Sprintf("partition %s: replica %d is damaged at offset %d: %v",
					p, h.broker, h.lastOffset, h.damage))
			case p.compacted && (h.lastOffset != first.lastOffset || h.cleaned || first.cleaned):
				// Each replica compacts on its own schedule.
			case h.lastOffset != first.lastOffset:
				return append(findings, fmt.Sprintf(
					"partition %s: replica %d's offset %d doesn't match replica %d's offset %d",
					p, first.broker, first.lastOffset, h.broker, h.lastOffset)), true
			case h.checksum != first.checksum:
				findings = append(findings, fmt.Sprintf(
					"partition %s has unmatched checksum at offset %d; replica %d's checksum %d; replica %d's checksum %d",
					p, h.lastOffset, first.broker, first.checksum, h.broker, h.checksum))
			}
		}
		p.next = least + 1
	}
	return findings, false
}

// head is a replica's first batch that has not been compared.
type head struct {
	broker     int32
	lastOffset int64
	checksum   uint32
	cleaned    bool // compaction may have rewritten it
	damage     error
}

// heads returns each replica's next committed batch, or nil if one of them has none.
func (p *partition) heads() []head {
	var heads []head
	for _, r := range p.replicas {
		h, ok := r.head(p.next)
		if !ok || h.lastOffset >= r.highWatermark {
			return nil
		}
		heads = append(heads, h)
	}
	return heads
}

func (r *replica) head(from int64) (head, bool) {
	for {
		entry, rest, err := batch.NextEntry(r.batches)
		if err != nil {
			if errors.Is(err, batch.ErrCorrupt) {
				r.err = err
			}
			return head{}, false
		}
		h := head{broker: r.broker, cleaned: true}
		if v := batch.View(entry); batch.IsLegacy(entry) { // formats 0 and 1 start with the last offset
			h.lastOffset, h.checksum = int64(v.BaseOffset()), binary.BigEndian.Uint32(entry[batch.LogOverhead:])
		} else {
			h.lastOffset, h.checksum = int64(v.LastOffset()), v.CRC()
			h.cleaned = v.Count() <= v.LastOffsetDelta() || v.HasDeleteHorizon()
		}
		if h.lastOffset >= from {
			h.damage = batch.VerifyEntry(entry)
			return h, true
		}
		r.batches = rest
	}
}
