package mirror

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/mirrorlog"
)

const (
	// heartbeatInterval, with the longest pause of a loop, stays below mirrorlog.MaxHeartbeatInterval.
	heartbeatInterval = 8 * time.Second
	// maxIdleCheckpoints bounds the checkpoints of one round in which only the time has changed.
	maxIdleCheckpoints = 200
)

func (c *copier) saveChanges(ctx context.Context) error { return c.save(ctx, false) }

// save exchanges news with the journal. With all, it also writes what could wait.
func (c *copier) save(ctx context.Context, all bool) error {
	if err := c.journal.refresh(ctx); err != nil {
		return err
	}
	c.mu.Lock()
	c.pollReader()
	for _, t := range sortedValues(c.topics) {
		if _, promoted := c.journal.promotion(t.Mirror); promoted && t.state == StateMirroring {
			c.track(t.Mirror, StatePromoted) // compareTopics cannot find that while the source is down.
		}
	}
	partitions := c.partitions()
	stops := c.exchangeStops(partitions)
	records := append(c.changedCheckpoints(partitions, all), stops...)
	c.mu.Unlock()
	if err := c.journal.write(ctx, mirrorlog.CheckpointPartition, records); err != nil {
		return err
	}
	return c.writeStatuses(ctx, all || time.Since(c.heartbeatAt) >= heartbeatInterval)
}

// exchangeStops returns the records for this process's stops that the journal lacks. For other partitions
// the journal rules, since a second process may have found a stop or accepted a gap.
func (c *copier) exchangeStops(partitions []*partition) (records []batch.Record) {
	for _, p := range partitions {
		saved := c.journal.stop(p)
		if saved.PassedBy(p.end) {
			p.stopUnsaved = true
		} else if causeOf(saved) == causeOf(p.stop) {
			p.stopUnsaved = false
			continue
		}
		switch {
		case p.stopUnsaved && p.stop != nil:
			value := mirrorlog.Stop{
				TopicID: p.topic.ID, Cause: string(p.stop.Cause), Message: p.stop.Message, CopyEnd: p.stop.CopyEnd,
			}
			records = append(records, journalRecord(mirrorlog.KindStop, p.Partition, value.Encode()))
		case p.stopUnsaved && p.confirmed:
			records = append(records, journalRecord(mirrorlog.KindStop, p.Partition, nil))
		case p.stopUnsaved:
		case saved == nil:
			p.forgetStop()
		default:
			c.halt(saved, p)
		}
	}
	return records
}

func causeOf(stop *mirror.Stop) mirror.Cause {
	if stop == nil {
		return ""
	}
	return stop.Cause
}

func (c *copier) changedCheckpoints(partitions []*partition, all bool) (records []batch.Record) {
	type idlePartition struct {
		*partition
		savedMs int64
	}
	var idle []idlePartition
	add := func(p *partition) {
		records = append(records, journalRecord(mirrorlog.KindCheckpoint, p.Partition, p.checkpoint().Encode()))
	}
	for _, p := range partitions {
		current, saved := p.checkpoint(), c.journal.checkpoint(p)
		otherIsAhead := saved.Offset > current.Offset && saved.CaughtUpMs >= current.CaughtUpMs
		savedMs := saved.CaughtUpMs
		saved.CaughtUpMs = current.CaughtUpMs
		switch {
		case otherIsAhead:
		case !p.confirmed && current.SourceEnd <= saved.SourceEnd: // This process has learned nothing.
		case current != saved:
			add(p)
		case current.CaughtUpMs > savedMs:
			idle = append(idle, idlePartition{p, savedMs})
		}
	}
	if !all && len(idle) > maxIdleCheckpoints {
		slices.SortFunc(idle, func(a, b idlePartition) int { return cmp.Compare(a.savedMs, b.savedMs) })
		idle = idle[:maxIdleCheckpoints]
	}
	for _, p := range idle {
		add(p.partition)
	}
	return records
}

// writeStatuses writes those of all topics, or else only those that have important news.
func (c *copier) writeStatuses(ctx context.Context, all bool) error {
	now := time.Now()
	c.mu.Lock()
	records := c.omissionRecords(all)
	for _, t := range sortedValues(c.topics) {
		if t.state != StateMirroring {
			continue
		}
		current, saved := c.reportTopic(t).status(t.ID), c.journal.status(t.Mirror)
		current.Started = c.followingSince
		if all || saved.Time.IsZero() || saved.Stopped != current.Stopped || saved.Omission != current.Omission ||
			saved.CaughtUp.IsZero() != current.CaughtUp.IsZero() || saved.Groups.IsZero() != current.Groups.IsZero() {
			records = append(records, batch.Record{Key: []byte(t.Name), Value: current.Encode()})
		}
	}
	c.mu.Unlock()
	err := c.journal.write(ctx, mirrorlog.StatusPartition, records)
	if all && err == nil {
		c.heartbeatAt = now
	}
	return err
}
