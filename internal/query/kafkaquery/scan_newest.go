package kafkaquery

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/kalda/kalda/internal/format/ident"
)

// A log can only be read forward. So Newest reads each partition in windows, each of which ends where the
// previous one began.
const (
	windowBytes     = 4 << 20 // what windows grow to
	maxWindowBytes  = 4 * windowBytes
	firstFetchBytes = 64 << 10 // while the size of the records is not known
	// frontierRecords is how many of a window's first records estimate the time of the records before it. With
	// only one, a single wrong timestamp would make the rest of the partition seem old.
	frontierRecords = 16
	// sampleWindow is the first window of a brief scan of so many partitions that each has few of the hits.
	sampleWindow = 4
)

type hit[T any] struct {
	offset, timestamp int64
	item              T
}

// backwardReader is the state of one partition in Newest.
type backwardReader[T any] struct {
	*Range
	hits           []hit[T] // by rising offset; all matches from Range.End on
	frontier       int64    // the estimated time of the newest unread record
	window         int64    // offsets
	bytesPerOffset float64  // 0 if not known
	closed         bool     // it has failed, or has given back a hit
}

// Newest returns what keep makes of the newest count records that it accepts, newest first. A record is valid
// only during the call of keep, which may also see records that are not returned.
//
// It always reads on in the partition whose unread records seem newest, and ends when none can be newer than
// the hits. Timestamps decide only between partitions: within one, a lower offset counts as older. So the
// hits of a partition are always all its matches from some offset on, which becomes the End of its range.
func Newest[T any](
	ctx context.Context, s *Scan, count int, keep func(ident.TopicPartition, *Record) (T, bool),
) []T {
	window := int64(count)
	if s.isBrief && 2*len(s.Ranges) >= count {
		window = sampleWindow
	}
	readers := make([]*backwardReader[T], len(s.Ranges))
	for i := range readers {
		readers[i] = &backwardReader[T]{Range: &s.Ranges[i], frontier: math.MaxInt64, window: window}
	}
	// MaxBytes applies only after a whole window with records, so that repeated scans reach the end.
	for found, advanced := 0, false; !s.Limited; {
		next := newestUnread(readers)
		if next == nil || found == count && next.frontier <= oldestHit(readers).hits[0].timestamp {
			break
		}
		s.Limited = advanced && s.Bytes >= s.MaxBytes
		if s.Limited {
			break
		}
		end, records, before := next.End, s.Records, len(next.hits)
		if err := next.readWindow(ctx, s, count, keep); err != nil {
			next.closed = true
			s.recordFailure(ctx, next.TopicPartition, err)
		}
		advanced = advanced || next.End < end && s.Records > records
		for found += len(next.hits) - before; found > count; found-- {
			r := oldestHit(readers)
			r.End, r.closed, r.hits = r.hits[0].offset+1, true, slices.Clone(r.hits[1:])
		}
	}
	var hits []hit[T]
	for _, r := range readers {
		slices.Reverse(r.hits)
		hits = append(hits, r.hits...)
	}
	slices.SortStableFunc(hits, func(a, b hit[T]) int { return cmp.Compare(b.timestamp, a.timestamp) })
	items := make([]T, len(hits))
	for i, h := range hits {
		items[i] = h.item
	}
	return items
}

func newestUnread[T any](readers []*backwardReader[T]) (newest *backwardReader[T]) {
	for _, r := range readers {
		if !r.closed && r.Start < r.End && (newest == nil || r.frontier > newest.frontier) {
			newest = r
		}
	}
	return newest
}

// oldestHit returns the reader whose first hit is the oldest.
func oldestHit[T any](readers []*backwardReader[T]) (oldest *backwardReader[T]) {
	for _, r := range readers {
		if len(r.hits) > 0 && (oldest == nil || r.hits[0].timestamp < oldest.hits[0].timestamp) {
			oldest = r
		}
	}
	return oldest
}

// readWindow reads the offsets just below End, and lowers End. If they hold far more bytes than expected, or
// more than the scan's limit leaves, it only shrinks the window. It keeps count+1 hits at most: the extra one
// makes Newest give a hit back, which raises End above those that were dropped here.
func (b *backwardReader[T]) readWindow(
	ctx context.Context, s *Scan, count int, keep func(ident.TopicPartition, *Record) (T, bool),
) error {
	if b.bytesPerOffset > 0 {
		b.window = int64(max(1, min(float64(b.window), float64(s.MaxBytes-s.Bytes)/b.bytesPerOffset)))
	}
	var hits []hit[T]
	start, frontier, seen := max(b.Start, b.End-b.window), int64(math.MinInt64), 0
	r := s.newReader(Range{b.TopicPartition, start, b.End}, func(rec *Record) bool {
		seen++
		if seen <= frontierRecords {
			start, frontier = min(start, rec.Offset), max(frontier, rec.Timestamp)
		}
		if item, ok := keep(b.TopicPartition, rec); ok {
			hits = append(hits[max(0, len(hits)-count):], hit[T]{rec.Offset, rec.Timestamp, item})
		}
		return true
	})
	r.rewindTo = &b.Start
	for r.next < b.End {
		expected := b.bytesPerOffset * float64(b.End-r.next)
		exceedsLimit := r.bytes > 0 && expected > float64(s.MaxBytes-s.Bytes)
		if (r.bytes > maxWindowBytes || exceedsLimit) && b.window > 1 {
			b.window = max(1, min(b.window/2, r.next-start))
			return nil
		}
		size := float64(firstFetchBytes)
		if b.bytesPerOffset > 0 {
			size = min(fetchBytes, expected+firstFetchBytes/8)
		}
		if err := s.readOnce(ctx, b.TopicPartition, r, int32(size)); err != nil {
			return err
		}
		b.bytesPerOffset = float64(r.bytes) / float64(max(1, r.next-start))
	}
	if seen > 0 {
		b.frontier = frontier
	}
	b.window = max(1, int64(min(4*float64(b.End-start), windowBytes/b.bytesPerOffset, math.MaxInt64/2)))
	b.End, b.hits = start, append(hits, b.hits...)
	return nil
}
