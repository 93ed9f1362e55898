package mirror

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/source"
)

// What is selected and not being copied. mirror.Selected judges the facts that are gathered here. A running
// mirror publishes the result with its heartbeat, because the destination alone cannot know the selection.

var errTruncated = errors.New("it seems truncated")

func (s *session) selected(t *topic) mirror.Selected {
	facts := mirror.Selected{
		Partitions: int32(len(t.partitions)), SourcePartitions: t.wanted, Refusal: t.refusal,
		Original: t.original, Followed: !s.followingSince.IsZero(),
	}
	if done, ok := s.journal.promotion(t.Mirror); ok {
		facts.Promotion = &done
	}
	// A running mirror counts the absences, and then stops the partitions.
	isAbsent := errors.Is(t.err, errAbsent) && !facts.Followed
	if err := t.problem(); isAbsent || isFinal(err) || errors.Is(err, errTruncated) {
		facts.Unreadable = err
	}
	return facts
}

// readOriginals returns what the source has under the names of the promoted topics. It waits only briefly,
// since that cluster may be shutting down.
func (s *session) readOriginals(ctx context.Context, found *survey) map[string]*mirror.Original {
	originals := map[string]*mirror.Original{}
	var partitions []ident.TopicPartition
	for name, t := range found.originals {
		if _, promoted := s.journal.promotion(found.copies[name]); !promoted {
			continue
		}
		unknown := slices.Repeat([]int64{-1}, int(t.Partitions))
		originals[name] = &mirror.Original{Cluster: found.cluster, ID: t.ID, Ends: unknown}
		for i := range t.Partitions {
			partitions = append(partitions, ident.TopicPartition{Topic: name, Partition: i})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, OptionalSourceTimeout)
	defer cancel()
	// After an error, the facts stay unknown, and the judgement reports that.
	settings := found.settings
	if settings == nil {
		settings, _ = source.Settings(ctx, s.from, slices.Sorted(maps.Keys(originals)))
	}
	for name, original := range originals {
		original.CopyOf = tags.ParseMirror(settings[name].Get(tags.MirrorKey)).Source.TopicID
	}
	ends, _ := source.Offsets(ctx, s.from, partitions)
	for p, end := range ends {
		originals[p.Topic].Ends[p.Partition] = end.HighWatermark
	}
	return originals
}

func (c *copier) setOriginals(originals map[string]*mirror.Original) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, t := range c.topics {
		t.original = originals[name]
	}
}

// omissionRecords returns the statuses of the omitted topics that are no mirrors, or else only those that
// have changed. A mirror that ends withdraws them, because they are no longer selected. It needs c.mu.
func (c *copier) omissionRecords(all bool) (records []batch.Record) {
	if c.followingSince.IsZero() || !c.started {
		return nil
	}
	saved := c.journal.omissions()
	for _, t := range sortedValues(c.topics) {
		if t.state == StateMirroring || c.ended {
			continue
		}
		current := c.reportTopic(t).status(t.ID)
		if current.Omission == "" {
			continue
		}
		current.Time = time.Now()
		key := mirrorlog.OmissionKey{Topic: t.Name, Cluster: c.cluster}
		if all || saved[key].Omission != current.Omission {
			records = append(records, batch.Record{Key: key.Encode(), Value: current.Encode()})
		}
		delete(saved, key)
	}
	for key := range saved {
		if key.Cluster == c.cluster && c.selects(key.Topic) {
			records = append(records, batch.Record{Key: key.Encode()})
		}
	}
	return records
}

// addPublishedOmissions adds what running mirrors have reported lately. Only they know their selection, and
// why the destination has refused a topic.
func (s *session) addPublishedOmissions(v *standby, entries map[string]TopicReport) {
	for key, status := range s.journal.omissions() {
		otherSource := v.cluster != "" && v.cluster != key.Cluster
		if otherSource || !s.selects(key.Topic) || time.Since(status.Time) > health.MaxMirrorSilence {
			continue
		}
		found := v.all[key.Topic]
		entry, listed := entries[key.Topic]
		isOutdated := found.ID != status.TopicID || found.Setting.Source.Cluster == key.Cluster
		if isOutdated || entry.Omission == mirrorlog.Stranded {
			continue
		}
		if !listed {
			entry = TopicReport{Name: key.Topic, State: StateWaiting}
		}
		entry.Heartbeat, entry.Lag = status.Time, max(entry.Lag, status.Lag)
		entry.Omission, entry.NotCopied = status.Omission, status.Problem
		switch {
		case status.Omission != mirrorlog.Refused:
			entry.Problem = status.Problem
		case entry.State == StateWaiting:
			entry.State, entry.Refusal, entry.Problem = StateRefused, status.Problem, ""
		default:
			entry.Refusal = status.Problem
		}
		entries[key.Topic] = entry
	}
}
