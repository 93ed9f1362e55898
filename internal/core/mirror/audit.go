package mirror

import (
	"cmp"
	"iter"
	"maps"
	"math"
	"slices"
)

// maxAuditKeys bounds the keys that an Audit holds at a time, at about 200 bytes each.
const maxAuditKeys = 250_000

// Audit finds out whether a copy has missed a tombstone or a transaction marker. Both logs may grow and be
// compacted meanwhile.
//
// It reads them side by side, and collects the suspects: keys of which only one side has a record. Most are
// cleared by a later record that both have. If some remain, it reads the logs again, and compares what a
// consumer would hold for those keys. Too many suspects are divided among several such rounds.
type Audit struct {
	Source, Copy  Log
	ProducerShift int64 // what the copy adds to producer ids
	MaxKeys       int   // 0 for the default
}

// Run returns a Stop if the copy differs, and an error if a log could not be read.
func (a Audit) Run() (*Stop, error) {
	for first := keyHash(0); ; {
		s := &suspects{
			keys: map[keyHash]bool{}, first: first, last: math.MaxUint64, limit: cmp.Or(a.MaxKeys, maxAuditKeys),
			open: map[int64]openTransaction{},
		}
		stop, err := a.findSuspects(s)
		if stop == nil && err == nil && len(s.keys) > 0 {
			stop, err = a.compareKeys(s.keys)
		}
		if stop != nil || err != nil || s.last == math.MaxUint64 {
			return stop, err
		}
		first = s.last + 1
	}
}

// suspects are the keys of one round, whose hashes lie between first and last.
type suspects struct {
	keys        map[keyHash]bool
	first, last keyHash
	limit       int
	open        map[int64]openTransaction // the copy's, by producer
	stop        *Stop                     // for a marker that only the source has
}

type openTransaction struct {
	offset    int64 // of its first record
	compacted bool  // The source lacks that record, so the transaction has ended there.
}

func (s *suspects) add(key keyHash) {
	if key >= s.first && key <= s.last {
		s.keys[key] = true
	}
	for len(s.keys) > s.limit {
		s.last = s.first + (s.last-s.first)/2
		maps.DeleteFunc(s.keys, func(key keyHash, _ bool) bool { return key > s.last })
	}
}

// onCopied takes a record of the copy.
func (s *suspects) onCopied(e entry, inSource bool) {
	if e.isMarker() {
		delete(s.open, e.producer)
		return
	}
	if _, isOpen := s.open[e.producer]; e.transactional && !isOpen {
		s.open[e.producer] = openTransaction{offset: e.offset, compacted: !inSource}
	}
	if !inSource {
		s.add(e.key)
	} else if !e.transactional {
		delete(s.keys, e.key)
	}
}

// onPassed takes a record of the source in whose place the copy has a gap.
func (s *suspects) onPassed(e entry) {
	if t, isOpen := s.open[e.producer]; isOpen && e.isMarker() {
		s.stop = missedMarker(t.offset)
	}
	if e.kind == tombstoneEntry {
		s.add(e.key)
	}
}

func (a Audit) findSuspects(s *suspects) (*Stop, error) {
	source, copied := &scan{log: a.Source, shift: a.ProducerShift}, &scan{log: a.Copy}
	next, release := iter.Pull(source.entries)
	defer release()
	theirs, more := next()
	for ours := range copied.entries {
		for ; more && theirs.offset < ours.offset; theirs, more = next() {
			s.onPassed(theirs)
		}
		if source.err != nil {
			return nil, source.err
		}
		inSource := more && theirs.offset == ours.offset
		s.onCopied(ours, inSource)
		if inSource {
			theirs, more = next()
		}
	}
	for ; more && copied.err == nil; theirs, more = next() {
		if theirs.offset < copied.bounds.HighWatermark {
			s.onPassed(theirs)
		} else if theirs.isMarker() { // It has yet to be copied.
			delete(s.open, theirs.producer)
		}
	}
	if err := cmp.Or(source.err, copied.err); err != nil {
		return nil, err
	}
	for _, producer := range slices.Sorted(maps.Keys(s.open)) {
		t := s.open[producer]
		if t.compacted && t.offset >= source.bounds.LogStart && t.offset < source.bounds.HighWatermark {
			return missedMarker(t.offset), nil
		}
	}
	return s.stop, nil
}

func missedMarker(offset int64) *Stop {
	return Stopf(CauseCompacted, "compaction on the source has made the copy miss the marker of the transaction at offset %d", offset)
}

func (a Audit) compareKeys(keys map[keyHash]bool) (*Stop, error) {
	source, copied := &scan{log: a.Source}, &scan{log: a.Copy}
	theirs := source.table(keys)
	ours := copied.table(keys)
	if err := cmp.Or(source.err, copied.err); err != nil {
		return nil, err
	}
	start := max(source.bounds.LogStart, copied.bounds.LogStart)
	end := min(source.bounds.HighWatermark, copied.bounds.HighWatermark)
	differing, example := 0, int64(math.MaxInt64)
	for key := range keys {
		original, held := theirs[key].valueOffset(start), ours[key].valueOffset(start)
		changedSince := max(theirs[key].committedAt, ours[key].committedAt) >= end
		if original != held && !changedSince {
			differing++
			example = min(example, max(original, held))
		}
	}
	if differing == 0 {
		return nil, nil
	}
	return Stopf(CauseCompacted, "compaction on the source has made the copy miss tombstones or transaction markers, so it differs in at least %d of its keys, such as that of offset %d",
		differing, example), nil
}
