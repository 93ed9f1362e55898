package broker

import (
	"errors"
	"math/rand/v2"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// Clients before Kafka 0.11 read message format 0 (Fetch v0 and v1) or 1 (v2 and v3). Only ZooKeeper mode
// serves them. Their records cannot leave by sendfile, so the reply is kept small instead.
const (
	// batchesSince is the first version whose replies hold record batches.
	batchesSince = 4
	// replyLimitSince is the first version that limits the whole reply, and that gets its first message however
	// large that is (KIP-74).
	replyLimitSince = 3
	// maxConvertedBytes bounds the messages of a reply, apart from a larger first one.
	maxConvertedBytes = 2 << 20
	// maxSkippedBytes bounds the search for a record among markers and emptied batches.
	maxSkippedBytes = 16 << 20
	// conversionRead is how much of the log is read at a time, unless one batch is larger.
	conversionRead = 128 << 10
)

// firstToRead returns the index of the partition that has the first claim on the reply's bytes. A client
// rotates its partitions if they can exceed its own limit, but it knows nothing of maxConvertedBytes.
func (q *fetch) firstToRead() int {
	if q.version >= batchesSince || len(q.list) == 0 {
		return 0
	}
	var wanted int64
	for i := range q.list {
		wanted += int64(q.list[i].maxBytes)
	}
	if q.version >= replyLimitSince && min(wanted, int64(q.maxBytes)) < maxConvertedBytes {
		return 0
	}
	return rand.N(len(q.list))
}

// readConverted is readSlice for the versions before batchesSince.
func (q *fetch) readConverted(f *fetchPart, limit int, one bool) {
	cfg := f.p.Config()
	if cfg.NoDownConversion && q.replica < 0 {
		f.got = noRecords(kerr.UnsupportedVersion)
		return
	}
	c := batch.DownConverter{From: f.offset, Limit: limit, Decompressor: &cfg.Codec}
	if q.version >= 2 {
		c.Magic = 1
	}
	f.p.NoteRead(f.offset)
	switch err := convertLog(&c, f.p.Log(), f.bound); {
	case err == nil || len(c.Set) > 0: // The next fetch meets the error.
	case errors.Is(err, batch.ErrNeedsFormat2):
		f.got = noRecords(kerr.UnsupportedCompressionType)
	case errors.Is(err, errUnconvertible):
		q.b.log.Debug("a batch cannot be converted for an old client", "partition", f.p.String(), "error", err)
		f.got = noRecords(kerr.CorruptMessage)
	default:
		q.storageError(f, err)
	}
	switch {
	case len(c.Set) <= max(limit, 0):
		f.got.converted = c.Set
	case q.version < replyLimitSince && batch.View(c.Set).Size() > int(f.maxBytes):
		// A cut message tells these clients that their buffer is too small.
		f.got.converted = append([]byte(nil), c.Set[:max(limit, 0)]...)
	case one:
		f.got.converted = c.Set
	}
	q.urgent = q.urgent || c.Full // Waiting for minBytes would not add anything.
	// Each further partition would have a whole batch read and decompressed for the few bytes that are left.
	q.filled = q.filled || c.Full && limit < int(f.maxBytes)
}

var errUnconvertible = errors.New("conversion failed")

// convertLog gives c the log's entries from its offset up to bound, until it is full.
func convertLog(c *batch.DownConverter, log *seglog.Log, bound batch.Offset) error {
	var buffer []byte
	for read := 0; c.From < bound && read < maxSkippedBytes; read += len(buffer) {
		s, err := log.Read(c.From, bound, conversionRead, true)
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
