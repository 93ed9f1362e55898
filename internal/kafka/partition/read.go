package partition

import (
	"errors"
	"fmt"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// Isolation selects the offset up to which a reader may read.
type Isolation int8

// The isolation levels of consumers, and that of replicas.
const (
	ReadUncommitted Isolation = iota // up to the high watermark
	ReadCommitted                    // up to the last stable offset
	ReadLogEnd                       // up to the log end, for followers
)

// ConsumerIsolation returns the isolation level of a consumer.
func ConsumerIsolation(readCommitted bool) Isolation {
	if readCommitted {
		return ReadCommitted
	}
	return ReadUncommitted
}

// Bound returns the offset up to which a reader may read. For ReadCommitted it advances only after
// LoadProducers.
func (p *Partition) Bound(isolation Isolation) batch.Offset {
	switch isolation {
	case ReadLogEnd:
		return p.LEO()
	case ReadCommitted:
		return p.producers.stableBound()
	}
	return p.HW()
}

// ReportReadError reports a failed read and returns the code for the client.
func (p *Partition) ReportReadError(offset batch.Offset, err error) kerr.Code {
	if errors.Is(err, seglog.ErrOffsetOutOfRange) {
		return kerr.OffsetOutOfRange
	}
	p.env.Metrics.FailedFetch.Inc()
	if errors.Is(err, ErrRemote) || errors.Is(err, ErrMissing) {
		return kerr.KafkaStorageError
	}
	if hole, ok := errors.AsType[*seglog.HoleError](err); !ok { // A hole was logged when it was found.
		_ = p.ReportStorageError("fetch", fmt.Errorf("offset %d: %w", offset, err))
		if len(p.Role().ISR) > 1 {
			return kerr.KafkaStorageError // Another replica takes over once the scrub has confirmed the damage.
		}
	} else if p.awaitsRepair(hole) {
		return kerr.KafkaStorageError // Consumers retry this, and look for a new leader.
	}
	if errors.Is(err, seglog.ErrCorrupt) {
		return kerr.CorruptMessage
	}
	return kerr.KafkaStorageError
}

// ReadLocal appends whole batches to dst, starting with the one that holds from: about maxBytes, and at least
// one batch if there is one. It reads past the high watermark.
func (p *Partition) ReadLocal(from batch.Offset, maxBytes int, dst []byte) ([]byte, error) {
	if p.Log() != nil && p.CheckComplete(from, from+1) != nil {
		return dst, ErrMissing
	}
	return p.ReadPastGaps(from, maxBytes, dst)
}

// ReadPastGaps is like ReadLocal, but passes over the Missing offsets.
func (p *Partition) ReadPastGaps(from batch.Offset, maxBytes int, dst []byte) ([]byte, error) {
	log := p.Log()
	if log == nil {
		return dst, ErrOffline
	}
	s, err := log.ReadInOrder(from, log.EndOffset(), maxBytes, true)
	if err != nil {
		return dst, err
	}
	defer s.Release()
	return s.AppendBatches(dst)
}

// The timestamps that have a special meaning in ListOffsets.
const (
	Latest                = -1
	Earliest              = -2
	MaxTimestamp          = -3
	EarliestLocal         = -4
	LatestTiered          = -5
	EarliestPendingUpload = -6
)

var noOffset = seglog.TimedOffset{Offset: -1, Timestamp: -1, Epoch: seglog.NoEpoch}

// OffsetForTimestamp answers ListOffsets. Until a new leader's high watermark reaches the start of its epoch,
// consumers get OFFSET_NOT_AVAILABLE, so that they never see the latest offset decrease (KIP-207).
func (p *Partition) OffsetForTimestamp(ts int64, isolation Isolation) (seglog.TimedOffset, kerr.Code) {
	if isolation == ReadCommitted {
		if err := p.LoadProducers(); err != nil {
			return noOffset, p.ReportStorageError("loading producers", err)
		}
	}
	role := p.Role()
	available := isolation == ReadLogEnd || p.HW() >= role.epochStart
	bound := p.Bound(isolation)
	var t seglog.TimedOffset
	var found bool
	var err error
	switch ts {
	case Latest:
		if !available {
			return noOffset, kerr.OffsetNotAvailable
		}
		return seglog.TimedOffset{Offset: bound, Timestamp: -1, Epoch: batch.Epoch(role.LeaderEpoch)}, kerr.None
	case Earliest, EarliestLocal, LatestTiered, EarliestPendingUpload:
		t = (seglog.TimedOffset{Offset: p.tierBoundary(ts), Timestamp: -1})
		if t.Offset < 0 {
			return noOffset, kerr.None
		}
		if t.Epoch, err = p.Log().EpochAt(t.Offset); err == nil {
			return t, kerr.None
		}
	case MaxTimestamp:
		t, found, err = p.Log().MaxTimestamp(&p.Config().Codec)
	default:
		t, found, err = p.offsetForTime(ts)
	}
	searchedTo := p.LEO()
	if found && ts != MaxTimestamp {
		searchedTo = t.Offset
	}
	switch {
	case p.AwaitsRecordsIn(0, searchedTo):
		return noOffset, kerr.KafkaStorageError
	case errors.Is(err, ErrRemotePending):
		return noOffset, RemotePending
	case errors.Is(err, ErrRemote):
		return noOffset, kerr.KafkaStorageError
	case err != nil:
		return noOffset, p.ReportStorageError("list offsets", err)
	case found && t.Offset < bound:
		return t, kerr.None
	case found && !available:
		return noOffset, kerr.OffsetNotAvailable
	}
	return noOffset, kerr.None
}
