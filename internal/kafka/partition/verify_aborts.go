package partition

import (
	"slices"
	"sync"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
)

// A transaction index that was deleted, emptied or cut short looks like one with fewer aborts. Only the
// batches tell the difference, and reading them all would make a start too slow. So the index is verified for
// the offsets that a reader asks about: their headers are read, and the later ones up to the markers of their
// transactions. If an abort marker has no entry, its segment is replayed.
//
// Markers that this run has appended or replayed need no check, because their entries stay in memory. A
// consumer at the end of the log therefore pays nothing, and one that reads older records pays for one pass
// over their headers, which later readers share.

// maxTxnScans is how many separate ranges of a log are remembered as verified.
const maxTxnScans = 16

// verifiedAborts records for which offsets the transaction indexes are known to be complete. It is replaced
// whenever the producers are loaded, as after a truncation or a repair.
type verifiedAborts struct {
	replayedFrom batch.Offset // This run has indexed the markers from this offset on.

	mu    sync.Mutex
	scans []*replica.TxnScan // immutable; the latest is last
}

// scanThrough returns the scan that has come furthest among those that have reached offset o, or nil.
func (a *verifiedAborts) scanThrough(o batch.Offset) (best *replica.TxnScan) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.scans {
		if s.From <= o && o <= s.Next && (best == nil || s.Next > best.Next) {
			best = s
		}
	}
	return best
}

// remember adds a scan in place of those that it covers.
func (a *verifiedAborts) remember(scan *replica.TxnScan) {
	a.mu.Lock()
	defer a.mu.Unlock()
	covered := func(s *replica.TxnScan) bool { return scan.From <= s.From && s.Next <= scan.Next }
	a.scans = append(slices.DeleteFunc(a.scans, covered), scan)
	if len(a.scans) > maxTxnScans {
		a.scans = slices.Delete(a.scans, 0, 1)
	}
}

// suffices reports whether a scan has verified its offsets before end.
func (a *verifiedAborts) suffices(scan *replica.TxnScan, end batch.Offset) bool {
	return scan.Next >= a.replayedFrom || scan.Decides(end)
}

// verifyAbortsOfSlice is VerifyAborts for a slice that was read between the offsets from and bound.
func (p *Partition) verifyAbortsOfSlice(s *seglog.Slice, from, bound batch.Offset) error {
	verified := p.producers.verified()
	indexedInThisRun := verified != nil && from >= verified.replayedFrom
	if s.Len() == 0 || indexedInThisRun {
		return nil
	}
	end, err := s.EndOffset()
	if err != nil {
		return err
	}
	if end > from {
		bound = min(bound, end)
	}
	return p.VerifyAborts(from, bound)
}

// VerifyAborts makes sure that the transaction indexes have every local marker that aborts a record between
// the offsets from and to. It returns seglog.ErrChanged if the log changes meanwhile.
func (p *Partition) VerifyAborts(from, to batch.Offset) error {
	if err := p.LoadProducers(); err != nil {
		return err
	}
	log, verified := p.Log(), p.producers.verified()
	first := log.FirstSegmentBase()
	if max(from, first) >= verified.replayedFrom {
		return nil
	}
	scan := verified.scanThrough(from)
	switch {
	case scan != nil && verified.suffices(scan, to):
		return nil
	case scan != nil && scan.Next >= first:
		scan = scan.Clone()
	case from < first && continuesRemoteTier(log):
		state, _, err := p.replayerOf(log).replayTo(first, nil)
		if err != nil {
			return err
		}
		scan = &replica.TxnScan{Next: first, Open: state.OpenTransactions()}
	default:
		scan = replica.NewTxnScan(from)
	}
	began := max(scan.Next, first)
	err := p.continueScan(log, verified, scan, to)
	replaced := p.Log() != log || !p.producers.isLoaded() || p.producers.verified() != verified
	if replaced || log.FirstSegmentBase() > began {
		return seglog.ErrChanged
	}
	if err == nil {
		verified.remember(scan)
	}
	return err
}

// continueScan reads headers until the scan suffices for the offsets before to, and restores the entries that
// it finds missing.
func (p *Partition) continueScan(
	log *seglog.Log, verified *verifiedAborts, scan *replica.TxnScan, to batch.Offset,
) (err error) {
	done := func(next batch.Offset) bool {
		scan.Next = next
		return verified.suffices(scan, to)
	}
	scan.Next, err = log.VisitHeadersUntil(scan.Next, done, func(v batch.View) error {
		if log.InHole(v.BaseOffset()) { // It may hide any marker, so the index knows better than the batches.
			clear(scan.Open)
			return nil
		}
		if !scan.Add(v) {
			return nil
		}
		if indexed, err := log.IsAbortIndexed(v.BaseOffset()); indexed || err != nil {
			return err
		}
		return p.restoreAborts(log, v.BaseOffset())
	})
	return err
}

// restoreAborts replays the segment of a marker, and completes its transaction index.
func (p *Partition) restoreAborts(log *seglog.Log, marker batch.Offset) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.removed || p.Log() != log {
		return seglog.ErrChanged
	}
	if indexed, err := log.IsAbortIndexed(marker); indexed || err != nil { // Another reader was first.
		return err
	}
	return log.RestoreAborts(marker, p.replayerOf(log).replayAborts)
}
