package quorum

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
)

// The writes of normal operation, which are appends, syncs and trims, run in the background as jobs, one at a
// time. Meanwhile the engine goes on answering fetches and heartbeats, and collects the next job. Every other
// write first waits for both jobs, so the store sees all writes in the core's order. See ADR 21.

// MaxDiskWait is how long a job may run before the disk counts as hung. The engine then waits for the job and
// answers nothing, so the other nodes give this one up by their usual timeouts.
const MaxDiskWait = 10 * time.Second

// maxQueuedBytes bounds the batches of the next job. Beyond it the engine waits for the disk too.
const maxQueuedBytes = 64 << 20

// diskJob is an append, a sync and a trim, in that order. Each is optional.
type diskJob struct {
	batches []kraft.Batch
	bytes   int
	sync    bool
	trimTo  kraft.Offset // The new start of the log, or 0.
	onDone  []func()

	began time.Time
	wait  func() // It returns once the job has run. It is set when the job starts in the background.
	done  atomic.Bool
	err   error // It is valid once done is set.
}

func (j *diskJob) run(s Store, subject string) error {
	if len(j.batches) > 0 {
		if err := s.Append(j.batches); err != nil {
			return fmt.Errorf("appending to the %s log: %w", subject, err)
		}
	}
	if j.sync {
		if err := s.Sync(); err != nil {
			return fmt.Errorf("syncing the %s log: %w", subject, err)
		}
	}
	if j.trimTo > 0 {
		if err := s.Trim(j.trimTo); err != nil {
			return fmt.Errorf("deleting old %s snapshots and segments: %w", subject, err)
		}
	}
	return nil
}

// nextJob returns the job that is being collected.
func (e *Engine) nextJob() *diskJob {
	if e.queued == nil {
		e.queued = &diskJob{}
	}
	return e.queued
}

func (e *Engine) queueAppend(b kraft.Batch) {
	e.cache.add(b)
	if e.cfg.OnAppend != nil {
		e.cfg.OnAppend(b)
	}
	j := e.nextJob()
	j.batches = append(j.batches, b)
	j.bytes += len(b.Data)
	// An observer skips the sync. No commit depends on its copy, which is fetched again if it is lost.
	j.sync = j.sync || e.cfg.Core.CanVote || e.core.InVoterSet()
}

// queueSync has done called once the whole log, as it is now, is durable.
func (e *Engine) queueSync(done func()) {
	j := e.nextJob()
	j.sync, j.onDone = true, append(j.onDone, done)
}

// advanceJobs finishes the running job if it is done or overdue, and starts the next. It reports whether a
// job was finished, in which case the core may have new effects.
func (e *Engine) advanceJobs() (finished bool, err error) {
	if e.cfg.StartJob == nil {
		finished = e.queued != nil
		return finished, e.awaitJobs()
	}
	if j := e.running; j != nil {
		hung := e.now.Sub(j.began) >= MaxDiskWait
		full := e.queued != nil && e.queued.bytes > maxQueuedBytes
		if !j.done.Load() && !hung && !full {
			return false, nil
		}
		return true, e.awaitRunningJob()
	}
	if j := e.queued; j != nil {
		e.running, e.queued, j.began = j, nil, e.now
		j.wait = e.cfg.StartJob(func() {
			j.err = j.run(e.store, e.subject())
			j.done.Store(true)
		})
	}
	return false, nil
}

func (e *Engine) awaitRunningJob() error {
	j := e.running
	if j == nil {
		return nil
	}
	j.wait()
	if j.err != nil {
		return j.err // The job stays, so that no other one starts.
	}
	e.running = nil
	e.finishJob(j)
	return nil
}

// awaitJobs completes the running job and the next one. The caller may then write to the store.
func (e *Engine) awaitJobs() error {
	if err := e.awaitRunningJob(); err != nil || e.queued == nil {
		return err
	}
	j := e.queued
	e.queued = nil
	if err := j.run(e.store, e.subject()); err != nil {
		return err
	}
	e.finishJob(j)
	return nil
}

func (e *Engine) finishJob(j *diskJob) {
	if n := len(j.batches); n > 0 {
		e.core.Step(e.now, kraft.LogSynced{End: j.batches[n-1].Last + 1})
	}
	for _, done := range j.onDone {
		done()
	}
}

// jobDeadline returns when the running job counts as hung, or the zero time if there is none.
func (e *Engine) jobDeadline() time.Time {
	if e.running == nil {
		return time.Time{}
	}
	return e.running.began.Add(MaxDiskWait)
}

// unstoredBatches yields the batches of both jobs, which are the end of the log.
func (e *Engine) unstoredBatches(yield func(*kraft.Batch) bool) {
	for _, j := range [...]*diskJob{e.running, e.queued} {
		for i := 0; j != nil && i < len(j.batches); i++ {
			if !yield(&j.batches[i]) {
				return
			}
		}
	}
}

// limitToStored lowers an offset to the end of what the finished jobs have written.
func (e *Engine) limitToStored(o kraft.Offset) kraft.Offset {
	for first := range e.unstoredBatches {
		return min(o, first.Base)
	}
	return o
}

// read is Store.Read, but includes the batches of the jobs. If the store returns less than it has, the result
// has a gap, at which readLog cuts it.
func (e *Engine) read(from, bound kraft.Offset, limit int) (raw []byte, err error) {
	if stored := e.limitToStored(bound); from < stored {
		if raw, err = e.store.Read(from, stored, limit); err != nil {
			return nil, err
		}
	}
	for b := range e.unstoredBatches {
		if b.Last >= bound || len(raw) > 0 && len(raw)+len(b.Data) > limit {
			break
		}
		if b.Last >= from {
			raw = append(raw, b.Data...)
		}
	}
	return raw, nil
}
