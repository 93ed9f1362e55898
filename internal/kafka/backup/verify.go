package backup

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/format/backupfile"
)

// Verified is the result of Verify.
type Verified struct {
	Intact, Damaged int // backups
	Bytes           int64
}

// verification checks backups from the newest to the oldest. The increments of an older backup usually begin
// those of the newest, so that one scan serves all.
type verification struct {
	Verified
	repo     *Repository
	scanned  []backupfile.Increment
	coverage backup.Coverage            // of scanned
	absent   error                      // of the last pack of scanned that does not exist
	intact   map[backupfile.PackID]bool // Only their indexes are read again.
}

// Verify reads all that a restore of a backup would, or of all backups if id is empty. Damage is a Problem.
func (r *Repository) Verify(ctx context.Context, id backupfile.ID) (Verified, error) {
	c, err := r.readCatalog(ctx)
	if err != nil {
		return Verified{}, err
	}
	ids := c.ids
	if id != "" {
		ids = []backupfile.ID{id}
	}
	v := &verification{repo: r.withPatience(DefaultTimeout), intact: map[backupfile.PackID]bool{}}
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
			if err := v.scan(ctx, m); err != nil {
				return v.Verified, err
			}
			v.check(m)
		}
	}
	if v.Intact+v.Damaged == 0 {
		return v.Verified, errNoBackup
	}
	return v.Verified, nil
}

func beginsWith(all, first []backupfile.Increment) bool {
	return len(first) <= len(all) && slices.Equal(first, all[:len(first)])
}

func (v *verification) scan(ctx context.Context, m *backupfile.Manifest) error {
	if beginsWith(v.scanned, m.Increments) {
		return nil
	}
	v.scanned, v.coverage, v.absent = m.Increments, backup.Coverage{}, nil
	known := maps.Clone(v.intact)
	unread := func(id backupfile.PackID, _ backupfile.Chunk) bool { return !known[id] }
	return v.repo.scan(ctx, m, unread, func(p pack) error {
		switch {
		case p.err == nil:
			v.intact[p.id] = true
		case errors.Is(p.err, backupfile.ErrDamaged):
			v.repo.Notice(p.err.Error()) // It is a problem only if a backup needs those chunks.
		default:
			v.absent = p.err
		}
		for _, e := range p.entries {
			if known[p.id] || e.Batches != nil {
				v.coverage.Add(e.Chunk)
				v.Bytes += int64(len(e.Batches))
			}
		}
		v.repo.Progress(v.Bytes)
		return nil
	})
}

func (v *verification) check(m *backupfile.Manifest) {
	whole, isNewest := true, v.Intact+v.Damaged == 0
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			for _, missing := range v.coverage.Missing(p) {
				v.repo.problemf("backup %s: %s-%d: %v are in a damaged or missing pack", m.ID, t.Name, i, missing)
				whole = false
			}
			report := v.repo.noticef
			if isNewest && isUnread(p) && !t.Unselected { // A restore would stop here.
				report = v.repo.problemf
			}
			if p.Stop != nil {
				report("backup %s: %s-%d stopped at offset %d: %s", m.ID, t.Name, i, p.End, p.Stop.Message)
			}
		}
	}
	if whole {
		v.Intact++
		return
	}
	v.Damaged++
	if v.absent != nil {
		v.repo.noticef("the last pack that is missing or pruned: %v", v.absent)
		v.absent = nil
	}
}
