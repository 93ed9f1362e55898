package partition

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
)

// Replicas compact independently, so another one's copy of a damaged range may not fit the batches around it.

// withoutObsoleteBatches removes the emptied transactional batches that another replica keeps as a producer's
// last, although that producer has expired or moved on here. Their markers may be gone from this log, and
// they would then open a transaction for ever. The first batch of a leader epoch stays, as it does in
// compaction, which also keeps its marker. The caller holds mu.
func (p *Partition) withoutObsoleteBatches(hole *seglog.HoleError, entries []byte) []byte {
	kept := make([]byte, 0, len(entries))
	epoch, _ := p.Log().EpochAt(hole.First - 1) // If it is unknown, the first batch stays.
	for {
		entry, rest, err := batch.NextEntry(entries)
		if err != nil {
			return append(kept, entries...) // Splice refuses an invalid rest.
		}
		entries = rest
		if v := batch.View(entry); !batch.IsLegacy(entry) {
			beginsEpoch := v.LeaderEpoch() > max(epoch, 0)
			if epoch = v.LeaderEpoch(); !beginsEpoch && p.isObsolete(v) {
				continue
			}
		}
		kept = append(kept, entry...)
	}
}

func (p *Partition) isObsolete(v batch.View) bool {
	if v.Count() > 0 || !v.Transactional() || v.Control() || p.loadProducers() != nil {
		return false
	}
	last, epoch, known := p.producers.Last(v.ProducerID())
	return !known || last > v.LastOffset() || epoch > v.ProducerEpoch()
}

// checkReopensNothing refuses a copy that would leave a finished transaction without its marker, because
// one replica has compacted the marker away and the other still has a batch. Such a transaction would hold
// up read_committed for ever. One that begins in the copy, and that no removal follows, is still open: the
// damaged header has hidden it from the producer state. The caller holds mu.
func (p *Partition) checkReopensNothing(hole *seglog.HoleError, entries []byte) error {
	log := p.Log()
	if !p.mayBeCompacted(log) || p.loadProducers() != nil {
		return nil //nolint:nilerr // The repair may be what lets the producers load.
	}
	state, from, err := p.replayProducers(log, hole.First, nil)
	if err == nil && from == hole.First { // A snapshot alone was loaded, and may predate a compaction.
		err = forgetCompactedTransactions(log, state, from)
	}
	if err != nil {
		return err
	}
	removed := removals{next: hole.First}
	for entry, rest, err := batch.NextEntry(entries); err == nil; entry, rest, err = batch.NextEntry(rest) {
		if !batch.IsLegacy(entry) {
			closeAtDeletedGap(log, state, removed.next, batch.View(entry).BaseOffset())
			state.Append(entry)
			removed.observe(entry)
		}
	}
	closeAtDeletedGap(log, state, removed.next, hole.Next)
	reopened := state.OpenTransactions()
	for id := range p.producers.OpenTransactions() {
		delete(reopened, id)
	}
	if len(reopened) == 0 {
		return nil
	}
	err = log.VisitHeaders(hole.Next, func(v batch.View) error {
		removed.observe(v)
		if v.BaseOffset() >= hole.Next && isMarker(v) {
			delete(reopened, v.ProducerID())
		}
		if len(reopened) == 0 {
			return io.EOF
		}
		return nil
	})
	switch {
	case errors.Is(err, io.EOF):
		return nil
	case err != nil || len(reopened) == 0:
		return err
	}
	removed.skipTo(log.EndOffset())
	first := slices.Min(slices.Collect(maps.Values(reopened)))
	laterHole := slices.ContainsFunc(log.Holes(), func(h *seglog.HoleError) bool { return h.First >= hole.Next })
	if first >= hole.First && removed.end <= first && !laterHole {
		return nil
	}
	return fmt.Errorf("the copy is compacted differently, and would leave the transaction at offset %d without its marker", first)
}

// removals finds the last place in a sequence of batches where compaction may have removed a marker.
type removals struct {
	next batch.Offset // follows the batches observed
	end  batch.Offset // follows the last gap or emptied control batch
}

func (r *removals) observe(v batch.View) {
	r.skipTo(v.BaseOffset())
	if r.next = v.LastOffset() + 1; v.Control() && v.Count() == 0 {
		r.end = r.next
	}
}

func (r *removals) skipTo(offset batch.Offset) {
	if offset > r.next {
		r.next, r.end = offset, offset
	}
}
