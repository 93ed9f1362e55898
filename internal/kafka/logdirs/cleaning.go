package logdirs

import (
	"errors"
	"io"
	"math"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/compact"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// errStopped ends a cleaning that isn't wanted any more.
var errStopped = errors.New("cleaning stopped")

// cleanOne cleans the log that needs it most, or the next one if that fails. It returns false if there was
// none, or if a log has failed again.
func (c *cleaner) cleanOne(s *cleanerSettings) bool {
	for !c.set.stopped() {
		now := c.set.cfg.Now().UnixMilli()
		j := c.choose(now, s.buffer)
		if j == nil {
			break
		}
		if cleaned := c.clean(j, s, now); cleaned || j.retry.failures > 0 {
			return cleaned
		}
	}
	return false
}

// clean runs one round on a log that choose has taken, and reports whether it finished.
func (c *cleaner) clean(j *job, s *cleanerSettings, now int64) bool {
	defer c.release(j.p)
	defer c.applyDeferredRetention(j.p)
	start := time.Now()
	r := round{c: c, settings: s, job: j, now: now}
	err := r.run()
	took := time.Since(start)
	if err != nil {
		c.onError(j.p, err)
		c.scheduleRetry(j, err, took, s.backoff)
		return false
	}
	c.clearRetry(j.p)
	stats := &r.filter.Stats
	m := c.set.cfg.Metrics
	m.CleanerTime.Set(int64(took.Seconds()))
	m.CleanerBuffer.Set(int64(100 * r.keys.Load()))
	if stats.BytesRead > 0 {
		m.CleanerRecopy.Set(100 * stats.BytesKept / stats.BytesRead)
	}
	m.CleanedLogs.Inc()
	m.CleanedBytes.Add(stats.BytesRead)
	c.set.log.Info("log compacted", "partition", j.p.String(), "from", j.First, "to", r.end,
		"keys", r.keys.Len(),
		"bytes", stats.BytesRead, "kept", stats.BytesKept, "records", stats.RecordsRead,
		"recordsKept", stats.RecordsKept, "took", took.Round(time.Millisecond))
	if stats.Keyless > 0 {
		c.set.log.Warn("records without a key went from a compacted log", "partition", j.p.String(),
			"records", stats.Keyless)
	}
	return true
}

// onError logs a failed cleaning. Unless it was stopped or the error is transient, the log is marked
// uncleanable, because it would fail again.
func (c *cleaner) onError(p *partition.Partition, err error) {
	switch {
	case wasInterrupted(err), errors.Is(err, errNoSpace): // scheduleRetry logs these.
		return
	case vfs.IsTransient(err):
		c.set.log.Error("cleaning a log failed and is tried again", "partition", p.String(), "error", err)
		return
	}
	bytes, _ := p.Log().Size()
	c.mu.Lock()
	c.uncleanable[p] = bytes
	c.mu.Unlock()
	c.set.log.Error("a log can't be cleaned: it isn't compacted any more, until the next start",
		"partition", p.String(), "error", err)
}

// wasInterrupted reports whether a round ended because of something else that was done to its log.
func wasInterrupted(err error) bool {
	return errors.Is(err, errStopped) || errors.Is(err, seglog.ErrChanged) || errors.Is(err, seglog.ErrClosed)
}

// forget drops a removed partition.
func (c *cleaner) forget(p *partition.Partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.uncleanable, p)
	delete(c.holds, p)
	delete(c.retries, p)
}

// round is one cleaning of one log.
type round struct {
	*job
	c          *cleaner
	settings   *cleanerSettings
	now        int64
	keys       *compact.Keys
	end        batch.Offset // up to where it is clean then
	filter     compact.Filter
	slowest    progress          // of the other replicas, if the filter has asked
	keptAborts []compact.Aborted // aborted transactions whose markers stay, to be noted
	out        []byte
}

func (r *round) run() error {
	if r.Reset {
		r.c.set.log.Warn("what was noted as compacted isn't in the log: compacting all of it",
			"partition", r.p.String(), "noted", r.state.Cleaned, "start", r.state.Start, "end", r.state.End)
	}
	// The marker that commits a newer value may lie after the range. Without it, a power cut would leave
	// neither the old value nor the new one.
	if err := r.log.Flush(); err != nil {
		return err
	}
	if err := r.p.SecureProducers(r.Range.End); err != nil {
		return err
	}
	// A hole may hide a marker, and the transaction index may then list committed records as aborted.
	if holes := r.log.Holes(); len(holes) > 0 {
		return r.errorAt(0, holes[0])
	}
	// A replica that catches up cannot compare a compacted range with other logs. After a crash, only the
	// saved high watermark tells it that the range is committed.
	r.c.set.saveHighWatermarksOf(DirOf(r.p))
	if err := r.fillKeys(); err != nil {
		return err
	}
	r.filter = compact.Filter{
		Keys: r.keys, Codec: &r.rules.Codec, Now: r.now, DeleteRetentionMs: r.rules.Compact.DeleteRetentionMs,
		Start: r.state.Start, End: r.Range.End, LastOf: r.p.LastOfProducer,
		Gate: &compact.Gate{Cleaned: r.First, Others: r.askReplicas},
	}
	r.filter.Txns.Keep = func(a compact.Aborted) { r.keptAborts = append(r.keptAborts, a) }
	legacyHorizon, err := r.legacyDeleteHorizon()
	if err != nil {
		return err
	}
	r.segs.AdmitWrite = DirOf(r.p).cleanerSpaceCheck(r.retry.failures)
	at := 0
	for _, n := range compact.Groups(r.state.Segments, r.end, r.Range.End, &r.rules.Compact) {
		if err := r.rewrite(at, n, legacyHorizon); err != nil {
			return err
		}
		at += n
	}
	if r.filter.Unmapped {
		r.c.set.log.Warn("the compacted part of a log has a tombstone that was never applied; compacting all of it",
			"partition", r.p.String())
		r.c.clearHold(r.p)
		return r.segs.Finish(r.state.Start)
	}
	if awaited, held := r.filter.Gate.Awaited(r.end); held {
		r.c.setHold(r.p, hold{awaited, r.slowest})
	} else {
		r.c.clearHold(r.p)
	}
	return r.segs.Finish(r.end)
}

// askReplicas returns the offset up to which all other replicas are compacted.
func (r *round) askReplicas() batch.Offset {
	poll := r.c.set.newReplicaPoll()
	defer poll.close()
	r.slowest = poll.slowest(r.p)
	return r.slowest.offset
}

// step counts bytes that were read or written, and says whether to go on.
func (r *round) step(n int) error {
	pause := r.c.limiter.delay(n, r.settings.rate, time.Now())
	if pause > 0 && !clock.Sleep(r.c.set.stop, pause) ||
		r.c.set.stopped() || !r.p.Config().Log.Compact || r.c.set.moves.of(r.p) != nil {
		return errStopped
	}
	return nil
}

// next is where the segment after the ith starts.
func (r *round) next(i int) batch.Offset { return r.state.Segments[i+1].Base }

// fillKeys is the first pass.
func (r *round) fillKeys() error {
	set := r.settings
	r.keys = compact.NewKeys(set.memory, set.load, int64(r.Range.End-r.First), r.c.seed)
	r.keys.Cover(r.First - 1) // The dirty part may be empty.
	m := compact.Mapper{Keys: r.keys, From: r.First, Codec: &r.rules.Codec}
	aborted, err := r.aborted(r.First, r.Range.End)
	if err != nil {
		return err
	}
	m.Txns.Add(aborted)
	for i := range r.state.Segments {
		s := &r.state.Segments[i]
		if s.Base >= r.Range.End {
			break
		}
		if r.next(i) <= r.First {
			continue
		}
		full := false
		err := r.segs.Walk(i, r.First, func(b []byte) (err error) {
			if err = r.step(len(b)); err != nil {
				return err
			}
			if full, err = m.Add(b); full {
				return io.EOF
			}
			return err
		})
		if err != nil {
			return r.errorAt(i, err)
		}
		if full {
			break
		}
		m.EndOfSegment(r.next(i))
	}
	r.end = r.keys.Latest() + 1
	return nil
}

// errorAt returns err, or ErrChanged if segment i was replaced or truncated meanwhile.
func (r *round) errorAt(i int, err error) error {
	if r.segs.Changed(i) {
		return seglog.ErrChanged
	}
	return err
}

func (r *round) aborted(from, to batch.Offset) ([]compact.Aborted, error) {
	list, err := r.log.Aborted(from, to)
	out := make([]compact.Aborted, len(list))
	for i, t := range list {
		out[i] = compact.Aborted{
			ProducerID: t.ProducerID, First: t.First, Last: t.Last, LastStableOffset: t.LastStable,
		}
	}
	return out, err
}

// rewrite is the second pass over n segments from the ith on.
func (r *round) rewrite(i, n int, legacyHorizon int64) error {
	w, err := r.segs.Rewrite(i, n)
	if err != nil {
		return r.errorAt(i, err)
	}
	for j := i; j < i+n; j++ {
		if err := r.rewriteOne(w, j, legacyHorizon); err != nil {
			w.Discard()
			return r.errorAt(i, err)
		}
	}
	return w.Finish()
}

func (r *round) rewriteOne(w *seglog.Rewriting, i int, legacyHorizon int64) error {
	aborted, err := r.aborted(r.state.Segments[i].Base, r.next(i))
	if err != nil {
		return err
	}
	r.filter.Txns.Add(aborted)
	modified, err := r.segs.Modified(i)
	if err != nil {
		return err
	}
	r.filter.KeepLegacyDeletes = modified > legacyHorizon
	return r.segs.Walk(i, r.state.Segments[i].Base, func(b []byte) error {
		var err error
		if r.out, err = r.filter.Append(r.out[:0], b); err != nil {
			return err
		}
		if err := w.Append(r.out); err != nil {
			return err
		}
		for _, a := range r.keptAborts {
			if err := w.Aborted(seglog.AbortedTxn{
				ProducerID: a.ProducerID, First: a.First, Last: a.Last, LastStable: a.LastStableOffset,
			}); err != nil {
				return err
			}
		}
		r.keptAborts = r.keptAborts[:0]
		return r.step(len(b) + len(r.out))
	})
}

// legacyDeleteHorizon returns the time after which a segment must have been modified to keep its tombstones
// of old formats, which have no delete horizon: delete.retention.ms before the last clean segment was. It
// reads that segment's file, so it must be called before the first rewrite.
func (r *round) legacyDeleteHorizon() (int64, error) {
	clean := -1
	for k := range r.state.Segments {
		if r.state.Segments[k].Base < r.First {
			clean = k
		}
	}
	if clean < 0 {
		return math.MinInt64, nil
	}
	modified, err := r.segs.Modified(clean)
	if err != nil {
		return 0, r.errorAt(clean, err)
	}
	return modified - r.rules.Compact.DeleteRetentionMs, nil
}
