package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/destination"
	"github.com/kalda/kalda/internal/transfer/source"
)

// probeInterval is how often the ends of assigned partitions are checked. Without new records, no append
// would notice that the destination has lost some, or that an old broker leads and lets clients add theirs.
const probeInterval = 30 * time.Second

// resume assigns the waiting partitions to the reader. It returns what holds up some partition.
func (c *copier) resume(ctx context.Context) error {
	probeAll := time.Since(c.probedAt) >= probeInterval
	if probeAll {
		c.probedAt = time.Now()
	}
	var due []*partition
	var endsBefore []int64
	c.mu.Lock()
	for _, p := range c.partitions() {
		if p.isDue() || p.stoppedAtGap() || p.assigned && probeAll {
			due, endsBefore = append(due, p), append(endsBefore, p.end)
		}
	}
	c.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	results := c.writer.Probe(ctx, targetsOf(due))

	c.mu.Lock()
	defer c.mu.Unlock()
	var assignments []source.Assignment
	for i, p := range due {
		found := results[i]
		if found.Err == nil && p.acceptGap && p.assignments == 0 && c.journal.stop(p).PassedBy(found.End) {
			c.noticef("An earlier run has passed the gap in %s. Another gap will stop it again.", p.Partition)
			p.acceptGap = false
		}
		switch {
		case c.find(p.Partition) != p || p.end != endsBefore[i]: // The answer is out of date.
		case p.assigned && found.Err == nil && p.isContradictedBy(found):
			c.unassign(p, nil)
		case p.assigned && errors.Is(found.Err, destination.ErrOldBroker):
			c.unassign(p, fmt.Errorf("reading the destination: %w", found.Err))
		case p.stoppedAtGap() && found.Err == nil:
			p.end = found.End
			if p.stop.PassedBy(p.end) {
				c.noticef("Resuming %s, because its copy has grown since the stop.", p.Partition)
				p.forgetStop()
			}
		case !p.isDue():
		case found.Err != nil:
			p.err = fmt.Errorf("reading the destination: %w", found.Err)
		case found.OpenTransactions > 0 && c.acceptsCompaction(p):
			c.halt(mirror.Stopf(mirror.CauseDiffers, "the copy ends inside a transaction whose marker compaction may have removed, so accepting the gap could commit aborted records"), p)
		case found.State == tags.Mirroring:
			assignments = append(assignments, c.assign(p, found))
		}
	}
	c.reader.Assign(assignments...)
	c.pollReader()
	for _, t := range sortedValues(c.topics) {
		if err := t.problem(); err != nil {
			return fmt.Errorf("%s: %w", t.Name, err)
		}
	}
	return nil
}

// isContradictedBy reports whether the copy has lost records, or has some that this process has not read.
// An append that is under way may have passed p.end, but never the source's end.
func (p *partition) isContradictedBy(found destination.Result) bool {
	return found.End < p.end || found.LogStart < p.logStart || found.End > max(p.end, p.sourceEnd)
}

// acceptsCompaction reports whether a partition is about to go on after a stop for compaction. After other
// gaps, the log start passes all that was copied before.
func (c *copier) acceptsCompaction(p *partition) bool {
	return p.acceptGap && !p.confirmed && causeOf(c.journal.stop(p)) == mirror.CauseCompacted
}

// isDue reports whether a waiting partition can be resumed. The reader needs its topic's settings.
func (p *partition) isDue() bool {
	return !p.assigned && p.stop == nil && !p.topic.ensuredAt.IsZero() && !time.Now().Before(p.resumeAt)
}

// stoppedAtGap reports whether the copy ends before records that the source has removed.
func (p *partition) stoppedAtGap() bool { return causeOf(p.stop).Acceptable() }

// assign chooses where to read. The journal is ahead of this process if a second one is copying.
func (c *copier) assign(p *partition, found destination.Result) source.Assignment {
	if found.End < p.position.Offset {
		c.noticef("The destination has lost the offsets %d to %d of %s. Copying them again.",
			found.End, p.position.Offset-1, p.Partition)
	}
	saved := c.journal.checkpoint(p)
	lastCopiedMs := cmp.Or(max(p.position.CaughtUpMs, saved.CaughtUpMs), max(p.topic.lastRun.UnixMilli(), 0))
	p.position = mirror.ResumePosition(found.End, p.position, positionOf(saved))
	p.firstCopy = p.firstCopy && saved.FirstCopy || p.position.CaughtUpMs == 0
	p.end, p.logStart = found.End, found.LogStart
	if found.End > 0 && p.position.CaughtUpMs == 0 { // No checkpoint fits, but the copy is at least this old.
		p.position.CaughtUpMs = lastCopiedMs
	}
	if p.assignments == 0 {
		p.firstEnd = found.End
		retention := mirror.RetentionOf(p.Partition.Topic, p.topic.settings)
		isOld := retention.TombstonesMayHaveExpired(p.position.CaughtUpMs, time.Now().UnixMilli())
		p.mayBeComplete = isOld && found.End > 0 && found.End >= saved.SourceEnd
	}
	p.assigned = true
	p.assignments++
	return source.Assignment{
		Partition: p.Partition, TopicID: p.Source.TopicID, Settings: p.topic.settings,
		Position: p.position, CopyEnd: found.End, AcceptGap: p.acceptGap,
		FirstCopy: p.firstCopy && saved.FirstCopy, MayBeComplete: p.mayBeComplete, Audited: true,
	}
}

// problem returns what holds up the topic or one of its partitions.
func (t *topic) problem() error {
	for _, p := range t.partitions {
		if p.err != nil && t.err == nil {
			return fmt.Errorf("partition %d: %w", p.Partition.Partition, p.err)
		}
	}
	return t.err
}
