package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/source"
)

// isUserTopic is false for _schemas, and for the topics that mean nothing in another cluster.
func isUserTopic(t mirror.Topic) bool {
	return !t.Internal && t.Name != schemalog.Topic && !mirror.BelongsToCluster(t.Name)
}

// omit tells the operator what the backup lacks, now and at a restore.
func (b *backupRun) omit(report func(string), format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	b.manifest.Omissions = append(b.manifest.Omissions, text)
	report(text)
}

func (r *round) addProblem(text string) { r.problems = append(r.problems, text) }

func (b *backupRun) noteAbsent(topic string) {
	b.repo.noticef("topic %s is deleted; only earlier backups can hold it", topic)
}

// keepHidden accounts for the base's topics that the cluster no longer shows. One that may still exist stays
// as the base has it, and is not whole.
func (b *backupRun) keepHidden(ctx context.Context, cluster source.Cluster) error {
	shown := map[string]bool{}
	for _, t := range cluster.Topics {
		shown[t.Name] = true
	}
	for _, t := range b.base.Topics {
		isGivenUp := b.Exclude != nil && b.Exclude(t.Name) // Even _schemas can be, once it is hidden.
		if shown[t.Name] || isGivenUp {
			continue
		}
		hidden, err := source.MayBeHidden(ctx, b.client, t.Name, t.ID)
		switch {
		case err != nil:
			return fmt.Errorf("ask whether topic %s is deleted: %w", t.Name, err)
		case !hidden:
			b.noteAbsent(t.Name)
		case !b.selects(t.Name) && t.Name != schemalog.Topic:
			b.keepUnselected(t.Name)
		default:
			t.Unselected, t.Partitions = false, slices.Clone(t.Partitions)
			for i := range t.Partitions {
				t.Partitions[i].Stop = &backupfile.Stop{
					Cause: string(causeUnavailable), Message: "the topic is now hidden from this user; grant Read, or add --exclude-topics",
				}
			}
			b.manifest.Topics = append(b.manifest.Topics, t)
		}
	}
	return nil
}

func (b *backupRun) selects(topic string) bool { return b.Topics == nil || b.Topics(topic) }

// excludes spares _schemas, without which the other topics' records may be unreadable.
func (b *backupRun) excludes(topic string) bool {
	return b.Exclude != nil && b.Exclude(topic) && topic != schemalog.Topic
}

// reportTopicNames lets the operator learn which parts of the selection have no effect.
func (b *backupRun) reportTopicNames(cluster source.Cluster) {
	var copyable, others []string
	for _, t := range cluster.Topics {
		if isUserTopic(t) || t.Name == schemalog.Topic {
			copyable = append(copyable, t.Name)
		} else {
			others = append(others, t.Name)
		}
	}
	for _, t := range b.base.Topics {
		others = append(others, t.Name)
	}
	if b.SawTopics != nil {
		b.SawTopics(copyable, others)
	}
	if b.Exclude != nil && b.Exclude(schemalog.Topic) && slices.Contains(copyable, schemalog.Topic) {
		b.repo.Notice("--exclude-topics does not apply to _schemas, without which other records may be unreadable")
	}
}

// keepUnselected keeps a topic that --topics leaves out as the base has it. After a backup of one topic, a
// restore would otherwise lack all others.
func (b *backupRun) keepUnselected(topic string) {
	wasRead := func(p backupfile.Partition) bool { return !p.FirstCopy || p.End > p.Start }
	if old := b.base.Topic(topic); old != nil && slices.ContainsFunc(old.Partitions, wasRead) {
		kept := *old
		kept.Unselected = true
		b.manifest.Topics = append(b.manifest.Topics, kept)
		b.omit(b.repo.Notice, "topic %s is as in an earlier backup, because --topics left it out; --exclude-topics drops it", topic)
	}
}

// noteLeftOut lets a restore say that the cluster had further topics.
func (b *backupRun) noteLeftOut(cluster source.Cluster) {
	for _, t := range cluster.Topics {
		if isUserTopic(t) && b.manifest.Topic(t.Name) == nil && !b.restoring[t.Name] {
			text := backup.LeftOutTopics + " or --exclude-topics named, such as " + t.Name
			b.manifest.Omissions = append(b.manifest.Omissions, text)
			return
		}
	}
}

func (b *backupRun) startsOver(topic string) bool { return b.StartOver != nil && b.StartOver(topic) }

// describeTopics enters the topics in the manifest, and returns the partitions that are to be read.
func (b *backupRun) describeTopics(ctx context.Context, cluster source.Cluster,
) (records, schemas []*partitionCopy, err error) {
	var topics []mirror.Topic
	var names []string
	matched := b.Topics == nil
	for _, t := range cluster.Topics {
		if b.excludes(t.Name) {
			continue
		}
		selected := b.selects(t.Name)
		if t.Name == schemalog.Topic || isUserTopic(t) && selected {
			topics, names = append(topics, t), append(names, t.Name)
			matched = matched || selected
		} else {
			b.keepUnselected(t.Name)
		}
	}
	isExcluded := func(t mirror.Topic) bool { return isUserTopic(t) && b.selects(t.Name) && b.excludes(t.Name) }
	isEmpty := !matched || b.Topics == nil && !slices.ContainsFunc(topics, isUserTopic)
	if isEmpty && slices.ContainsFunc(cluster.Topics, isExcluded) {
		return nil, nil, errors.New("--exclude-topics leaves no topic")
	}
	if !matched {
		return nil, nil, errors.New("--topics matches no topic that this user may see; it must match the whole name")
	}
	if err := b.keepHidden(ctx, cluster); err != nil {
		return nil, nil, err
	}
	settings, settingsErr := source.Settings(ctx, b.client, names)
	topics = b.leaveOutRenamedRestores(topics, settings)
	for _, t := range topics {
		copies := b.addTopic(t, settings[t.Name])
		if t.Name == schemalog.Topic {
			schemas = copies
		} else {
			records = append(records, copies...)
		}
	}
	slices.SortFunc(b.manifest.Topics, func(x, y backupfile.Topic) int { return cmp.Compare(x.Name, y.Name) })
	b.noteLeftOut(cluster)
	b.judgeSettings(topics, settings, settingsErr)
	b.judgeStandbys(ctx, topics, settings)
	return records, schemas, nil
}

// judgeSettings gives a fault to each topic whose settings could not be read. A user who has never had the
// right to read them is taken to do without them.
func (b *backupRun) judgeSettings(topics []mirror.Topic, settings map[string]mirror.Settings, failure error) {
	const withdrawn = "this user may no longer read its settings; grant DescribeConfigs, or accept that with --start-over"
	isWithdrawn := func(f backupfile.Fault) bool { return f.Message == withdrawn }
	var failed string
	if failure != nil {
		failed = fmt.Sprintf("some topics' settings could not be read: %v", failure)
		b.addProblem(failed)
	}
	for _, topic := range topics {
		name := topic.Name
		t, old := b.manifest.Topic(name), b.base.Topic(name)
		_, isAnswered := settings[name]
		hadRight := old != nil && (old.SettingsKnown || slices.ContainsFunc(old.Faults, isWithdrawn))
		switch {
		case !isAnswered:
			t.AddFault(backupfile.CauseSettings, cmp.Or(failed, "the cluster did not tell its settings"))
		case !t.SettingsKnown && hadRight && !b.startsOver(name):
			t.AddFault(backupfile.CauseSettings, withdrawn)
		}
	}
}

func (b *backupRun) addTopic(t mirror.Topic, settings mirror.Settings) (copies []*partitionCopy) {
	old := b.base.Topic(t.Name)
	predecessor := cmp.Or(old, b.previous.Topic(t.Name))
	if old != nil && isRecreated(old, t) {
		b.reportGap(t.Name, "topic %s has a gap (%s): it was deleted and created again", t.Name, mirror.CauseRecreated)
		old = nil
	}
	if !settings.Known {
		b.omit(b.repo.Notice, "the backup lacks the settings of topic %s; reading them takes DescribeConfigs. Once restored, it deletes and compacts nothing", t.Name)
	}
	entry := backupfile.Topic{
		Name: t.Name, ID: t.ID.String(), ReplicationFactor: t.ReplicationFactor, SettingsKnown: settings.Known,
		Overrides: maps.Clone(settings.Overrides), Inherited: settings.Inherited,
		Partitions: make([]backupfile.Partition, t.Partitions),
	}
	delete(entry.Overrides, tags.MirrorKey)
	for i := range entry.Partitions {
		p := &partitionCopy{
			entry:     &entry.Partitions[i],
			Partition: ident.TopicPartition{Topic: t.Name, Partition: int32(i)}, TopicID: t.ID, Settings: settings,
		}
		if old == nil || i >= len(old.Partitions) || !p.resume(old.Partitions[i]) {
			if predecessor != nil && i < len(predecessor.Partitions) {
				p.entry.Generation = predecessor.Partitions[i].Generation
				if !isRecreated(predecessor, t) {
					p.replaces = backup.NewReplacedLog(predecessor.Partitions[i])
				}
			}
			b.startLog(p)
		}
		copies = append(copies, p)
	}
	b.manifest.Topics = append(b.manifest.Topics, entry)
	return copies
}

func isRecreated(old *backupfile.Topic, t mirror.Topic) bool {
	var none mirror.TopicID
	hasIDs := old.ID != none.String() && t.ID != none
	return hasIDs && old.ID != t.ID.String() || int(t.Partitions) < len(old.Partitions)
}

// isReplacement reports whether a cluster seems to share only its id with that of a backup. A scheduled
// backup of it would become the one that is restored.
func isReplacement(cluster source.Cluster, base *backupfile.Manifest) bool {
	exists := map[string]bool{}
	for _, t := range cluster.Topics {
		if old := base.Topic(t.Name); old != nil && !isRecreated(old, t) {
			return false
		}
		exists[t.Name] = true
	}
	hasRecords := func(p backupfile.Partition) bool { return p.End > p.Start }
	return slices.ContainsFunc(base.Topics, func(t backupfile.Topic) bool {
		return !exists[t.Name] && slices.ContainsFunc(t.Partitions, hasRecords)
	})
}

// readGroups reads the groups' positions. If it cannot read all, the base's stand in for the absent ones.
func (b *backupRun) readGroups(ctx context.Context, copies []*partitionCopy) {
	groups, err := source.GroupsSoFar(ctx, b.client, nil)
	deadline := time.Now().Add(b.Timeout)
	for err != nil && time.Now().Before(deadline) && clock.Sleep(ctx.Done(), retryPause) {
		groups, err = source.GroupsSoFar(ctx, b.client, nil) // A coordinator may be moving.
	}
	err = cmp.Or(err, b.readShareGroups(ctx, copies, deadline))
	if err != nil {
		b.omit(b.addProblem, backupfile.FailedGroups+"%v", err)
	}
	byPartition := map[ident.TopicPartition]*partitionCopy{}
	for _, p := range copies {
		byPartition[p.Partition] = p
		p.groups = map[string]backupfile.Position{}
		if err != nil {
			maps.Copy(p.groups, p.entry.Groups)
		}
	}
	for _, g := range groups {
		for _, o := range g.Offsets {
			if p := byPartition[o.Partition]; p != nil {
				p.groups[g.Name] = backupfile.Position{Offset: o.Offset, Metadata: []byte(o.Metadata)}
			}
		}
	}
}

func (b *backupRun) readACLs(ctx context.Context) error {
	const withdrawn = backupfile.FailedACLs + "its user may no longer describe the cluster; grant that, or accept it with --full"
	hadRight := len(b.base.ACLs) > 0 || slices.Contains(b.base.Omissions, withdrawn)
	acls, err := describeACLs(ctx, b.client)
	switch {
	case err == nil:
		b.manifest.ACLs = acls
	case errors.Is(err, kerr.SecurityDisabled):
		b.omit(b.repo.Notice, backupfile.OmittedACLs+", because its cluster has no authorizer")
	case errors.Is(err, kerr.ClusterAuthorizationFailed) && len(b.manifest.Topics) == 0:
		return errors.New("this user may see no topic and no ACL; it needs Read and DescribeConfigs on the topics")
	case errors.Is(err, kerr.ClusterAuthorizationFailed) && hadRight:
		b.omit(b.addProblem, withdrawn)
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		b.omit(b.repo.Notice, backupfile.OmittedACLs+", because its user lacks Describe on the cluster; for the same reason it may lack groups")
	default:
		b.omit(b.addProblem, backupfile.FailedACLs+"%v", err)
	}
	return nil
}
