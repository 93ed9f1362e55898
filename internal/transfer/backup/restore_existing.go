package backup

import (
	"context"
	"fmt"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/destination"
	"github.com/kalda/kalda/internal/transfer/source"
)

// findExisting marks the topics whose names are taken by ordinary topics with records. A restore never
// changes those. It only finds out whether they hold the backup's records, as they do after a restore.
func (r *restoreRun) findExisting(ctx context.Context, cluster source.Cluster, mirrors []destination.Mirror,
) error {
	counts, sources := map[string]int32{}, map[string]tags.MirrorSource{}
	for _, t := range cluster.Topics {
		counts[t.Name] = t.Partitions
	}
	for _, m := range mirrors {
		delete(counts, m.Name)
		sources[m.Name] = m.Setting.Source
	}
	var partitions []ident.TopicPartition
	for _, t := range r.topics {
		if other, taken := sources[t.name]; taken && other != t.source {
			r.refuseOtherCopy(t, other)
		}
		for i := range counts[t.name] {
			partitions = append(partitions, ident.TopicPartition{Topic: t.name, Partition: i})
		}
	}
	if len(partitions) == 0 {
		return nil
	}
	offsets, err := source.Offsets(ctx, r.client, partitions)
	if err != nil {
		return fmt.Errorf("reading the destination's offsets: %w", err)
	}
	hasRecords := map[string]bool{}
	for p, o := range offsets {
		hasRecords[p.Topic] = hasRecords[p.Topic] || o.HighWatermark > 0
	}
	for _, t := range r.topics {
		if !hasRecords[t.name] {
			if !t.isEmpty() || int(counts[t.name]) < len(t.partitions) {
				continue
			}
			r.repo.noticef("topic %s is empty both here and in the backup, and keeps its present settings", t.name)
		}
		t.exists = true
		if int(counts[t.name]) < len(t.partitions) {
			r.refuse(t, "it has fewer partitions")
		}
		for _, p := range t.partitions {
			o := offsets[p.target.Partition]
			p.logEnd = o.HighWatermark
			if o.LogStart > p.saved.Start && p.saved.End > p.saved.Start {
				r.refuse(t, "%v begins at offset %d, and the backup at %d", p.target.Partition, o.LogStart, p.saved.Start)
			}
		}
	}
	return nil
}

// refuseOtherCopy fails a topic whose name belongs to a mirror, or to another unfinished restore.
func (r *restoreRun) refuseOtherCopy(t *topicRestore, other tags.MirrorSource) {
	if !other.Restore {
		r.refuse(t, "it is a mirror of %v", other)
		return
	}
	// With --until, --backup would narrow the backups that are combined.
	tag := parseRestoreTag(other.Cluster)
	point := "--backup " + string(tag.backup)
	if tag.until != "" {
		point = "--until " + tag.until
	}
	t.exists = true
	r.failTopic(t, fmt.Errorf("it already exists, and is left unchanged: it is an unfinished restore of topic %s with %s. Run that restore again to finish it. To restore this in its place, delete the unfinished topic first", other.Topic, point))
}

// refuse does not advise deleting the topic, which may be in use, and hold records that no backup has.
func (r *restoreRun) refuse(t *topicRestore, format string, args ...any) {
	t.exists = true
	r.failTopic(t, fmt.Errorf("it already exists, and is left unchanged: %s. To restore the backup's copy beside it, choose a free name with --rename or --prefix",
		fmt.Sprintf(format, args...)))
}

// compare checks a chunk against an existing partition.
func (r *restoreRun) compare(ctx context.Context, p *partitionRestore, c backupfile.Chunk) {
	t, partition, from := p.topic, p.target.Partition, max(c.From, p.saved.Start)
	if c.To > p.logEnd {
		r.refuse(t, "%v ends at offset %d, before the backup does", partition, p.logEnd)
		return
	}
	if len(c.Batches) == 0 || from >= c.To {
		return
	}
	present, _, err := source.ReadRange(ctx, r.client, partition, from, c.To)
	if err != nil {
		r.failTopic(t, fmt.Errorf("it already exists, and could not be compared with the backup: %w", err))
		return
	}
	isCompacted := mirror.RetentionOf(t.name, settingsOf(t.saved)).Compacted
	differs := mirror.CompareBatches(c.Batches, present, mirror.Comparison{
		From: from, To: c.To, ProducerShift: tags.ProducerIDShift,
		Compacted: isCompacted,
	})
	if differs != nil {
		r.refuse(t, "%v holds other records than a restore would write (%v)", partition, backup.Range{From: from, To: c.To})
	}
	if isCompacted {
		if err := p.presence.Add(c.Batches, present, from); err != nil {
			r.refuse(t, "%v could not be compared with the backup: %v", partition, err)
		}
	}
	p.matched = p.matched || backup.OldestMs(present) >= 0
}

// concludeComparison counts a topic as restored only if all of the backup was compared with it. It accepts
// later records only after some that were found equal.
func (r *restoreRun) concludeComparison(t *topicRestore) {
	var later int64
	matched, skipped := false, false
	for _, p := range t.partitions {
		later += max(p.logEnd-p.goal, 0)
		matched = matched || p.matched
		skipped = skipped || p.skipped
		if n := p.presence.AbsentKeys(); n > 0 {
			r.refuse(t, "%v lacks the backup's values of %d keys", p.target.Partition, n)
		}
	}
	switch {
	case t.failed:
	case (later > 0 || skipped) && !matched:
		r.refuse(t, "none of its records is in the backup")
	case skipped:
		r.repo.noticef("topic %s is left unchanged; it was compared only with the undamaged part of the backup", t.name)
	case later > 0:
		r.repo.noticef("topic %s already holds the backup's records and %d later offsets; it is left unchanged", t.name, later)
		r.result.Unchanged++
	default:
		r.result.Unchanged++
	}
}
