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

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/destination"
)

func (r *restoreRun) selects(topic string) bool { return r.Topics == nil || r.Topics(topic) }

func (r *restoreRun) newName(topic string) string { return cmp.Or(r.Rename[topic], r.Prefix+topic) }

// restoreTag takes the place of a cluster in the setting of a topic that is being restored. Brokers thus
// refuse to let a different restore continue this one.
type restoreTag struct {
	backup backupfile.ID // the last that is read
	until  string
	base   backupfile.ID // the first that is read; only with a time limit, and not in release 0.4.0
}

func (t restoreTag) String() string {
	return strings.TrimRight(fmt.Sprintf("%s@%s@%s", t.backup, t.until, t.base), "@")
}

func parseRestoreTag(text string) restoreTag {
	last, rest, _ := strings.Cut(text, "@")
	until, base, _ := strings.Cut(rest, "@")
	return restoreTag{backup: backupfile.ID(last), until: until, base: backupfile.ID(base)}
}

// isUnfinished reports whether some restore has begun a selected topic under the name that this one gives it.
func (r *restoreRun) isUnfinished(m destination.Mirror) bool {
	source := m.Setting.Source
	return source.Restore && r.selects(source.Topic) && r.newName(source.Topic) == m.Name
}

// reportPrunedTopics fails a resumed restore whose backup has since lost a topic that it had begun.
func (r *restoreRun) reportPrunedTopics(mirrors []destination.Mirror) {
	for _, m := range mirrors {
		source := m.Setting.Source
		isOurs := r.isUnfinished(m) && parseRestoreTag(source.Cluster).backup == r.tag.backup
		if isOurs && r.manifest.Topic(source.Topic) == nil {
			r.repo.problemf("topic %s cannot be finished, because a prune has removed it from the backup. Delete it, and restore it from a later one", m.Name)
		}
	}
}

// findInterrupted returns the tag of an unfinished restore with the same options, or the zero tag.
func (r *restoreRun) findInterrupted(c *catalog, mirrors []destination.Mirror) restoreTag {
	for _, m := range mirrors {
		tag := parseRestoreTag(m.Setting.Source.Cluster)
		samePoint := tag.until == r.tag.until && cmp.Or(r.tag.backup, tag.backup) == tag.backup
		if r.isUnfinished(m) && samePoint && slices.Contains(c.ids, tag.backup) {
			r.repo.noticef("resuming the restore of backup %s, which has not finished topic %s", tag.backup, m.Name)
			return tag
		}
	}
	return restoreTag{}
}

// chooseBackup prefers the backup that the operator names, then that of an interrupted restore, and then the
// latest. With a time limit, it combines several.
func (r *restoreRun) chooseBackup(ctx context.Context, c *catalog, mirrors []destination.Mirror,
) (chosen *backupfile.Manifest, err error) {
	if !r.Until.IsZero() {
		r.tag.until = r.Until.UTC().Format(time.RFC3339Nano)
	}
	if r.Backup != "" {
		if chosen, err = c.choose(ctx, r.Backup); err != nil {
			return nil, err
		}
		r.tag.backup = chosen.ID
	}
	resumed := r.findInterrupted(c, mirrors)
	if chosen == nil && (resumed.backup != "" || r.Until.IsZero()) {
		chosen, err = c.choose(ctx, cmp.Or(resumed.backup, Latest))
	}
	if err != nil || r.Until.IsZero() {
		return chosen, err
	}
	return r.planUntil(ctx, c, chosen, resumed)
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
	r.tag.backup = r.manifest.ID
	r.reportPrunedTopics(mirrors)
	oldNames := map[string]string{}
	var savedNames []string
	for i := range r.manifest.Topics {
		saved := &r.manifest.Topics[i]
		savedNames = append(savedNames, saved.Name)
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
		return fmt.Errorf("--topics and --exclude-topics select no topic of backup %s. They must match whole names, which `kalda backup list --from URL --backup %[1]s` shows", r.manifest.ID)
	}
	if r.SawTopics != nil {
		r.SawTopics(savedNames)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Rename)) {
		if oldNames[r.Rename[name]] != name {
			return fmt.Errorf("--rename names %s, which is not among the selected topics of backup %s", name, r.manifest.ID)
		}
	}
	for _, omission := range r.manifest.Omissions {
		r.repo.Notice(omission)
	}
	if r.NoSchemas && r.manifest.Topic(schemalog.Topic) != nil && !r.selects(schemalog.Topic) {
		r.repo.Notice("--topics leaves out _schemas, which holds the schemas that records may refer to")
	}
	return nil
}

func (r *restoreRun) newTopic(saved *backupfile.Topic) *topicRestore {
	t := &topicRestore{
		saved: saved, name: r.newName(saved.Name),
		source: tags.MirrorSource{Restore: true, Cluster: r.tag.String(), Topic: saved.Name},
	}
	for i, p := range saved.Partitions {
		target := destination.Target{
			Partition: ident.TopicPartition{Topic: t.name, Partition: int32(i)}, Source: t.source,
		}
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
	reported, rest := map[string]bool{}, ""
	if !r.Until.IsZero() {
		rest = " in place of --until"
	}
	_, _, err := others.findNewest(ctx, func(m *backupfile.Manifest) bool {
		for _, t := range m.Topics {
			if r.selects(t.Name) && r.manifest.Topic(t.Name) == nil && !reported[t.Name] {
				reported[t.Name] = true
				r.repo.noticef("topic %s is not in backup %s; to restore it, use --backup %s --topics %[1]s%[4]s", t.Name, r.manifest.ID, m.ID, rest)
			}
		}
		return !searchAll
	})
	if errors.Is(err, backupfile.ErrNewerVersion) {
		return nil // The chosen backup can be read all the same.
	}
	return err
}
