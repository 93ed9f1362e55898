package kafkaquery

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
)

// Range is the offsets of a partition from Start up to, but without, End.
type Range struct {
	ident.TopicPartition
	Start, End int64
}

// Scan reads ranges of records, one fetch at a time, until its context ends or it has read MaxBytes. A
// partition that fails is left unread, and the others continue.
type Scan struct {
	// Ranges is what has not been read. A scan from the oldest record raises each Start, and one from the
	// newest lowers each End. So another scan of the same Ranges neither repeats nor misses a record.
	Ranges   []Range
	MaxBytes int64
	Progress func() // if not nil, called after each fetch
	// Check, if not nil, is called before each fetch. Its first error fails all that is unread.
	Check func() error

	Bytes, Records int64 // read so far; bytes as stored
	Limited        bool  // the context or MaxBytes ended the scan

	fetch func(ctx context.Context, p ident.TopicPartition, offset int64, maxBytes int32) (fetched, error)
	close func()
	codec batch.Decompressor
	errs  []error
	// denied is the error of Check, or a broker's refusal of the topic.
	denied  error
	isBrief bool // it is a result of NewBriefScan
}

// NewScan prepares a scan, which must be closed.
func (c *Cluster) NewScan(ranges []Range, maxBytes int64) *Scan {
	return c.newScan(ranges, maxBytes, maxScanConnections)
}

// NewBriefScan is NewScan for an ordinary page, which keeps every record that it sees. More of those run at
// once, so it has only one buffer.
func (c *Cluster) NewBriefScan(ranges []Range, maxBytes int64) *Scan {
	s := c.newScan(ranges, maxBytes, 1)
	s.isBrief = true
	return s
}

func (c *Cluster) newScan(ranges []Range, maxBytes, connections int64) *Scan {
	f := &scanFetcher{
		cluster: c, maxOwn: connections, own: map[meta.NodeID]*connection{}, failed: map[meta.NodeID]error{},
	}
	return &Scan{
		Ranges: ranges, MaxBytes: maxBytes, fetch: f.fetch, close: f.close,
		codec: batch.Decompressor{MaxBytes: maxDecompressed, Gate: c.pool.gate},
	}
}

// Close releases the scan's connections.
func (s *Scan) Close() { s.close() }

// Unread counts the offsets that remain in Ranges.
func (s *Scan) Unread() (offsets int64) {
	for _, r := range s.Ranges {
		offsets += max(0, r.End-r.Start)
	}
	return offsets
}

// Err says which partitions failed, and what ended the scan for all of them.
func (s *Scan) Err() error { return errors.Join(s.denied, errors.Join(s.errs...)) }

// Oldest calls visit for the records of one partition after the other, in the order of their offsets, until
// visit returns false. A record is valid only during the call.
func (s *Scan) Oldest(ctx context.Context, visit func(ident.TopicPartition, *Record) bool) {
	for i := range s.Ranges {
		r := &s.Ranges[i]
		reader := s.newReader(*r, func(rec *Record) bool { return visit(r.TopicPartition, rec) })
		for r.Start < r.End {
			s.Limited = s.Limited || s.Bytes >= s.MaxBytes
			if s.Limited {
				return
			}
			err := s.readOnce(ctx, r.TopicPartition, reader, fetchBytes)
			r.Start = reader.next
			if reader.stopped {
				return
			}
			if err != nil {
				s.recordFailure(ctx, r.TopicPartition, err)
				break
			}
		}
	}
}

func (s *Scan) newReader(r Range, visit func(*Record) bool) *recordReader {
	return &recordReader{next: r.Start, end: r.End, codec: &s.codec, visit: func(rec *Record) bool {
		s.Records++
		return visit(rec)
	}}
}

func (s *Scan) recordFailure(ctx context.Context, p ident.TopicPartition, err error) {
	if ctx.Err() != nil {
		s.Limited = true
		return
	}
	if s.denied == nil {
		s.errs = append(s.errs, fmt.Errorf("partition %d: %w", p.Partition, err))
	}
}

var errNoProgress = errors.New("the leader sent no records")

// readOnce fetches at the reader's position and passes the records to it.
func (s *Scan) readOnce(ctx context.Context, p ident.TopicPartition, r *recordReader, maxBytes int32) error {
	if s.denied == nil && s.Check != nil {
		s.denied = s.Check()
	}
	if s.denied != nil {
		return s.denied
	}
	from := r.next
	f, err := s.fetch(ctx, p, from, maxBytes)
	if IsDenial(err) {
		s.denied = &access.Refusal{
			Status: http.StatusForbidden, Reason: "You lack the READ permission on topic " + p.Topic + ".",
		}
	}
	if err != nil {
		return err
	}
	s.Bytes += int64(len(f.batches))
	if err := r.readBatches(ctx, f); err != nil {
		return err
	}
	if s.Progress != nil {
		s.Progress()
	}
	switch {
	case r.next > from:
	case len(f.batches) == 0 && f.highWatermark >= r.end: // Compaction has removed the last records.
		r.next = r.end
	default:
		return errNoProgress
	}
	return nil
}

const (
	// maxScanConnections bounds the connections of one scan, each of which keeps a buffer for one fetch.
	maxScanConnections = 8
	// sharedFetchBytes is the largest fetch for which a scan does not open a connection.
	sharedFetchBytes = 128 << 10
)

// scanFetcher sends large fetches over connections of its own. These reuse their buffers, so that the heap
// does not grow with the bytes read, and they do not delay other pages.
type scanFetcher struct {
	cluster *Cluster
	maxOwn  int64
	own     map[meta.NodeID]*connection
	failed  map[meta.NodeID]error // so that a silent broker costs one timeout, not one for each partition
}

func (f *scanFetcher) fetch(
	ctx context.Context, p ident.TopicPartition, offset int64, maxBytes int32,
) (fetched, error) {
	leader := f.cluster.leaderOf(p)
	if err := f.failed[leader]; err != nil {
		return fetched{}, err
	}
	broker := f.cluster.broker(leader)
	l, isLink := broker.(*link)
	if isLink && maxBytes > sharedFetchBytes {
		buffers := f.cluster.pool.cfg.Memory.Of(memory.Console) / (2 * fetchBytes) // Two scans may run at once.
		if f.own[leader] == nil && int64(len(f.own)) < min(f.maxOwn, buffers) {
			f.own[leader] = l.newConnection(callTimeout)
			f.own[leader].reuseBuffer = true
		}
	}
	if client := f.own[leader]; client != nil && isLink {
		broker = client
	}
	return f.cluster.awaitRemote(p, offset, func() (fetched, error) {
		answer, err := fetchWithOutcomes(ctx, broker, newFetch(p, offset, maxBytes))
		if err != nil && !errors.As(err, new(kerr.Code)) { // A code concerns only this partition.
			f.failed[leader] = err
		}
		return answer, err
	})
}

func (f *scanFetcher) close() {
	for _, client := range f.own {
		client.close()
	}
}
