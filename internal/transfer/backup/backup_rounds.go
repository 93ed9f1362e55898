package backup

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/transfer/source"
)

// round is one pass over the cluster. Its groups' positions and its partitions' ends are as far apart in time
// as it is long. So a long round is followed by a shorter one, which adds what has changed meanwhile.
type round struct {
	base     *backupfile.Manifest // of the backup or the round before; empty if there is none
	manifest *backupfile.Manifest
	copies   []*partitionCopy
	problems []string // other than stopped partitions
	// restoring has the topics that a restore is filling under a new name, which the backup leaves out.
	// leaveOutRenamedRestores replaces it.
	restoring map[string]bool
	isFinal   bool // The next round has failed, so nothing more may be copied.

	positionsAt, lastRecordsAt time.Time
}

func (r *round) length() time.Duration { return r.lastRecordsAt.Sub(r.positionsAt) }

func (r *round) isFirst() bool { return r.base.ID != r.manifest.ID }

// faults counts what the round could not read.
func (r *round) faults() int {
	n := len(r.problems)
	for _, p := range r.copies {
		if p.entry.Stop != nil {
			n++
		}
	}
	return n
}

// copyRounds copies until a round is short, and then finds the cut between transactions.
func (b *backupRun) copyRounds(ctx context.Context, cluster source.Cluster) error {
	b.transactions = newTransactionWatch(b.base)
	if err := b.copyRound(ctx, cluster); err != nil {
		return err
	}
	before := time.Duration(math.MaxInt64)
	for !b.isFinal && len(b.problems) == 0 && backup.NeedsRound(b.length(), before) {
		before = b.length()
		if err := b.copyNextRound(ctx); err != nil {
			return err
		}
	}
	return b.cutTransactions(ctx)
}

// copyNextRound keeps the round before, as the final one, if the cluster fails.
func (b *backupRun) copyNextRound(ctx context.Context) error {
	cluster, err := source.Describe(ctx, b.client)
	if err != nil || cluster.ID != b.manifest.Cluster {
		b.isFinal = true
		return context.Cause(ctx)
	}
	last, packs := b.round, len(b.packs.keys)
	next := *last.manifest
	next.Topics, next.ACLs, next.Omissions = nil, nil, nil
	b.round = round{base: last.manifest, manifest: &next}
	if err := b.copyRound(ctx, cluster); err != nil {
		return err
	}
	if b.faults() > last.faults() {
		b.round = last
		b.isFinal = true
		_ = deleteAll(ctx, b.repo.withPatience(0), b.packs.keys[packs:]) // No manifest counts them.
	}
	return nil
}

// copyRound reads what refers to something before that: groups' positions before the records, and the records
// before their schemas.
func (b *backupRun) copyRound(ctx context.Context, cluster source.Cluster) error {
	records, schemas, err := b.describeTopics(ctx, cluster)
	if err != nil {
		return err
	}
	b.copies = slices.Concat(records, schemas)
	b.noteForeignSettings()
	if err := b.readACLs(ctx); err != nil {
		return err
	}
	b.readApplications(ctx)
	b.readGroups(ctx, b.copies)
	b.positionsAt = time.Now()
	if err := b.copyPartitions(ctx, records); err != nil {
		return err
	}
	if err := b.copyPartitions(ctx, schemas); err != nil {
		return err
	}
	return b.finishRound(ctx)
}

// finishRound brings the manifest up to date with what has been copied.
func (b *backupRun) finishRound(ctx context.Context) error {
	for _, p := range b.copies {
		p.finish()
	}
	return b.flushPacks(ctx)
}

// flushPacks makes all chunks durable, and enters their packs in the manifest.
func (b *backupRun) flushPacks(ctx context.Context) error {
	if err := b.packs.flush(ctx); err != nil {
		return err
	}
	b.manifest.Increments = slices.Clone(b.earlier)
	if n := len(b.packs.keys); n > 0 {
		b.manifest.Increments = append(b.manifest.Increments, backupfile.Increment{Backup: b.manifest.ID, Packs: n})
	}
	return b.renewLease(ctx)
}
