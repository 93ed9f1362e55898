package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/mirrortag"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/kafka/mirror/destination"
)

func (r *restoreRun) selects(topic string) bool { return r.Topics == nil || r.Topics(topic) }

func (r *restoreRun) newName(topic string) string { return cmp.Or(r.Rename[topic], r.Prefix+topic) }

// sourceOf names the backup and the time limit in place of a cluster. Brokers thus refuse to let a different
// restore continue this one.
func (r *restoreRun) sourceOf(id backupfile.ID, topic string) mirrortag.Source {
	s := mirrortag.Source{Restore: true, Cluster: string(id), Topic: topic}
	if !r.Until.IsZero() {
		s.Cluster += "@" + r.Until.UTC().Format(time.RFC3339Nano)
	}
	return s
}

// chooseBackup prefers the backup that the operator names, then that of an interrupted restore, then the
// first that reaches the time limit, and then the latest.
func (r *restoreRun) chooseBackup(ctx context.Context, c *catalog, mirrors []destination.Mirror,
) (*backupfile.Manifest, error) {
	if r.Backup != "" {
		return c.choose(ctx, r.Backup)
	}
	for _, m := range mirrors {
		text, _, _ := strings.Cut(m.Setting.Source.Cluster, "@")
		id, topic := backupfile.ID(text), m.Setting.Source.Topic
		isOurs := m.Setting.Source == r.sourceOf(id, topic) && r.selects(topic) && r.newName(topic) == m.Name
		if isOurs && slices.Contains(c.ids, id) {
			r.repo.noticef("resuming the restore of backup %s, which has not finished topic %s", id, m.Name)
			return c.choose(ctx, id)
		}
	}
	if r.Until.IsZero() {
		return c.choose(ctx, Latest)
	}
	for _, id := range c.ids {
		if id.Time().Before(r.Until.Truncate(time.Second)) {
			continue
		}
		m, err := c.manifest(ctx, id)
		switch {
		case errors.Is(err, errSuperseded):
		case errors.Is(err, ErrUnfinished):
			r.repo.Notice(err.Error())
		case err != nil:
			return nil, fmt.Errorf("%w; --backup chooses another", err)
		case !m.Time.Before(r.Until):
			return m, nil
		}
	}
	return c.choose(ctx, Latest)
}

// rewindStarts gives the partitions their log starts of the last backup before the time limit. The chosen
// backup is later, so it lacks what has been deleted since, which may be the reason for the restore.
func (r *restoreRun) rewindStarts(ctx context.Context, c *catalog) error {
	older := *c
	older.ids = slices.DeleteFunc(slices.Clone(c.ids), func(id backupfile.ID) bool { return id > r.manifest.ID })
	earlier, _, err := older.findNewest(ctx, func(m *backupfile.Manifest) bool { return m.Time.Before(r.Until) })
	if earlier == nil {
		return err
	}
	for _, t := range r.manifest.Topics {
		old := earlier.Topic(t.Name)
		if old == nil || !r.selects(t.Name) {
			continue
		}
		sharesPacks, lacksRecords := beginsWith(r.manifest.Increments, earlier.Increments), false
		for i := range min(len(t.Partitions), len(old.Partitions)) {
			p, was := &t.Partitions[i], old.Partitions[i]
			if sharesPacks && p.Log == was.Log {
				p.Start = was.Start
			}
			lacksRecords = lacksRecords || p.Start > was.Start || t.ID != old.ID
		}
		if lacksRecords {
			r.repo.noticef("topic %s has lost records since backup %s; to restore those, add --backup %[2]s", t.Name, earlier.ID)
		}
	}
	return nil
}

// selectTopics chooses the backup, its topics and their names.
func (r *restoreRun) selectTopics(ctx context.Context, mirrors []destination.Mirror) error {
	c, err := r.repo.readCatalog(ctx)
	if err != nil {
		return err
	}
	if r.manifest, err = r.chooseBackup(ctx, c, mirrors); err != nil {
		return err
	}
	if !r.Until.IsZero() && r.Backup == "" {
		if err := r.rewindStarts(ctx, c); err != nil {
			return err
		}
	}
	oldNames := map[string]string{}
	for i := range r.manifest.Topics {
		saved := &r.manifest.Topics[i]
		if !r.selects(saved.Name) {
			continue
		}
		t := r.newTopic(saved)
		if fault := meta.TopicNameError(t.name); fault != "" {
			return errors.New(fault)
		}
		if other, taken := oldNames[t.name]; taken {
			return fmt.Errorf("topics %s and %s would both be named %s", other, saved.Name, t.name)
		}
		oldNames[t.name] = saved.Name
		r.topics = append(r.topics, t)
	}
	if err := r.reportAbsentTopics(ctx, c); err != nil {
		return err
	}
	if len(r.topics) == 0 && r.Topics != nil {
		return fmt.Errorf("--topics matches the whole name of no topic in backup %s", r.manifest.ID)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Rename)) {
		if oldNames[r.Rename[name]] != name {
			return fmt.Errorf("--rename names %s, which is not among the selected topics of backup %s", name, r.manifest.ID)
		}
	}
	for _, omission := range r.manifest.Omissions {
		r.repo.Notice(omission)
	}
	if r.manifest.Topic(schemalog.Topic) != nil && !r.selects(schemalog.Topic) {
		r.repo.Notice("--topics leaves out _schemas, which holds the schemas that records may refer to")
	}
	if r.manifest.Time.Before(r.Until) {
		r.repo.noticef("backup %s began before --until, so it may end earlier than that", r.manifest.ID)
	}
	return nil
}

func (r *restoreRun) newTopic(saved *backupfile.Topic) *topicRestore {
	settings := settingsOf(saved)
	t := &topicRestore{
		saved: saved, name: r.newName(saved.Name), source: r.sourceOf(r.manifest.ID, saved.Name),
		expiry: backup.NewExpiry(settings.Get(keyPolicy), settings.Get(keyRetention)),
	}
	for i, p := range saved.Partitions {
		target := destination.Target{Partition: mirror.Partition{Topic: t.name, Index: int32(i)}, Source: t.source}
		t.partitions = append(t.partitions, &partitionRestore{topic: t, saved: p, target: target, goal: p.End})
	}
	return t
}

// reportAbsentTopics tells where to find the selected topics that the chosen backup lacks. Unless the
// operator has asked for certain topics, it looks only at the backup before.
func (r *restoreRun) reportAbsentTopics(ctx context.Context, c *catalog) error {
	others := *c
	searchAll := r.Topics != nil || len(r.Rename) > 0
	others.ids = slices.DeleteFunc(slices.Clone(c.ids), func(id backupfile.ID) bool {
		return id == r.manifest.ID || id > r.manifest.ID && !searchAll
	})
	reported := map[string]bool{}
	_, _, err := others.findNewest(ctx, func(m *backupfile.Manifest) bool {
		for _, t := range m.Topics {
			if r.selects(t.Name) && r.manifest.Topic(t.Name) == nil && !reported[t.Name] {
				reported[t.Name] = true
				r.repo.noticef("topic %s is not in backup %s; to restore it, use --backup %s", t.Name, r.manifest.ID, m.ID)
			}
		}
		return !searchAll
	})
	if errors.Is(err, backupfile.ErrNewerVersion) {
		return nil // The chosen backup can be read all the same.
	}
	return err
}
