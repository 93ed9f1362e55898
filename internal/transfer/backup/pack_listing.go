package backup

import (
	"context"

	"github.com/kalda/kalda/internal/format/backupfile"
)

// packListing is a list of the packs that serves many backups, also while other commands change the store.
// It can be out of date in two ways:
//
//   - It lacks the packs of a backup that has finished since. cover lists again for such a backup.
//   - It names a revision that a prune has replaced since. scan lists again when it does not find one.
type packListing struct {
	repo  *Repository
	packs packList
	// covered holds manifests that existed before packs was listed. A backup writes its manifest last, so a pack
	// of theirs that is not listed has been pruned or lost.
	covered  manifestList
	absentIn map[backupfile.Increment]int // what countAbsent has found in packs
}

func (r *Repository) newPackListing() *packListing { return &packListing{repo: r} }

func (l *packListing) refresh(ctx context.Context) error {
	packs, err := l.repo.listPacks(ctx)
	if err != nil {
		return err
	}
	l.packs, l.absentIn = packs, map[backupfile.Increment]int{}
	return nil
}

// cover makes sure that the listing is younger than a manifest that the caller has read.
func (l *packListing) cover(ctx context.Context, m *backupfile.Manifest) error {
	if len(l.covered[m.ID]) > 0 {
		return nil
	}
	manifests, err := l.repo.listManifests(ctx)
	if err != nil {
		return err
	}
	if err := l.refresh(ctx); err != nil {
		return err
	}
	l.covered = manifests
	return nil
}

// countAbsent is packList.countAbsent, but looks at an increment only once for all backups that share it.
func (l *packListing) countAbsent(m *backupfile.Manifest) (n int) {
	for _, increment := range m.Increments {
		absent, known := l.absentIn[increment]
		if !known {
			absent = l.packs.countAbsent(increment)
			l.absentIn[increment] = absent
		}
		n += absent
	}
	return n
}
