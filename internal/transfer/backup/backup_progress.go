package backup

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"time"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/format/backupfile"
)

// progressIsDue is false in later rounds, which may yet be discarded.
func (b *backupRun) progressIsDue() bool {
	hasNews := len(b.packs.keys)+len(b.packs.chunks) > 0
	return b.isFirst() && hasNews && time.Since(b.leases[0].Time) >= backup.LeaseInterval
}

// saveProgress writes a partial manifest, from which the next backup continues if this one dies. This one
// continues from it too, under a new id. Pruning thus sees only backups and their bases.
func (b *backupRun) saveProgress(ctx context.Context) error {
	if err := b.flushPacks(ctx); err != nil {
		return err
	}
	object, err := b.encodeProgress()
	if err != nil {
		return err
	}
	saved, oldLeases := b.manifest.ID, b.leases
	b.manifest.ID = backupfile.NewID(time.Now(), saved, rand.Uint32())
	b.earlier = b.manifest.Increments
	b.packs.backup, b.packs.keys = b.manifest.ID, nil
	// The first base stays needed, since a partition that fails to be copied anew returns to its old log.
	b.bases, b.leases = []backupfile.ID{b.base.ID, saved}, nil
	if err := b.renewLease(ctx); err != nil {
		return err
	}
	if err := b.repo.put(ctx, saved.ManifestKey(), object); err != nil {
		return err
	}
	b.endLeases(ctx, oldLeases)
	return nil
}

// encodeProgress returns the manifest as if all partitions had stopped where they are.
func (b *backupRun) encodeProgress() ([]byte, error) {
	interrupted := &backupfile.Stop{Cause: string(causeUnavailable), Message: "the backup was interrupted"}
	for _, p := range b.copies {
		p.entry.Resume, _ = json.Marshal(p.Position) // It holds only numbers.
		if p.entry.Stop == nil {
			p.entry.Stop = interrupted
		}
	}
	object, err := b.manifest.Encode()
	for _, p := range b.copies {
		if p.entry.Stop == interrupted {
			p.entry.Stop = nil
		}
	}
	return object, err
}
