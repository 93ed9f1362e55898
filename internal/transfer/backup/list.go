package backup

import (
	"context"
	"errors"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/objectstore"
)

// Inventory finds the lost packs of listed backups. Only Verify finds damage inside a pack.
type Inventory struct {
	indexes *survey
}

// NewInventory returns an Inventory, which is fastest if it is asked about backups in their order.
func (r *Repository) NewInventory() *Inventory {
	return &Inventory{indexes: r.newPackListing().newSurvey(noChunks)}
}

// Stored returns what the store holds of a backup, for backup.Judge. It reads indexes only if packs have gone
// since the backup was taken.
func (v *Inventory) Stored(ctx context.Context, m *backupfile.Manifest) (stored backup.Coverage, err error) {
	if err := v.indexes.cover(ctx, m); err != nil {
		return nil, err
	}
	if v.indexes.countAbsent(m) == m.AbsentPacks {
		return nil, nil
	}
	stored, err = v.indexes.coverage(ctx, m)
	if errors.Is(err, objectstore.ErrArchived) {
		v.indexes.repo.noticef("the packs of backup %s were not checked: %v", m.ID, err)
		return nil, nil
	}
	return stored, err
}
