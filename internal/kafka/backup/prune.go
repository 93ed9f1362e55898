package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/kafka/objectstore"
)

// Pruned is the result of Prune.
type Pruned struct {
	Removed []backupfile.ID
	Kept    int
	Bytes   int64 // of the batches that were removed
}

// pruning is one run of Prune.
type pruning struct {
	Pruned
	*catalog
	needs  *backup.Needs
	dryRun bool
}

// Prune removes the backups that began more than age ago, except the latest, and all chunks that the others
// do not need. With dryRun it only counts them.
func (r *Repository) Prune(ctx context.Context, age time.Duration, dryRun bool) (Pruned, error) {
	// The latest backup is determined before the leases are listed. A backup whose lease comes too late for that
	// list continues this backup or a later one, and all of those are kept.
	latest, whole, err := r.latestForPruning(ctx)
	if err != nil {
		return Pruned{}, err
	}
	c, err := r.readCatalog(ctx)
	if err != nil {
		return Pruned{}, err
	}
	c.acceptsPartial = true
	p := &pruning{catalog: c, needs: backup.NewNeeds(c.leases, time.Now()), dryRun: dryRun}
	if err := p.chooseBackups(ctx, latest, whole, time.Now().Add(-age)); err != nil {
		return Pruned{}, err
	}
	err = p.remove(ctx)
	return p.Pruned, err
}

// latestForPruning returns the id of the newest backup that could read all selected partitions, or else of
// the newest usable one, or else "". It also returns that of the newest that lacks nothing, which is older
// if --topics now leaves out what could not be read.
func (r *Repository) latestForPruning(ctx context.Context) (latest, whole backupfile.ID, _ error) {
	c, err := r.readCatalog(ctx)
	if err != nil {
		return "", "", err
	}
	if len(c.ids) == 0 {
		return "", "", errNoBackup
	}
	var newest backupfile.ID
	m, _, err := c.findNewest(ctx, func(m *backupfile.Manifest) bool {
		newest = max(newest, m.ID)
		if !slices.ContainsFunc(m.Topics, failedToRead) {
			latest = max(latest, m.ID)
		}
		return !slices.ContainsFunc(m.Topics, hasUnreadPartition)
	})
	switch {
	case m == nil:
		return cmp.Or(latest, newest), "", err
	case m.ID != latest:
		r.noticef("backup %s is the last that could read all partitions, so it stays", m.ID)
	case m.ID != newest:
		r.noticef("backup %s is the last that could read all partitions, so it and the later ones stay", m.ID)
	}
	return latest, m.ID, nil
}

func hasUnreadPartition(t backupfile.Topic) bool { return slices.ContainsFunc(t.Partitions, isUnread) }

// failedToRead is false if the backup has only taken the topic over from an earlier one.
func failedToRead(t backupfile.Topic) bool { return !t.Unselected && hasUnreadPartition(t) }

func (p *pruning) chooseBackups(ctx context.Context, latest, whole backupfile.ID, before time.Time) error {
	for _, id := range p.ids {
		m, err := p.manifest(ctx, id)
		began := id.Time()
		if err == nil {
			began = m.Time
		}
		unfinished := errors.Is(err, ErrUnfinished)
		expired := began.Before(before) && id < latest && id != whole
		if err == nil && m.Partial {
			expired = id < latest || time.Since(id.Time()) > backup.ProgressLife+backup.LeaseLife
		}
		switch {
		case err != nil && !isUnusable(err):
			return err
		case unfinished && p.needs.Running(id):
			p.repo.noticef("%v; it and the backup that it continues stay until it has been silent for an hour", err)
		case (expired || unfinished) && !p.needs.Manifest(id):
			p.Removed = append(p.Removed, id)
		case errors.Is(err, errPruned): // Its successor may be missing from this listing.
			return fmt.Errorf("%w by another process; run this again", err)
		case err != nil:
			return fmt.Errorf("%w; nothing was removed, because it is unknown what that backup needs. Repair the manifest, or delete it and take a new backup", err)
		case m.Partial:
			p.needs.Keep(m)
		default:
			p.needs.Keep(m)
			p.Kept++
		}
	}
	return nil
}

// remove begins with the manifests, so that each backup that can be listed is whole at all times. It deletes
// whole packs before it rewrites any, since the store may be full.
func (p *pruning) remove(ctx context.Context) error {
	for _, id := range p.Removed {
		if p.dryRun {
			break
		}
		if err := p.repo.delete(ctx, id.ManifestKey()); err != nil {
			return err
		}
	}
	ids := slices.SortedFunc(maps.Keys(p.packs), comparePacks)
	ids = slices.DeleteFunc(ids, func(id backupfile.PackID) bool { return p.needs.Running(id.Backup) })
	outcomes := make([]packOutcome, len(ids))
	_, err := objectstore.Overlap(len(ids), parallelIndexReads, func(i int) error {
		return p.deleteIfUnneeded(ctx, ids[i], &outcomes[i])
	})
	if err != nil {
		return err
	}
	_, err = objectstore.Overlap(len(ids), parallelUploads, func(i int) error {
		if p.dryRun || !outcomes[i].rewrite {
			return nil
		}
		return p.rewrite(ctx, ids[i], &outcomes[i])
	})
	for _, outcome := range outcomes {
		if outcome.fault == nil {
			p.Bytes += outcome.freed
		} else if errors.Is(outcome.fault, backupfile.ErrDamaged) { // Otherwise another prune has been faster.
			p.repo.problemf("%v; it is left as it is, and `kalda backup verify` tells which backups need it", outcome.fault)
		}
	}
	if err != nil || p.dryRun {
		return err
	}
	ended := slices.DeleteFunc(p.leases, func(l backupfile.Lease) bool { return p.needs.Running(l.Backup) })
	return deleteAll(ctx, p.repo, ended)
}

const parallelIndexReads = 16

// packOutcome is what pruning has found in a pack.
type packOutcome struct {
	freed   int64
	rewrite bool
	fault   error // satisfies isDamage
}

func (p *pruning) isNeeded(id backupfile.PackID, c backupfile.Chunk) bool {
	return p.needs.Increment(id.Backup) && p.needs.Chunk(c)
}

func (p *pruning) deleteIfUnneeded(ctx context.Context, id backupfile.PackID, outcome *packOutcome) error {
	index := p.repo.readPack(ctx, id, p.packs, noChunks)
	if index.err != nil && !isDamage(index.err) {
		return index.err
	}
	if p.needs.Increment(id.Backup) {
		outcome.fault = index.err
	}
	needed := 0
	for _, e := range index.entries {
		if p.isNeeded(id, e.Chunk) {
			needed++
		} else {
			outcome.freed += e.Size
		}
	}
	outcome.rewrite = needed > 0 && (outcome.freed > 0 || len(p.packs[id]) > 1)
	if needed > 0 || outcome.fault != nil || p.dryRun {
		return nil //nolint:nilerr // The outcome reports the fault, and the other packs go on.
	}
	return deleteAll(ctx, p.repo, p.packs[id])
}

// rewrite replaces a pack by a revision with only the needed chunks. A revision is deleted only once a higher
// one is durable, so two prunes cannot delete each other's.
func (p *pruning) rewrite(ctx context.Context, id backupfile.PackID, outcome *packOutcome) error {
	old := p.repo.readPack(ctx, id, p.packs, p.isNeeded)
	if isDamage(old.err) {
		outcome.fault = old.err
		return nil
	}
	if old.err != nil {
		return old.err
	}
	var chunks []backupfile.Chunk
	for _, e := range old.entries {
		if e.Batches != nil {
			chunks = append(chunks, e.Chunk)
		}
	}
	revisions := p.packs[id]
	key := backupfile.PackKey{
		Pack: id, Revision: revisions[len(revisions)-1].Revision + 1, Random: rand.Uint32(), Chunks: len(chunks),
	}
	if err := p.repo.putPack(ctx, key, chunks); err != nil {
		return err
	}
	return deleteAll(ctx, p.repo, revisions)
}
