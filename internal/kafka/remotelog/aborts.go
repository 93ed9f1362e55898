package remotelog

import (
	"sort"

	"github.com/kalda/kalda/internal/core/tier"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
)

// spanAborts describes the transactions that began before some offset and were aborted within a span.
type spanAborts struct {
	list []seglog.AbortedTxn
	// Every transaction that began before this offset has ended by the span's end.
	stable batch.Offset
}

type spanKey struct {
	segment  [16]byte
	from, to batch.Offset
}

// abortsBefore returns the transactions that began before offset o and are aborted in a span.
func (l *layout) abortsBefore(span tier.Span, o batch.Offset) (a spanAborts) {
	first := sort.Search(len(l.aborted), func(i int) bool { return l.aborted[i].Last >= span.From })
	for _, txn := range l.aborted[first:] {
		if txn.Last >= span.To || a.stable >= o {
			break
		}
		a.stable = max(a.stable, txn.LastStable)
		if txn.First < o {
			a.list = append(a.list, txn)
		}
	}
	if span.Whole() {
		a.stable = max(a.stable, l.firstOpen)
	}
	return a
}

// inheritedAborts returns the result of abortsBefore for the span's first offset. The results have their own
// cache, because the layouts of all the segments that one transaction covers may not fit into the layout
// cache together.
func (rd reader) inheritedAborts(span tier.Span, ahead bool) (spanAborts, error) {
	const entryBytes = 32
	t, s := rd.t, &span.Segment.Segment
	if state, _ := t.layouts.get(s.ID, nil); state.value != nil {
		return state.value.abortsBefore(span, span.From), nil
	}
	return t.inherited.getOrLoad(rd.r, &loader[spanKey, spanAborts]{
		keys: []spanKey{{s.ID, span.From, span.To}}, sizes: []int64{entryOverhead}, ahead: ahead,
		load: func(int) []cached[spanAborts] {
			l := &layout{}
			_, indexes, err := t.readObjects(s)
			if err == nil {
				err = l.readTransactions(s, indexes)
			}
			if err != nil {
				return []cached[spanAborts]{{err: t.readFailure(rd.r, s, err)}}
			}
			a := l.abortsBefore(span, span.From)
			return []cached[spanAborts]{{value: a, size: int64(entryBytes * cap(a.list))}}
		},
	}, rd.mayLoad)
}

// prefetchAborts starts to load the inherited aborts of n segments from offset o on.
func (rd reader) prefetchAborts(o batch.Offset, n int) {
	for span := range rd.Spans(o) {
		if n == 0 || span.From >= rd.LocalStart {
			return
		}
		if !span.NoAborts {
			_, _ = rd.inheritedAborts(span, true) // A failure matters only once the search gets there.
			n--
		}
	}
}

// aborted lists the aborted transactions that overlap a span's offsets before to. A transaction is indexed in
// the segment that holds its marker, so the search continues through later segments, and then the local log,
// until every transaction that began before offset to is known to have ended.
func (rd reader) aborted(span tier.Span, l *layout, to batch.Offset) (list []seglog.AbortedTxn, err error) {
	own := l.abortsBefore(span, to)
	list, stable, searched := own.list, own.stable, 0
	for stable < to && span.To < rd.LocalStart {
		if span, err = rd.spanAt(span.To); err != nil {
			return nil, err
		}
		if span.NoAborts {
			continue
		}
		later, err := rd.inheritedAborts(span, false)
		if err != nil {
			rd.prefetchAborts(span.To, min(searched, maxSegmentsAhead))
			return nil, err
		}
		searched++
		for _, txn := range later.list {
			if txn.First < to {
				list = append(list, txn)
			}
		}
		stable = later.stable
	}
	if stable >= to {
		return list, nil
	}
	local, err := rd.r.Log().Aborted(span.To, to)
	if rd.r.LocalStart() > span.To {
		return nil, seglog.ErrChanged
	}
	return append(list, local...), err
}
