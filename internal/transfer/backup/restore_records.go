package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/core/cut"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/destination"
)

// partitionRestore is a partition during a restore.
type partitionRestore struct {
	topic  *topicRestore
	saved  backupfile.Partition
	target destination.Target

	next   int64 // the first offset that no chunk has delivered
	goal   int64 // where the partition ends
	logEnd int64 // on the destination
	open   int   // transactions at logEnd

	stopped  bool
	matched  bool            // an existing partition holds some of the backup's records
	skipped  bool            // the backup has lost some of its offsets
	presence backup.Presence // of an existing compacted partition

	// ended tells the goroutines that read ahead to spare the partition's chunks.
	ended atomic.Bool
}

// replay is one pass over the packs. It holds at most one unwritten chunk of each partition.
type replay struct {
	*restoreRun
	logs      map[backupfile.LogID]*partitionRestore
	unwritten map[*partitionRestore]backupfile.Chunk
	fault     error // of the last pack that was damaged or missing
	paced     time.Time
	waitNoted bool                    // The user has been told that the restore waits for uploads.
	fail      context.CancelCauseFunc // ends the pass
}

// restoreRecords reads the packs once, in the order in which they were written.
func (r *restoreRun) restoreRecords(ctx context.Context) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	s := &replay{
		restoreRun: r, fail: fail, logs: map[backupfile.LogID]*partitionRestore{},
		unwritten: map[*partitionRestore]backupfile.Chunk{}, paced: time.Now(),
	}
	s.probe(ctx)
	starts := map[backupfile.LogID]int64{}
	for _, t := range r.topics {
		for _, p := range t.partitions {
			if p.stopped || t.state == tags.MirrorSealed {
				continue
			}
			p.next = p.saved.Start
			if !t.exists {
				p.next = max(p.next, p.logEnd)
			}
			s.logs[p.saved.Log], starts[p.saved.Log] = p, p.next
		}
	}
	if len(starts) == 0 {
		return nil
	}
	wanted := func(_ backupfile.PackID, c backupfile.Chunk) bool {
		start, selected := starts[c.Log]
		return selected && c.To > start && !s.logs[c.Log].ended.Load()
	}
	if err := r.scan(ctx, wanted, func(p pack) error { return s.usePack(ctx, p) }); err != nil {
		return err
	}
	for _, t := range r.topics {
		for _, p := range t.partitions {
			if s.logs[p.saved.Log] != nil && !p.stopped {
				s.endPartition(ctx, p)
			}
		}
	}
	s.flush(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	for _, t := range r.topics {
		s.conclude(t)
	}
	return nil
}

// probe finds where an interrupted restore has ended.
func (s *replay) probe(ctx context.Context) {
	var partitions []*partitionRestore
	var targets []destination.Target
	for _, t := range s.pending() {
		for _, p := range t.partitions {
			partitions, targets = append(partitions, p), append(targets, p.target)
		}
	}
	for i, result := range s.writer.Probe(ctx, targets) {
		switch {
		case result.Err == nil:
			partitions[i].logEnd = result.End
		case destination.Permanent(result.Err):
			s.stop(partitions[i], result.Err)
		} // Otherwise the first append finds the end.
	}
}

func (s *replay) stop(p *partitionRestore, err error) {
	s.repo.problemf("%v stopped: %v", p.target.Partition, err)
	p.stopped, p.topic.failed = true, true
}

func (s *replay) usePack(ctx context.Context, pack pack) error {
	if pack.err != nil {
		s.fault = pack.err
	}
	before := s.result.Bytes
	for _, e := range pack.entries {
		p := s.logs[e.Log]
		if p == nil || e.To <= p.saved.Start || e.From >= p.goal {
			continue
		}
		if !p.topic.exists {
			p.topic.expiry.Add(e, p.saved.AllGroups(), time.Now())
		}
		if _, waits := s.unwritten[p]; waits {
			s.flush(ctx)
		}
		if !p.stopped && e.To > p.next {
			s.useChunk(ctx, p, e.Chunk)
		}
		p.ended.Store(p.stopped || p.next >= p.goal)
	}
	s.flush(ctx)
	s.repo.Progress(s.result.Bytes)
	if s.Rate > 0 {
		due := s.paced.Add(time.Duration(s.result.Bytes-before) * time.Second / time.Duration(s.Rate))
		clock.Sleep(ctx.Done(), time.Until(due))
		s.paced = time.Now()
	}
	return context.Cause(ctx)
}

// skipTo handles the offsets before the given one that no intact chunk has delivered.
func (s *replay) skipTo(p *partitionRestore, offset int64) {
	if s.timeline != nil {
		p.next = s.timeline.SkipGaps(p.saved.Log, p.next)
	}
	if p.next >= offset {
		return
	}
	lost := backup.Range{From: p.next, To: offset}
	cause := cmp.Or(s.fault, errors.New("a prune has removed them"))
	if !s.SkipDamaged {
		s.stop(p, fmt.Errorf("the backup has lost %v: %w. Repair the object and run this again, or add --skip-damaged", lost, cause))
		return
	}
	s.repo.noticef("%v lacks %v, with any tombstones and transaction markers among them: %v",
		p.target.Partition, lost, cause)
	p.next, p.skipped = offset, true
}

func (s *replay) useChunk(ctx context.Context, p *partitionRestore, c backupfile.Chunk) {
	if c.Batches == nil {
		s.skipTo(p, c.To)
		return
	}
	s.skipTo(p, c.From)
	if p.stopped {
		return
	}
	s.result.Bytes += int64(len(c.Batches))
	c.Batches = cut.Undo(c.Batches, p.saved.Undone)
	s.deliver(ctx, p, c)
}

func (s *replay) deliver(ctx context.Context, p *partitionRestore, c backupfile.Chunk) {
	p.next = c.To
	if p.topic.exists {
		s.compare(ctx, p, c)
	} else {
		s.unwritten[p] = c
	}
}

// endPartition accounts for the offsets after the last chunk, and gives an empty partition its offsets.
func (s *replay) endPartition(ctx context.Context, p *partitionRestore) {
	s.skipTo(p, p.goal)
	if !p.stopped {
		s.applyVerdict(p)
		s.deliver(ctx, p, backupfile.Chunk{From: p.goal, To: p.goal})
	}
}

// flush appends the unwritten chunks, and stops the partitions that do not take them within the timeout.
func (s *replay) flush(ctx context.Context) {
	deadline := time.Now().Add(s.Timeout)
	for len(s.unwritten) > 0 {
		var partitions []*partitionRestore
		var appends []destination.Append
		for p, c := range s.unwritten {
			partitions = append(partitions, p)
			appends = append(appends, destination.Append{
				Target: p.target, End: p.logEnd, FillTo: c.To, LogStart: p.saved.Start,
				Batches: bytes.Clone(c.Batches), // The writer changes them, and they may have to be sent again.
			})
		}
		results := s.writer.Append(ctx, appends)
		timedOut := time.Now().After(deadline)
		if timedOut {
			if _, err := s.writer.Check(ctx); err != nil { // Otherwise each partition would time out in its turn.
				s.fail(err)
			}
		}
		if ctx.Err() != nil {
			clear(s.unwritten)
			return
		}
		pause := false
		for i, result := range results {
			p := partitions[i]
			moved := errors.Is(result.Err, destination.ErrEndMoved)
			switch {
			case result.Err == nil:
				p.logEnd, p.open = result.End, result.OpenTransactions
			case moved && result.End < p.logEnd: // The next append would fill the lost offsets with nothing.
				s.stop(p, fmt.Errorf("the destination has lost the records from offset %d on; run this again", result.End))
			case errors.Is(result.Err, destination.ErrUploading) && s.awaitsUploads(deadline):
				pause = true
				continue
			case destination.Permanent(result.Err) || timedOut:
				s.stop(p, result.Err)
			case moved:
				p.logEnd = result.End
				continue
			default:
				pause = true
				continue
			}
			delete(s.unwritten, p)
		}
		if pause {
			clock.Sleep(ctx.Done(), retryPause)
		}
	}
}

func (s *replay) conclude(t *topicRestore) {
	if t.exists {
		s.concludeComparison(t)
		return
	}
	for _, p := range t.partitions {
		if p.open > 0 && !t.failed {
			s.reportOpen(p)
		}
	}
}
