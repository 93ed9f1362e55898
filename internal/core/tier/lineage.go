package tier

import (
	"cmp"
	"iter"
	"slices"
	"sort"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/tiering"
)

// Lineage is a replica's log together with the remote segments of its partition.
type Lineage struct {
	Segments Segments
	Epochs   []tiering.EpochStart // the log's, ascending
	// LogStart <= LocalStart <= LogEnd. Offsets before LocalStart are only in the remote tier.
	LogStart, LocalStart, LogEnd batch.Offset
}

// Span is a range of offsets in which a segment has the log's records.
type Span struct {
	*Segment
	From, To batch.Offset
}

// Whole reports whether the segment agrees with the log up to its end. Otherwise the rest of it, and its
// producer snapshot, belong to records that the log does not have.
func (s Span) Whole() bool { return s.To == s.End }

// epochRange returns the offsets of the ith of epochs, in a log or segment that ends at end.
func epochRange(epochs []tiering.EpochStart, i int, end batch.Offset) (from, to batch.Offset) {
	if i+1 < len(epochs) {
		end = min(end, epochs[i+1].Start)
	}
	return epochs[i].Start, end
}

// rangeOfEpoch is epochRange by the epoch's number. The range is empty if the epoch is absent.
func rangeOfEpoch(epochs []tiering.EpochStart, epoch batch.Epoch, end batch.Offset) (from, to batch.Offset) {
	i, found := slices.BinarySearchFunc(epochs, epoch, func(e tiering.EpochStart, epoch batch.Epoch) int {
		return cmp.Compare(e.Epoch, epoch)
	})
	if !found {
		return 0, 0
	}
	return epochRange(epochs, i, end)
}

// EpochAt returns the epoch of offset o, or -1 if epochs begin after it.
func EpochAt(epochs []tiering.EpochStart, o batch.Offset) batch.Epoch {
	i := sort.Search(len(epochs), func(i int) bool { return epochs[i].Start > o })
	if i == 0 {
		return -1
	}
	return epochs[i-1].Epoch
}

// agreedEnd returns the offset up to which a segment is known to have the log's records.
func (l *Lineage) agreedEnd(s *Segment) batch.Offset {
	for i, e := range slices.Backward(s.Epochs) {
		from, to := epochRange(s.Epochs, i, s.End)
		logFrom, logTo := rangeOfEpoch(l.Epochs, e.Epoch, l.LogEnd)
		if max(from, logFrom) < min(to, logTo) {
			return min(to, logTo)
		}
	}
	return s.Start
}

// SpanAt returns the best span that begins at offset o: a whole one if possible, and then the longest.
func (l *Lineage) SpanAt(o batch.Offset) (best Span, found bool) {
	for s := range l.Segments.Holding(o) {
		span := Span{s, o, l.agreedEnd(s)}
		if span.To <= o {
			continue
		}
		if !found || span.isBetterThan(best) {
			best, found = span, true
		}
	}
	return best, found
}

// isBetterThan compares spans that begin at the same offset. A whole one is better, and then a longer one.
func (s Span) isBetterThan(other Span) bool {
	if s.Whole() != other.Whole() {
		return s.Whole()
	}
	return s.To > other.To
}

// Spans iterates over spans that do not overlap, from offset o on. It skips offsets that no segment has.
func (l *Lineage) Spans(o batch.Offset) iter.Seq[Span] {
	return func(yield func(Span) bool) {
		for list := l.Segments.list; ; {
			if span, found := l.SpanAt(o); found {
				o = span.To
				if !yield(span) {
					return
				}
			} else if next := firstAfter(list, o); next < len(list) {
				o = list[next].Start
			} else {
				return
			}
		}
	}
}

// Copied iterates over the unbroken run of spans from the local start on, up to its last whole one. Later
// ones are copied again, so that a follower can restore from the newest.
func (l *Lineage) Copied() iter.Seq[Span] {
	var run []Span
	whole := 0
	for span, found := l.SpanAt(l.LocalStart); found; span, found = l.SpanAt(span.To) {
		run = append(run, span)
		if span.Whole() {
			whole = len(run)
		}
	}
	return slices.Values(run[:whole])
}

// CopiedEnd returns the offset up to which the local log has been copied. The next copy is of the segment
// that holds it.
func (l *Lineage) CopiedEnd() batch.Offset {
	end := l.LocalStart
	for span := range l.Copied() {
		end = span.To
	}
	return end
}

// SinceLastWhole returns the last segment that agrees with the log up to its own end, if there is one, and
// the spans from there, or from the log start, to the log's end. ok is false if they leave a gap.
func (l *Lineage) SinceLastWhole() (whole *Segment, rest []Span, ok bool) {
	at, unbroken := l.LogStart, true
	for span := range l.Spans(at) {
		if span.Whole() {
			whole, rest, unbroken = span.Segment, nil, true
		} else {
			rest, unbroken = append(rest, span), unbroken && span.From == at
		}
		at = span.To
	}
	return whole, rest, unbroken && at == l.LogEnd
}

// FirstAvailable returns the first offset from the log start on that either tier has.
func (l *Lineage) FirstAvailable() batch.Offset {
	for span := range l.Spans(l.LogStart) {
		return min(span.From, l.LocalStart)
	}
	return l.LocalStart
}

// Size returns the bytes and the number of the spans from the log start on.
func (l *Lineage) Size() (bytes int64, segments int) {
	for span := range l.Spans(l.LogStart) {
		bytes, segments = bytes+span.bytes(), segments+1
	}
	return bytes, segments
}

// bytes estimates the span's share of its segment. Replicas roll at different offsets, so segments overlap
// after a change of leader, and their whole sizes would count records twice.
func (s Span) bytes() int64 {
	return int64(float64(s.Size) * (float64(s.To-s.From) / float64(s.End-s.Start)))
}

// MissingEpochs returns the epochs that the log lacks between its start and its first epoch, as far as remote
// segments tell them. A log lacks them after its epoch file was rebuilt from the local batches.
func (l *Lineage) MissingEpochs() (missing []tiering.EpochStart) {
	if len(l.Epochs) == 0 {
		return nil
	}
	for first := l.Epochs[0]; first.Start > l.LogStart; first = missing[0] {
		s := l.predecessor(first)
		if s == nil {
			break
		}
		var earlier []tiering.EpochStart
		for i, e := range s.Epochs {
			if from, to := epochRange(s.Epochs, i, first.Start); from < to {
				earlier = append(earlier, e)
			}
		}
		if len(missing) > 0 && earlier[len(earlier)-1].Epoch == first.Epoch {
			missing = missing[1:]
		}
		missing = append(earlier, missing...)
	}
	return missing
}

// predecessor returns the segment that holds the offset before first, which is a log's earliest known record.
// One that also holds that record is certain. Otherwise the latest epoch wins: an earlier one at the same
// offset was cut off by an unclean election.
func (l *Lineage) predecessor(first tiering.EpochStart) (best *Segment) {
	bestEpoch := batch.Epoch(-1)
	for s := range l.Segments.Holding(first.Start - 1) {
		switch epoch := EpochAt(s.Epochs, first.Start-1); {
		case epoch < 0 || epoch > first.Epoch:
		case s.End > first.Start && EpochAt(s.Epochs, first.Start) == first.Epoch:
			return s
		case epoch > bestEpoch:
			best, bestEpoch = s, epoch
		}
	}
	return best
}
