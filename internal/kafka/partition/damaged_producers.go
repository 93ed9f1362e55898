package partition

import (
	"slices"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// A replay reads batch headers without verifying checksums. It also applies the headers in known holes, since
// most damage leaves the header intact. The producer state may therefore be wrong until a repair replays the
// log again.
//
// This file double-checks the decisions that are final for a client or a coordinator: that a batch is a
// duplicate, that a batch or marker is refused, and that a transaction needs no verification by its
// coordinator. All callers hold mu.
//
// Until the repair, a damaged producer id or sequence can still let a batch be stored twice. If the damaged
// batch is deleted first, the wrong state stays on this replica, and a new batch may pass for a duplicate.

// replayedHoles verifies the batch at offset o, if it was replayed, and returns the holes that may have
// affected the producer state.
func (p *Partition) replayedHoles(o batch.Offset) []*seglog.HoleError {
	if o >= p.LogStart() && p.producers.wasReplayed(o) {
		if _, _, err := p.Log().Scrub(o, 1); err != nil {
			_ = p.ReportStorageError("verifying a batch", err)
		}
	}
	return slices.DeleteFunc(p.Log().Holes(), func(h *seglog.HoleError) bool {
		return !p.producers.wasReplayed(h.First)
	})
}

// holesOfProducer returns the holes that may have affected a producer's epoch, sequence and transaction.
func (p *Partition) holesOfProducer(id int64) []*seglog.HoleError {
	basis, known := p.producers.Basis(id)
	if !known || !p.producers.wasReplayed(basis) {
		return nil
	}
	return p.replayedHoles(basis)
}

// retriableIfRepairPending returns code, or a retriable one if the repair of a hole may change it.
func (p *Partition) retriableIfRepairPending(code kerr.Code, holes []*seglog.HoleError) kerr.Code {
	if slices.ContainsFunc(holes, p.awaitsRepair) {
		return kerr.NotEnoughReplicas
	}
	return code
}

// checkAgainstDamage returns the verdict on a producer's batch, and replaces one that a hole may have caused.
// A batch is never acknowledged as the duplicate of a damaged batch, because the damage may be in its
// sequence.
func (p *Partition) checkAgainstDamage(id int64, verdict replica.Verdict) replica.Verdict {
	if verdict.Code != kerr.None {
		return replica.Verdict{Code: p.retriableIfRepairPending(verdict.Code, p.holesOfProducer(id))}
	}
	if !verdict.Duplicate {
		return verdict
	}
	for _, hole := range p.replayedHoles(verdict.Base) {
		if hole.First <= verdict.Base && verdict.Base < hole.Next {
			return replica.Verdict{
				Code: p.retriableIfRepairPending(kerr.OutOfOrderSequenceNumber, []*seglog.HoleError{hole}),
			}
		}
	}
	return verdict
}

// checkMarker is replica.Producers.CheckMarker. A coordinator epoch outlasts the producer's batches, so any
// replayed hole may be the cause of a refusal.
func (p *Partition) checkMarker(v batch.View, coordinatorEpoch int32, version int8) kerr.Code {
	code := p.producers.CheckMarker(v.ProducerID(), v.ProducerEpoch(), coordinatorEpoch, version)
	if code != kerr.None {
		basis, _ := p.producers.Basis(v.ProducerID())
		code = p.retriableIfRepairPending(code, p.replayedHoles(basis))
	}
	return code
}

// isDeletedDamage reports whether a header belongs to a hole before the log start. No repair will correct it,
// so it is never applied.
func isDeletedDamage(log *seglog.Log, v batch.View) bool {
	return v.LastOffset() < log.LocalStart() && log.InHole(v.BaseOffset())
}
