package backup

import (
	"context"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/source"
)

// leaveOutRenamedRestores drops the topics that a restore is filling under a new name. Another backup has all
// their records, and a drill in a healthy cluster must not fail its backups.
func (b *backupRun) leaveOutRenamedRestores(topics []mirror.Topic, settings map[string]mirror.Settings,
) []mirror.Topic {
	b.restoring = map[string]bool{}
	for _, t := range topics {
		from := tags.ParseMirror(settings[t.Name].Overrides[tags.MirrorKey]).Source
		if from.Restore && from.Topic != t.Name {
			b.restoring[t.Name] = true
			b.omit(b.repo.Notice, "topic %s is left out, because its restore was unfinished", t.Name)
		}
	}
	return slices.DeleteFunc(topics, func(t mirror.Topic) bool { return b.restoring[t.Name] })
}

// judgeStandbys records what the topics lack that a mirror or a restore is writing. It runs before their
// records are read, so the backup holds at least what it finds.
func (b *backupRun) judgeStandbys(ctx context.Context, topics []mirror.Topic,
	settings map[string]mirror.Settings,
) {
	var mirrors []*health.Mirror
	for _, t := range topics {
		if setting := tags.ParseMirror(settings[t.Name].Overrides[tags.MirrorKey]); setting.State != tags.NoMirror {
			mirrors = append(mirrors, &health.Mirror{Topic: t.Name, ID: meta.UUID(t.ID), Setting: setting})
		}
	}
	if len(mirrors) == 0 {
		return
	}
	isKnown := b.readMirrorStatus(ctx, mirrors)
	for _, m := range mirrors {
		m.Unknown = !isKnown && m.Status == nil
		switch text, isFault := backup.JudgeStandby(m); {
		case isFault:
			b.manifest.Topic(m.Topic).AddFault(backupfile.CauseStandby, text)
		case text != "":
			b.omit(b.repo.Notice, "topic %s: %s", m.Topic, text)
		}
	}
}

func (b *backupRun) readMirrorStatus(ctx context.Context, mirrors []*health.Mirror) (ok bool) {
	if b.MirrorStatus == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, b.Timeout)
	defer cancel()
	status := ident.TopicPartition{Topic: mirrorlog.Topic, Partition: mirrorlog.StatusPartition}
	leader, err := source.Leader(ctx, b.client, status)
	return err == nil && b.MirrorStatus(ctx, leader, mirrors, time.Now()) == nil
}
