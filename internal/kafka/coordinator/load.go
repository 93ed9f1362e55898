package coordinator

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/record"
)

// loadRetryPause is how long a shard stays failed before its log is read again.
const loadRetryPause = 5 * time.Second

// load rebuilds the core from the log, and then lets requests in. It runs as the shard's goroutine.
//
// A new leader's log may end with records that no other replica has. They are replayed, but no reply and no
// transaction marker leaves before the high watermark has passed them.
func (s *shard[In, Out]) load() {
	defer s.rt.wg.Done()
	clock := s.rt.cfg.Clock
	start := clock.Now()
	end := s.log.LEO()
	core, err := s.replay(s.term, s.log.LogStart(), end)
	now := clock.Now()
	s.rt.Metrics.LoadTime.ObserveDuration(now.Sub(start))
	if err != nil && !s.isClosed() {
		s.rt.limitedLog.Error("cannot load the coordinator's partition; will retry", "topic", s.rt.cfg.Name,
			"partition", s.n, "error", err)
	}
	if core != nil {
		s.awaitCommit(end)
		core.Loaded(now)
		s.core, s.inheritedEnd = core, min(s.log.InheritedEnd(), end)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy, s.running = core != nil, false
	switch {
	case s.state == closed:
	case err != nil:
		s.setState(failed) // queued calls keep waiting for a load that succeeds
		s.timer = clock.AfterFunc(loadRetryPause, s.retryLoad)
		return
	default:
		s.setState(active)
		s.repeatDeletions()
	}
	s.wake = s.wake || core != nil
	s.startLocked(s.wake || len(s.queue) > 0)
}

func (s *shard[In, Out]) setState(to status) {
	s.count(-1)
	s.state = to
	s.count(1)
}

// loadInTurn loads once fewer than maxLoads other shards do.
func (s *shard[In, Out]) loadInTurn() {
	s.rt.loads <- struct{}{}
	defer func() { <-s.rt.loads }()
	s.load()
}

func (s *shard[In, Out]) retryLoad() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == failed {
		s.setState(loading)
		s.timer, s.running = nil, true
		s.rt.wg.Add(1)
		go s.loadInTurn()
	}
}

// replay reads [from, end) into a new core; none if there is nothing.
func (s *shard[In, Out]) replay(ctx context.Context, from, end batch.Offset) (Core[In, Out], error) {
	if from >= end {
		return nil, nil
	}
	defer s.log.HoldDeletes()()
	core := s.rt.newCore(s)
	var buf []byte
	for from < end && ctx.Err() == nil {
		var err error
		// The buffer grows to what the log really holds, up to the configured chunk.
		var damage damaged
		if buf, err = s.log.ReadLocal(from, s.rt.cfg.LoadBuffer, buf[:0]); errors.As(err, &damage) {
			if err := s.skipDamage(from, damage); err != nil {
				return nil, err
			}
			from = max(from+1, damage.Behind())
			continue
		} else if err != nil {
			return nil, err
		}
		if len(buf) == 0 && s.log.LEO() >= end {
			break // A truncation into a compacted range has left no batch at the end of the log.
		}
		next, err := s.replayChunk(core, buf, from, end)
		if err != nil {
			return nil, err
		}
		if next == from {
			return nil, fmt.Errorf("log ends at offset %d, not %d", from, end)
		}
		from = next
	}
	return core, nil
}

// damaged is an error of ReadLocal: what is at the offset can't be read, and what is at Behind can.
type damaged interface {
	error
	Behind() batch.Offset
}

// skipDamage decides about records that cannot be read. If another replica may have them, the load fails
// until the repair. Otherwise they are lost and skipped: a group then consumes again from its previous
// commit, whereas refusing the partition would stop every group on it.
func (s *shard[In, Out]) skipDamage(at batch.Offset, err error) error {
	if s.log.ReportDamage(at) {
		return fmt.Errorf("offset %d must be fetched again from another replica: %w", at, err)
	}
	s.rt.Metrics.Skipped.Inc()
	s.rt.cfg.Log.Error("damaged records: what they changed is lost, and older state stands", "partition",
		fmt.Sprintf("%s-%d", s.rt.cfg.Name, s.n), "offset", at, "error", err)
	return nil
}

func (s *shard[In, Out]) isClosed() bool { return s.term.Err() != nil }

// replayChunk applies the whole batches that begin before end, and returns the offset after them.
func (s *shard[In, Out]) replayChunk(
	core Core[In, Out], b []byte, from, end batch.Offset,
) (batch.Offset, error) {
	for len(b) > 0 && from < end {
		v, rest, err := batch.Next(b)
		if errors.Is(err, batch.ErrShort) {
			break
		}
		if err != nil {
			return from, err
		}
		b = rest
		if err := batch.Verify(v); err != nil {
			if err := s.skipDamage(from, err); err != nil {
				return from, err
			}
			if len(rest) == 0 { // else the next batch tells where to go on: this one's header may lie
				from += batch.Offset(max(min(v.LastOffsetDelta()+1, v.Count()), 1))
			}
			continue
		}
		if v.LastOffset() < from {
			continue
		}
		if v.BaseOffset() >= end {
			return end, nil
		}
		if err := s.replayBatch(core, v, from); err != nil {
			return from, fmt.Errorf("batch at offset %d: %w", v.BaseOffset(), err)
		}
		from = v.LastOffset() + 1
	}
	return from, nil
}

func (s *shard[In, Out]) replayBatch(core Core[In, Out], v batch.View, from batch.Offset) error {
	r, err := v.Records(nil)
	if err != nil {
		return err
	}
	defer r.Close()
	producer := int64(-1)
	if v.Transactional() {
		producer = v.ProducerID()
	}
	var rec batch.Record
	for r.Next(&rec) {
		at := v.BaseOffset() + batch.Offset(rec.OffsetDelta)
		if at < from {
			continue
		}
		s.rt.Metrics.LoadedRecords.Inc()
		if v.Control() {
			replayMarker(core, producer, rec.Key)
		} else if err := core.Replay(int64(at), producer, rec.Key, rec.Value); err != nil {
			// One bad record mustn't take everything else of the partition away.
			s.rt.Metrics.Skipped.Inc()
			s.rt.cfg.Log.Warn("record skipped", "topic", s.rt.cfg.Name, "partition", s.n, "error", err)
		}
	}
	return r.Err()
}

// replayMarker ends a transaction. Control records of other types aren't for us.
func replayMarker[In Input[Out], Out any](core Core[In, Out], producer int64, key []byte) {
	t, err := record.DecodeControlKey(key)
	if err == nil && t <= 1 {
		core.ReplayEnd(producer, t == 1)
	}
}
