package fetch

import (
	"errors"
	"math/rand/v2"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// Clients older than Kafka 0.11 read message format 0 (Fetch v0 and v1) or 1 (v2 and v3). Converted records
// cannot be sent with sendfile, so the reply is kept small to save memory.
const (
	// recordBatchesSince is the first version whose replies hold record batches.
	recordBatchesSince = 4
	// replyLimitSince is the first version with a size limit for the whole reply. From this version on, a reply
	// includes its first message even if that exceeds the limits (KIP-74).
	replyLimitSince = 3
	// maxConvertedBytes bounds the total size of the converted messages in a reply. Only the first message may
	// exceed it.
	maxConvertedBytes = 2 << 20
	// maxSkippedBytes bounds how much of the log one conversion reads. It matters if the log has a long run of
	// transaction markers or of batches that compaction has emptied, which yield no messages.
	maxSkippedBytes = 16 << 20
	// conversionReadBytes is how much of the log is read at a time, unless one batch is larger.
	conversionReadBytes = 128 << 10
)

// firstPartitionToRead returns the index of the partition that is read first, and so gets its records even if
// the reply becomes full. Normally that is 0, because a client rotates the order of its partitions if
// together they can exceed the client's size limit. An old client does not know about maxConvertedBytes, so
// if that limit may apply, the partition is chosen at random.
func (q *fetch) firstPartitionToRead() int {
	if q.version >= recordBatchesSince || len(q.partitions) == 0 {
		return 0
	}
	var wanted int64
	for i := range q.partitions {
		wanted += int64(q.partitions[i].maxBytes)
	}
	if q.version >= replyLimitSince && min(wanted, int64(q.maxBytes)) < maxConvertedBytes {
		return 0
	}
	return rand.N(len(q.partitions))
}

// readConverted reads up to limit bytes of a partition into f.result, converted to message format 0 or 1. It
// replaces readSlice for the versions before recordBatchesSince.
func (q *fetch) readConverted(f *fetchPartition, limit int, minOne bool) {
	cfg := f.hosted.Config()
	if cfg.NoDownConversion && q.replicaID < 0 {
		f.result = emptyResult(kerr.UnsupportedVersion)
		return
	}
	c := batch.DownConverter{From: f.offset, Limit: limit, Decompressor: &cfg.Codec}
	if q.version >= 2 {
		c.Magic = 1
	}
	if !f.hosted.IsRemote(f.offset) {
		f.hosted.Damage.TrackLowestRead(f.offset)
	}
	switch err := q.convertLog(&c, f); {
	case err == nil || len(c.Set) > 0: // An error after some messages is left for the next fetch to report.
	case errors.Is(err, batch.ErrNeedsFormat2):
		f.result = emptyResult(kerr.UnsupportedCompressionType)
	case errors.Is(err, errUnconvertible):
		q.b.Log.Debug("a batch cannot be converted for an old client", "partition", f.hosted.String(), "error", err)
		f.result = emptyResult(kerr.CorruptMessage)
	case f.result.awaitsRemote:
		q.setRemoteReadError(f, err)
	default:
		q.setReadError(f, err)
	}
	switch {
	case len(c.Set) > 0 && !q.conn.ReserveRecords(q.totalBytes+len(c.Set)):
		q.replyNow, q.convertedLimitReached = true, true
	case len(c.Set) <= max(limit, 0):
		f.result.converted = c.Set
	case q.version < replyLimitSince && batch.View(c.Set).Size() > int(f.maxBytes):
		// A truncated message tells these clients that their buffer is too small.
		f.result.converted = append([]byte(nil), c.Set[:max(limit, 0)]...)
	case minOne:
		f.result.converted = c.Set
	}
	q.replyNow = q.replyNow || c.Full // Waiting for minBytes would not add anything.
	if f.result.awaitsRemote && len(c.Set) > 0 {
		q.replyNow = true // More records follow, so minBytes need not be awaited.
	}
	// If the reply's limit has stopped the conversion, read no further partitions. For each of them a whole
	// batch would be read and decompressed, only to fill the few bytes that are left.
	q.convertedLimitReached = q.convertedLimitReached || c.Full && limit < int(f.maxBytes)
}

var errUnconvertible = errors.New("cannot convert a batch to an old message format")

// convertLog adds the partition's entries to c, from offset c.From on, until c is full.
func (q *fetch) convertLog(c *batch.DownConverter, f *fetchPartition) error {
	bound := f.hosted.BoundBeforeGap(f.offset, f.bound)
	var buffer []byte
	for read := 0; c.From < bound && read < maxSkippedBytes; read += len(buffer) {
		s, err := q.readForConversion(f, c.From, bound)
		if err == nil {
			buffer, err = s.AppendTo(buffer[:0])
		}
		s.Release()
		if err != nil {
			return err
		}
		from := c.From
		for entry, rest, err := batch.NextEntry(buffer); err == nil; entry, rest, err = batch.NextEntry(rest) {
			if err := c.Add(entry); err != nil {
				return errors.Join(errUnconvertible, err)
			}
			if c.Full {
				return nil
			}
		}
		if c.From == from {
			break
		}
	}
	return nil
}

// readForConversion reads the next batches from the local log or, for a consumer, from remote storage.
func (q *fetch) readForConversion(f *fetchPartition, from, bound batch.Offset) (seglog.Slice, error) {
	s, err := f.hosted.Log().ReadInOrder(from, bound, conversionReadBytes, true)
	isRemote := errors.Is(err, seglog.ErrOffsetOutOfRange) && f.hosted.IsRemote(from)
	if !isRemote || q.replicaID >= 0 {
		return s, err
	}
	s.Release()
	f.result.awaitsRemote, f.result.remoteChangeCount = true, f.hosted.Fetches.RemoteChangeCount()
	s, _, err = f.hosted.ReadRemote(&partition.RemoteRead{
		From: from, Bound: bound, MaxBytes: conversionReadBytes, MinOne: true, Reader: q.conn,
	})
	return s, err
}
