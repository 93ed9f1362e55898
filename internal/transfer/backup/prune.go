package backup

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/objectstore"
)

// Pruned is the result of Prune.
type Pruned struct {
	Removed []backupfile.ID
	Kept    int
	Bytes   int64 // of the batches that were removed
	// Topics has the names of the topics in all backups before the prune.
	Topics map[string]bool
}

// PruneOptions configure a prune.
type PruneOptions struct {
	Age    time.Duration
	Forget func(topic string) bool // selects the topics whose past need not be kept; may be nil
	DryRun bool                    // only count
}

// pruning is one run of PruneWith.
type pruning struct {
	PruneOptions
	Pruned
	*catalog
	// listing serves to judge backups. Only the catalog's packs, listed before the leases, may be removed.
	listing *packListing
	needs   *backup.Needs
	expired map[backupfile.ID]bool // finished backups that stay only if they hold a last copy
}

// Prune is PruneWith, and forgets no topic.
func (r *Repository) Prune(ctx context.Context, age time.Duration, dryRun bool) (Pruned, error) {
	return r.PruneWith(ctx, PruneOptions{Age: age, DryRun: dryRun})
}

// PruneWith removes the backups that began more than Age ago, and all chunks that the others do not need. It
// keeps the latest backup, and the last whole copy of everything.
func (r *Repository) PruneWith(ctx context.Context, o PruneOptions) (Pruned, error) {
	// The latest backup is determined before the leases are listed. A backup whose lease comes too late for that
	// list continues this backup or a later one, and all of those are kept.
	latest, err := r.latestForPruning(ctx)
	if err != nil {
		return Pruned{}, err
	}
	c, err := r.reportingOnce().readCatalog(ctx)
	if err != nil {
		return Pruned{}, err
	}
	c.acceptsPartial = true
	p := &pruning{
		PruneOptions: o, Topics: map[string]bool{}, catalog: c, listing: c.repo.newPackListing(),
		needs: backup.NewNeeds(c.leases, time.Now()), expired: map[backupfile.ID]bool{},
	}
	if err := p.chooseBackups(ctx, latest); err != nil {
		return Pruned{}, err
	}
	err = p.remove(ctx)
	return p.Pruned, err
}

// latestForPruning returns the id of the newest finished backup, or "".
func (r *Repository) latestForPruning(ctx context.Context) (backupfile.ID, error) {
	c, err := r.readCatalog(ctx)
	if err != nil {
		return "", err
	}
	if len(c.ids) == 0 {
		return "", errNoBackup
	}
	m, _, err := c.findNewest(ctx, anyBackup)
	if m == nil {
		return "", err
	}
	return m.ID, nil
}

// remove begins with the manifests, so that each backup that can be listed is whole at all times. It deletes
// whole packs before it rewrites any, since the store may be full.
func (p *pruning) remove(ctx context.Context) error {
	for _, id := range p.Removed {
		if p.DryRun {
			break
		}
		if err := deleteAll(ctx, p.repo, p.manifests.keysOf(id)); err != nil {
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
		if p.DryRun || !outcomes[i].rewrite {
			return nil
		}
		return p.rewrite(ctx, ids[i], &outcomes[i])
	})
	for _, outcome := range outcomes {
		switch {
		case outcome.fault == nil:
			p.Bytes += outcome.freed
		case errors.Is(outcome.fault, objectstore.ErrArchived):
			p.repo.Notice("archived packs stay until no backup refers to them, as after one with --full")
		case errors.Is(outcome.fault, backupfile.ErrDamaged): // Otherwise another prune has been faster.
			p.repo.problemf("%v; it is left as it is, and `kalda backup verify` tells which backups need it", outcome.fault)
		}
	}
	if err != nil || p.DryRun {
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
	fault   error // satisfies isDamage, or is ErrArchived
}

func (p *pruning) isNeeded(id backupfile.PackID, c backupfile.Chunk) bool {
	return p.needs.Increment(id.Backup) && p.needs.Chunk(c)
}

func (p *pruning) deleteIfUnneeded(ctx context.Context, id backupfile.PackID, outcome *packOutcome) error {
	index := p.repo.readPack(ctx, id, p.packs, noChunks)
	if p.needs.Increment(id.Backup) { // Otherwise the index serves only to count the bytes.
		if index.err != nil && !isDamage(index.err) && !errors.Is(index.err, objectstore.ErrArchived) {
			return index.err
		}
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
	if needed > 0 || outcome.fault != nil || p.DryRun {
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
