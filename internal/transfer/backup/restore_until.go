package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/format/backupfile"
)

// planUntil returns the manifest of a restore to a time. It uses no backup after last, unless that is nil.
func (r *restoreRun) planUntil(ctx context.Context, c *catalog, last *backupfile.Manifest, resumed restoreTag,
) (*backupfile.Manifest, error) {
	isTooNew := func(id backupfile.ID) bool { return last != nil && id > last.ID }
	ids := slices.DeleteFunc(slices.Clone(c.ids), isTooNew)
	base, err := r.findPointBefore(ctx, c, ids)
	if err != nil {
		return nil, err
	}
	if base != nil {
		ids = ids[slices.Index(ids, base.ID)+1:]
	}
	switch {
	case len(ids) == 0:
	case resumed.backup != "" && resumed.base == "":
		// Release 0.4.0 has begun this restore, from the logs of one backup.
		base, ids = backup.SharedPart(base, last, true), []backupfile.ID{last.ID}
	case r.Backup != "":
		base, ids = backup.SharedPart(base, last, false), []backupfile.ID{last.ID}
	}
	r.timeline = backup.NewTimeline(r.Until, base, r.reads)
	first := base
	for _, id := range ids {
		if r.timeline.IsComplete() {
			break
		}
		m, err := c.manifest(ctx, id)
		switch {
		case errors.Is(err, errSuperseded):
		case errors.Is(err, ErrUnfinished), isUnusable(err) && r.timeline.HasPassed():
			r.repo.Notice(err.Error())
		case err != nil:
			return nil, fmt.Errorf("%w; --backup chooses another", err)
		default:
			r.timeline.Add(m)
			first = cmp.Or(first, m)
		}
	}
	if first == nil {
		return nil, errNoBackup
	}
	if err := r.surveyTimestamps(ctx); err != nil {
		return nil, err
	}
	m, notes := r.timeline.Plan()
	for _, note := range notes {
		r.repo.Notice(note)
	}
	if resumed.backup == "" || resumed.base != "" {
		r.tag.base = first.ID
	}
	return m, r.cutPlan(ctx, m)
}

// suggestEarlierPoint tells how to get a topic that could not be brought to the time limit.
func (r *restoreRun) suggestEarlierPoint(t *topicRestore) {
	if r.timeline == nil {
		return
	}
	if base := r.timeline.Fallback(t.saved.Name); base != nil {
		r.repo.noticef("to get it as it was at %s, delete topic %s and run this with --backup %s in place of --until",
			base.Time.Format(time.RFC3339), t.name, base.ID)
	}
}

// findPointBefore returns the last of some backups that had ended by the time limit, or nil.
func (r *restoreRun) findPointBefore(ctx context.Context, c *catalog, ids []backupfile.ID,
) (*backupfile.Manifest, error) {
	for _, id := range slices.Backward(ids) {
		// An id is ahead of its backup's time after several backups in one second, or if clocks disagree.
		if id.Time().After(r.Until.Add(backup.LeaseInterval)) {
			continue
		}
		m, err := c.manifest(ctx, id)
		if err != nil && !isUnusable(err) {
			return nil, err
		}
		if err == nil && !backup.EndOf(m).After(r.Until) {
			return m, nil
		}
	}
	return nil, nil
}

// surveyTimestamps reads the records that later backups add, so that all ends are known before any write.
func (r *restoreRun) surveyTimestamps(ctx context.Context) error {
	later := &backupfile.Manifest{Increments: r.timeline.LaterIncrements()}
	return r.repo.withPatience(r.Timeout).scan(ctx, later, r.timeline.Surveys, func(p pack) error {
		for _, e := range p.entries {
			if e.Batches != nil {
				r.timeline.Survey(p.id, e.Chunk)
			}
		}
		return nil
	})
}

// scan is Repository.scan for the manifest that is restored. With a time limit, it makes the chunks of
// several backups look like those of one.
func (r *restoreRun) scan(ctx context.Context, wanted chunkFilter, use func(pack) error) error {
	if r.timeline == nil {
		return r.repo.scan(ctx, r.manifest, wanted, use)
	}
	isWanted := func(id backupfile.PackID, stored backupfile.Chunk) bool {
		c, planned := r.timeline.Translate(id, stored)
		return planned && wanted(id, c)
	}
	return r.repo.scan(ctx, r.manifest, isWanted, func(p pack) error {
		var entries []backupfile.Entry
		for _, e := range p.entries {
			if c, planned := r.timeline.Translate(p.id, e.Chunk); planned {
				e.Chunk = c
				entries = append(entries, e)
			}
		}
		p.entries = entries
		return use(p)
	})
}
