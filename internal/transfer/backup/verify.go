package backup

import (
	"context"
	"errors"
	"slices"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/format/backupfile"
)

// Verified is the result of Verify.
type Verified struct {
	// These count backups. An Incomplete one is as it was written, but was not whole even then.
	Intact, Incomplete, Damaged int
	LatestIsWhole               bool // of the verified ones
	Bytes                       int64
}

func (v Verified) backups() int { return v.Intact + v.Incomplete + v.Damaged }

// verification checks backups from the newest to the oldest.
type verification struct {
	Verified
	*survey
}

// Verify reads all that a restore of a backup would, or of all backups if id is empty. Each fault of a
// verdict is a Problem, except those of a failed run that a whole latest backup has replaced. That run has
// reported them itself, and a schedule that prunes only after verifying could never get rid of it.
func (r *Repository) Verify(ctx context.Context, id backupfile.ID) (Verified, error) {
	c, err := r.readCatalog(ctx)
	if err != nil {
		return Verified{}, err
	}
	ids := c.ids
	if id != "" {
		ids = []backupfile.ID{id}
	}
	v := &verification{survey: r.withPatience(DefaultTimeout).newPackListing().newSurvey(allChunks)}
	for _, id := range slices.Backward(ids) {
		m, err := c.choose(ctx, id)
		switch {
		case isDamage(err):
			r.Problem(err.Error())
			v.Damaged++
		case errors.Is(err, errSuperseded) && len(ids) > 1:
		case isUnusable(err) && len(ids) > 1:
			r.Notice(err.Error())
		case err != nil:
			return v.Verified, err
		default:
			if err := v.check(ctx, m); err != nil {
				return v.Verified, err
			}
		}
	}
	if v.backups() == 0 {
		return v.Verified, errNoBackup
	}
	return v.Verified, nil
}

func (v *verification) check(ctx context.Context, m *backupfile.Manifest) error {
	stored, err := v.coverage(ctx, m)
	if err != nil {
		return err
	}
	for _, damage := range v.damaged {
		v.repo.Notice(damage.Error()) // It is a problem only if a backup needs those chunks.
	}
	v.Bytes, v.damaged = v.bytes, nil
	verdict := backup.JudgeTopics(stored, m.Topics...)
	report := v.repo.problemf
	if v.LatestIsWhole && !verdict.Has(backup.Lost) {
		report = v.repo.noticef
	}
	for _, fault := range verdict {
		report("backup %s: %s", m.ID, fault.Text)
	}
	if v.backups() == 0 {
		v.LatestIsWhole = verdict.Whole()
	}
	switch {
	case verdict.Whole():
		v.Intact++
	case !verdict.Has(backup.Lost):
		v.Incomplete++
	default:
		v.Damaged++
		if v.absent != nil {
			v.repo.noticef("the last pack that is missing or pruned: %v", v.absent)
			v.absent = nil
		}
	}
	return nil
}
