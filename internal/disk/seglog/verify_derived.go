package seglog

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"slices"
	"sort"
	"syscall"

	"github.com/kalda/kalda/internal/disk/segscan"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// Loading a log compares its epoch file and transaction indexes with the batches. If the log was truncated
// but one of these files was not, the file disagrees with the batches at a change of leader epoch or in its
// last entry. Only those places are checked, which takes a few reads.

// ignoreDamage returns nil for damaged bytes, unreadable sectors and missing files, and otherwise err. Damage
// proves nothing about a derived file, and must not keep the rest of the log from being served.
func ignoreDamage(err error) error {
	if errors.Is(err, ErrCorrupt) || errors.Is(err, syscall.EIO) || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// verify checks that the first and the last batch of each epoch in the epoch cache have that epoch in
// their headers, and rebuilds the cache from the batches if not. Epochs never decrease in a log, so the
// batches in between need no check.
//
// The older epochs cannot be checked later. A file that outlived a truncation can be wrong in one old entry
// and right in all that follow, and EndOffsetForEpoch tells a follower where to truncate without a lock or a
// read.
func (a epochAudit) verify() error {
	start, end, segs := a.start, a.end, a.segs
	probes := []batch.Offset{start}
	for _, e := range a.epochs.entries() {
		probes = append(probes, e.Start-1, e.Start)
	}
	probes = slices.DeleteFunc(append(probes, end-1), func(o batch.Offset) bool { return o < start || o >= end })
	slices.Sort(probes)
	var cursor batchCursor
	defer cursor.close()
	for _, o := range slices.Compact(probes) {
		s := segs[max(floorSegment(segs, o), 0)]
		hd, ok, err := cursor.batchAt(s, o)
		if err := ignoreDamage(err); err != nil {
			return err
		}
		first, last := a.epochs.epochAt(max(hd.Base, start)), a.epochs.epochAt(hd.Last)
		agrees := hd.Epoch == first && hd.Epoch == last
		if !ok || hd.Epoch < 0 || agrees {
			continue
		}
		if damaged, err := a.hasDamagedEpoch(s, &hd); err != nil {
			return err
		} else if !damaged {
			a.log.dir.warn("the leader epoch file disagrees with the batches: rebuilding it", "file", a.log.filePath(logdir.FileEpochs),
				"offset", hd.Base, "epochInFile", last, "epochInBatch", hd.Epoch)
			return a.rebuildAll()
		}
	}
	return nil
}

// hasDamagedEpoch reports whether a batch that contradicts the epoch file is itself wrong: it is damaged, or
// its epoch is later than epochLimit. In that case the epoch file must be kept. A rebuild could lose that
// batch's real epoch. If this replica then became the leader, its followers would truncate good copies.
func (a epochAudit) hasDamagedEpoch(s *segment, hd *segscan.Header) (bool, error) {
	if entry, err := s.readIntact(hd.Last); entry == nil || hd.Last >= a.end {
		return true, ignoreDamage(err)
	}
	limit, err := a.epochLimit()
	return hd.Epoch > limit, err
}

// verifyTxnIndexes empties each transaction index that names an abort marker which the log does not have, and
// makes the owner replay its segment.
func (ld *loader) verifyTxnIndexes() error {
	l := ld.log
	segs := l.segments()
	for i, s := range segs {
		if !s.txn.fileExists {
			continue
		}
		next := l.EndOffset()
		if i+1 < len(segs) {
			next = segs[i+1].base
		}
		stale, err := ld.hasStaleAborts(s, next)
		if err != nil {
			return err
		}
		if stale {
			l.dir.warn("the transaction index disagrees with the batches: rebuilding it", "file", s.filePath(logdir.SuffixTxnIndex))
			if err := ld.discardTxnIndex(s); err != nil {
				return err
			}
		}
	}
	return nil
}

// discardTxnIndex empties a segment's transaction index, for the owner's next replay to fill.
func (ld *loader) discardTxnIndex(s *segment) error {
	if err := ld.log.dropSnapshotsAfter(s.base); err != nil {
		return err
	}
	return s.txn.truncateTo(s, s.base)
}

// hasStaleAborts reports whether the transaction index of s names an abort marker that the log does not have.
// next is the offset at which s ends. It checks only the last entry, and the entries on both sides of each
// change of epoch.
func (ld *loader) hasStaleAborts(s *segment, next batch.Offset) (bool, error) {
	all, err := s.txn.load(s)
	s.txn.setEntries(nil, false)
	if err != nil || len(all) == 0 {
		return false, err
	}
	if all[len(all)-1].Last >= next {
		return true, nil
	}
	var probes []int
	for _, e := range ld.log.epochs.entries() {
		if e.Start >= s.base && e.Start < next {
			i := sort.Search(len(all), func(i int) bool { return all[i].Last >= e.Start })
			probes = append(probes, max(i-1, 0), min(i, len(all)-1))
		}
	}
	for _, i := range slices.Compact(append(probes, len(all)-1)) {
		if stale, err := s.contradictsAbort(all[i]); stale || err != nil {
			return stale, err
		}
	}
	return false, nil
}

// contradictsAbort reports whether an intact batch holds the offset of t's marker, but is not an abort marker
// of t's producer.
func (s *segment) contradictsAbort(t AbortedTxn) (bool, error) {
	entry, err := s.readIntact(t.Last)
	v := batch.View(entry)
	if v == nil || batch.IsLegacy(v) || v.BaseOffset() > t.Last {
		return false, ignoreDamage(err)
	}
	return !v.Control() || v.ProducerID() != t.ProducerID || isCommitMarker(v), nil
}

// isCommitMarker reports whether a control batch commits a transaction. The key of its record holds a version
// and a type, of two bytes each, and type 1 is a commit.
func isCommitMarker(v batch.View) bool {
	records, err := v.Records(nil)
	if err != nil {
		return false
	}
	defer records.Close()
	var r batch.Record
	return records.Next(&r) && len(r.Key) >= 4 && binary.BigEndian.Uint16(r.Key[2:]) == 1
}
