package seglog

import (
	"math"

	"github.com/kalda/kalda/internal/disk/segscan"
	"github.com/kalda/kalda/internal/format/batch"
)

// epochAudit compares a log's epoch cache with the headers of its batches, and rebuilds the cache from them.
// It changes no other part of the log, and is valid only while its creator holds the log's mu.
type epochAudit struct {
	log        *Log
	epochs     *epochCache
	segs       segmentList
	start, end batch.Offset // the log's LocalStart and EndOffset
}

func newEpochAudit(l *Log) epochAudit {
	return epochAudit{
		log: l, epochs: &l.epochs, start: l.LocalStart(), end: l.EndOffset(), segs: l.segments(),
	}
}

// rebuildSynced reads the epochs from the batch headers before the recovery point. The scan during
// recovery adds the epochs of the later batches.
func (a epochAudit) rebuildSynced() error {
	return a.segs.visitEpochs(func(hd *segscan.Header) {
		if hd.Last < a.log.RecoveryPoint() && hd.Epoch > a.epochs.latest() {
			a.epochs.assign(hd.Epoch, hd.Base)
		}
	})
}

// rebuildAll replaces the epochs with those in all batch headers. No checksum covers a batch's epoch,
// so two kinds of batches are ignored as damaged: a batch whose epoch is later than epochLimit, and a batch
// whose epoch is later than the next batch's and is not confirmed by the epoch file.
func (a epochAudit) rebuildAll() error {
	var rebuilt epochCache
	previous := EpochEntry{Epoch: NoEpoch}
	maxEpoch, err := a.epochLimit()
	if err != nil {
		return err
	}
	// acceptPrevious adds the epoch of the previous batch to rebuilt, unless the next batch shows that this
	// epoch is damaged. The next batch then becomes the previous one.
	acceptPrevious := func(next EpochEntry) {
		outlier := previous.Epoch > next.Epoch && next.Epoch >= rebuilt.latest() &&
			previous.Epoch != a.epochs.epochAt(previous.Start)
		if previous.Epoch > rebuilt.latest() && !outlier {
			rebuilt.assign(previous.Epoch, previous.Start)
		}
		previous = next
	}
	err = a.segs.visitEpochs(func(hd *segscan.Header) {
		if hd.Epoch <= maxEpoch {
			acceptPrevious(EpochEntry{Epoch: hd.Epoch, Start: hd.Base})
		}
	})
	if err != nil {
		return err
	}
	acceptPrevious(EpochEntry{Epoch: maxEpoch})
	rebuilt.truncateStart(a.start)
	a.epochs.set(rebuilt.entries())
	a.log.queueForCheckpoint()
	return nil
}

// epochLimit returns the latest epoch that the log can have. If at most one batch contradicts the epoch file,
// the result is the file's latest epoch, because one damaged batch is more likely than an outdated file.
// Otherwise it is the later of that epoch and the last batch's epoch.
func (a epochAudit) epochLimit() (batch.Epoch, error) {
	latest := a.epochs.latest()
	if latest == NoEpoch {
		return math.MaxInt32, nil
	}
	contradictions, last := 0, NoEpoch
	err := a.segs.visitEpochs(func(hd *segscan.Header) {
		last = hd.Epoch
		if hd.Last >= a.start && last != a.epochs.epochAt(hd.Last) {
			contradictions++
		}
	})
	if contradictions > 1 {
		return max(latest, last), err
	}
	return latest, err
}

// visitEpochs calls fn with the header of every readable batch that has a leader epoch.
func (segs segmentList) visitEpochs(fn func(*segscan.Header)) error {
	for _, s := range segs {
		if err := s.visitEpochs(fn); err != nil {
			return err
		}
	}
	return nil
}

// visitEpochs continues after damage, and changes nothing. A misplaced batch is taken to follow its
// predecessor without a gap.
func (s *segment) visitEpochs(fn func(*segscan.Header)) error {
	r, err := s.newReader(segscan.Lengths)
	if err != nil {
		return err
	}
	defer r.close()
	info, err := r.file.Stat() // The segment may not be loaded yet.
	if err != nil {
		return err
	}
	r.Size = info.Size()
	for h := &r.Header; ; {
		switch {
		case r.Next():
		case r.Stop == segscan.NoDamage:
			return r.err()
		case r.Stop == segscan.Misplaced:
			h.Base, h.Last = r.End, r.End+h.Offsets()-1
			r.Pos, r.End = h.EndPos(), h.Last+1
		default:
			if r.Pos, err = segscan.FindIntact(r.file, r.Pos+1, r.Size); r.Pos < 0 {
				return err
			}
			continue
		}
		if h.Epoch >= 0 {
			fn(h)
		}
	}
}

// verifyAfterRepair verifies the epochs after a splice. If an epoch began inside the hole and was not yet in
// the epoch file, recovery has missed that epoch or recorded too late a start for it.
func (a epochAudit) verifyAfterRepair() error {
	before := a.epochs.entries()
	err := a.verify()
	if n := len(before); n > 0 && before[n-1].Start == a.end { // A leader's epoch may have no batch yet.
		a.epochs.assign(before[n-1].Epoch, before[n-1].Start)
	}
	return err
}
