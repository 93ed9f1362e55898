package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/appstate"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/transfer/apps"
	"github.com/kalda/kalda/internal/transfer/destination"
	"github.com/kalda/kalda/internal/transfer/source"
)

var errMisread = errors.New("the destination's registry would decode its records with other schemas. Give its clients a registry of their own, and run this again with --no-schemas")

// restoreApplications gives the destination the schemas, quotas and groups' settings. It runs before the
// topics are released, so that the same command resumes it.
func (r *restoreRun) restoreApplications(ctx context.Context, before source.Cluster) (err error) {
	if len(r.pending()) == 0 {
		return nil
	}
	if r.manifest.Finished.IsZero() {
		r.repo.Notice("release 0.4.0 made this backup, so it holds no quotas, groups' settings or share groups")
	}
	transfer := apps.Transfer{
		Client: r.client, Topics: map[string]bool{},
		Groups: func(string) bool { return !r.NoGroups },
		IsCopy: func(t mirror.Topic) bool { return r.manifest.Topic(t.Name) != nil },
	}
	isOriginal := func(t mirror.Topic) bool {
		saved := r.manifest.Topic(t.Name)
		return saved != nil && saved.ID == t.ID.String()
	}
	// Only the registry from which the backup was taken knows the ids that it has assigned since.
	transfer.Outdated = !slices.ContainsFunc(before.Topics, func(t mirror.Topic) bool {
		return t.Name == schemalog.Topic && isOriginal(t)
	})
	// The backup's own cluster has newer settings than the backup, and a renamed topic has no applications.
	isOrigin := slices.ContainsFunc(before.Topics, isOriginal)
	for _, t := range r.pending() {
		transfer.Topics[t.saved.Name] = true
		if !isOrigin && !t.isRenamed() {
			transfer.State = r.manifest.Applications
		}
	}
	if !r.NoSchemas && !r.selects(schemalog.Topic) {
		if transfer.Schemas, err = r.readSchemas(ctx); err != nil {
			return err
		}
	}
	return r.runTransfer(ctx, transfer)
}

func (r *restoreRun) runTransfer(ctx context.Context, transfer apps.Transfer) error {
	deadline := time.Now().Add(r.Timeout)
	result, err := transfer.Run(ctx)
	for err != nil && time.Now().Before(deadline) && clock.Sleep(ctx.Done(), retryPause) {
		result, err = transfer.Run(ctx)
	}
	if err != nil {
		return fmt.Errorf("restoring the %w", err)
	}
	if settings := len(result.Settings); result.Schemas+settings > 0 {
		r.repo.noticef("added schemas: %d; added quotas and groups' settings: %d", result.Schemas, settings)
	}
	for _, line := range appstate.Lines(result.Notes) {
		r.repo.Notice("not restored: " + line)
	}
	for _, t := range r.pending() {
		if result.Misread[t.saved.Name] {
			r.failTopic(t, errMisread)
		}
	}
	return nil
}

// reads reports whether the restore needs a topic's records, even if it does not restore that topic.
func (r *restoreRun) reads(topic string) bool { return r.selects(topic) || topic == schemalog.Topic }

// readSchemas returns the backup's registry, which may be empty.
func (r *restoreRun) readSchemas(ctx context.Context) (*subjects.State, error) {
	var registry apps.Registry
	topic := r.manifest.Topic(schemalog.Topic)
	if topic == nil || len(topic.Partitions) == 0 {
		return &registry.State, nil
	}
	for _, fault := range backup.Judge(topic, 0, nil) {
		lacksSchemas := fault.Kind == backup.Stopped || fault.Cause == backupfile.CauseStandby
		if lacksSchemas && !r.SkipDamaged {
			return nil, fmt.Errorf("the backup may lack schemas: %s. Add --skip-damaged or --no-schemas", fault.Text)
		}
	}
	saved := topic.Partitions[0]
	if saved.End == 0 {
		return &registry.State, nil
	}
	wanted := func(_ backupfile.PackID, c backupfile.Chunk) bool {
		return c.Log == saved.Log && c.To > saved.Start && c.From < saved.End
	}
	next, isWhole := saved.Start, true
	err := r.scan(ctx, wanted, func(p pack) error {
		for _, e := range p.entries {
			if !wanted(p.id, e.Chunk) || e.Batches == nil || e.To <= next {
				continue
			}
			isWhole = isWhole && e.From <= next
			next = e.To
			if err := registry.Add(e.Batches); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil && !r.SkipDamaged && (!isWhole || next < saved.End) {
		err = errors.New("the backup has lost a part of _schemas; repair it, or add --skip-damaged or --no-schemas")
	}
	return &registry.State, err
}

// skipRestoredRegistry leaves out _schemas if the destination's holds each of its schemas under the same id.
// A restore of single topics writes them at other offsets, so the records themselves would differ.
func (r *restoreRun) skipRestoredRegistry(ctx context.Context, mirrors []destination.Mirror) {
	isUnfinished := func(m destination.Mirror) bool { return m.Name == schemalog.Topic }
	isRegistry := func(t *topicRestore) bool { return t.name == schemalog.Topic && !t.isRenamed() }
	if !slices.ContainsFunc(r.topics, isRegistry) || slices.ContainsFunc(mirrors, isUnfinished) {
		return
	}
	// After an error, _schemas is compared like any topic, which reports it.
	var present apps.Registry
	if present.Refresh(ctx, r.client) != nil || !present.HasSchemas() || r.SkipDamaged {
		return
	}
	saved, err := r.readSchemas(ctx)
	if err != nil || !saved.HasSchemas() {
		return
	}
	plan := present.PlanMerge(saved, nil, true)
	if len(plan.Added)+len(plan.Clashing)+len(plan.Missing) == 0 {
		r.repo.Notice("topic _schemas already holds the backup's schemas with their ids; it is left unchanged")
		r.topics = slices.DeleteFunc(r.topics, isRegistry)
		r.result.Unchanged++
	}
}
