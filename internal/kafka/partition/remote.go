package partition

import (
	"errors"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

var (
	// ErrRemotePending means that the remote tier has no answer yet. If one is on its way, it will raise
	// FetchWaiters.RemoteChangeCount and wake the partition's consumers.
	ErrRemotePending = errors.New("waiting for remote storage")
	// ErrRemote marks a failure of the remote tier, which has logged it. It says nothing about the local disk.
	ErrRemote = errors.New("remote storage error")
)

// RemotePending is the code of OffsetForTimestamp for ErrRemotePending.
const RemotePending = kerr.RequestTimedOut

// RemoteTier serves the offsets before the local start of tiered partitions. Only PrefixOf waits for the
// network, and the first three may be called with the partition's mutex held.
type RemoteTier interface {
	// CopiedEnd returns the offset up to which the local log is in remote storage. While that is not known, it
	// returns the local start and false.
	CopiedEnd(p *Partition) (end batch.Offset, known bool)
	// ConfirmedEnd is like CopiedEnd, for the copies that this broker has seen in its own store.
	ConfirmedEnd(p *Partition) batch.Offset
	// ScheduleUploads soon looks for segments to upload or to confirm, unless the last upload has failed.
	ScheduleUploads(p *Partition)
	// Read returns whole batches. If no remote one follows r.From, it returns the offset to read locally.
	Read(p *Partition, r *RemoteRead) (RemoteRecords, error)
	// OffsetForTime is seglog.Log.OffsetForTime for the offsets before the local start.
	OffsetForTime(p *Partition, ts int64) (seglog.TimedOffset, bool, error)
	// PrefixOf returns where a new local log begins that copies the leader's, and what it must know of the
	// offsets before that. The prefix is nil if there are none.
	PrefixOf(p *Partition, leader meta.NodeID, leaderEpoch int32) (batch.Offset, *seglog.RemotePrefix, error)
}

// RemoteReservation is how long a RemoteTier keeps loaded records for the reader that asked for them, even
// if other readers need the room.
const RemoteReservation = 5 * time.Second

// RemoteRead has the arguments of seglog.Log.Read.
type RemoteRead struct {
	From, Bound batch.Offset
	MaxBytes    int
	MinOne      bool
	Committed   bool // The reader needs the aborted transactions.
	Reader      any  // identifies the client, so that clients get fair shares of the cache
}

// RemoteRecords is the result of a RemoteRead. Its slices must not be changed.
type RemoteRecords struct {
	Batches   []byte
	Aborted   []seglog.AbortedTxn
	LocalFrom batch.Offset // 0 unless the read continues in the local log
}

// LocalStart returns the first offset on this replica's disk. It is -1 without a log.
func (p *Partition) LocalStart() batch.Offset {
	if l := p.Log(); l != nil {
		return l.LocalStart()
	}
	return -1
}

// IsRemote reports whether an offset is only in the remote tier.
func (p *Partition) IsRemote(o batch.Offset) bool {
	return o < p.LocalStart() && o >= p.LogStart() && p.env.Remote != nil
}

// ReadRemote reads from an offset for which IsRemote holds.
func (p *Partition) ReadRemote(r *RemoteRead) (seglog.Slice, []seglog.AbortedTxn, error) {
	if r.Committed {
		if err := p.VerifyAborts(r.From, p.LocalStart()); err != nil {
			return seglog.Slice{}, nil, err
		}
		bound, err := p.boundOfKnownOutcomes(r.From, r.Bound)
		if err != nil {
			return seglog.Slice{}, nil, err
		}
		r = new(*r)
		r.Bound = bound
	}
	got, err := p.env.Remote.Read(p, r)
	if err != nil {
		return seglog.Slice{}, nil, err
	}
	if got.LocalFrom == 0 {
		return seglog.MemorySlice(got.Batches), got.Aborted, nil
	}
	// Compaction had removed the records up to the local start, before the topic was tiered.
	s, err := p.Log().Read(got.LocalFrom, r.Bound, r.MaxBytes, r.MinOne)
	if err == nil && r.Committed {
		got.Aborted, err = p.AbortedIn(&s, got.LocalFrom, r.Bound)
	}
	if err != nil {
		s.Release()
	}
	if errors.Is(err, seglog.ErrOffsetOutOfRange) {
		err = seglog.ErrChanged
	}
	return s, got.Aborted, err
}

// offsetForTime searches both tiers.
func (p *Partition) offsetForTime(ts int64) (t seglog.TimedOffset, found bool, err error) {
	for {
		localStart := p.LocalStart()
		if p.IsRemote(localStart - 1) {
			if t, found, err = p.env.Remote.OffsetForTime(p, ts); found || err != nil {
				return t, found, err
			}
		}
		t, found, err = p.Log().OffsetForTime(ts, &p.Config().Codec)
		if !p.Log().Tiered() || p.LocalStart() == localStart { // Otherwise both may have missed a segment.
			return t, found, err
		}
	}
}

// tierBoundary returns the start or end of a tier that a special timestamp of ListOffsets asks for, or -1 if
// that is unknown or absent.
func (p *Partition) tierBoundary(ts int64) batch.Offset {
	switch {
	case ts == Earliest && p.IsLeader():
		return p.EarliestOffset()
	case ts == Earliest:
		return p.LogStart()
	case ts == EarliestLocal:
		return p.LocalStart()
	case !p.Log().Tiered() || p.env.Remote == nil:
		return -1
	}
	switch end, known := p.env.Remote.CopiedEnd(p); {
	case known && ts == EarliestPendingUpload:
		return end
	case known && end > p.LogStart():
		return end - 1
	}
	return -1
}

// AdvanceLogStart moves the log start of a partition that is still led in leaderEpoch, and saves it.
func (p *Partition) AdvanceLogStart(leaderEpoch int32, o batch.Offset) error {
	return p.ExpireBefore(leaderEpoch, o, nil)
}

// ExpireBefore is AdvanceLogStart for records that have expired under basis. It returns seglog.ErrChanged if
// the configuration has changed since. A nil basis skips that check.
func (p *Partition) ExpireBefore(leaderEpoch int32, o batch.Offset, basis *Config) error {
	p.mu.Lock()
	err := ErrRoleChanged
	if basis != nil && p.Config() != basis {
		err = seglog.ErrChanged
	} else if p.Role().LeadsSince(leaderEpoch) && !p.Offline() {
		err = p.raiseLogStart(o)
		p.Fetches.wakeFollowers(p.leader)
	}
	p.mu.Unlock()
	if err != nil {
		return err
	}
	return p.SaveStart()
}

// ProducersAt returns the producer snapshot at offset o, the base of a segment. It also completes the
// transaction indexes before o.
func (p *Partition) ProducersAt(o batch.Offset) ([]byte, error) {
	if err := p.SyncProducerSnapshot(o); err != nil {
		return nil, err
	}
	log := p.Log()
	at, snapshot, err := log.LatestProducerSnapshot(o)
	if err == nil && at != o {
		err = seglog.ErrChanged
	}
	if err != nil || !p.replayerOf(log).mayBeCompacted() {
		return snapshot, err
	}
	// A replica that restores from the snapshot does not know that the log was compacted.
	state := replica.NewProducers(p.env.MaxProducers)
	if err = state.Load(snapshot); err == nil {
		err = forgetCompactedTransactions(log, state, o)
	}
	return state.Snapshot(), err
}
