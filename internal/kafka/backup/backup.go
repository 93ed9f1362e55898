package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/kafka/mirror/source"
)

// Options configure a backup. The zero value adds what is new in all topics.
type Options struct {
	Topics func(name string) bool // nil for all; _schemas is always included
	// StartOver selects the topics whose partitions are copied anew instead of stopping. It may be nil.
	StartOver func(name string) bool
	Full      bool          // depend on no earlier backup
	Rate      int64         // bytes per second, or 0
	Timeout   time.Duration // 0 for DefaultTimeout
}

// backupRun is one run of Backup.
type backupRun struct {
	Options
	repo   *Repository
	client *kgo.Client

	base     *backupfile.Manifest // empty if there is none
	manifest *backupfile.Manifest
	leases   []backupfile.Lease
	packs    *packWriter
}

// Backup copies what the cluster has gained since the latest backup, and returns the new manifest. A
// partition that stops is a Problem. After an error, the earlier backups are as they were.
func (r *Repository) Backup(ctx context.Context, client *kgo.Client, o Options,
) (*backupfile.Manifest, error) {
	o.Timeout = cmp.Or(o.Timeout, DefaultTimeout)
	cluster, err := source.Describe(ctx, client)
	if err != nil {
		return nil, err
	}
	b := &backupRun{Options: o, repo: r, client: client}
	if err := b.begin(ctx, cluster.ID); err != nil {
		return nil, err
	}
	object, err := b.writePacks(ctx, cluster)
	if err != nil {
		// A full store gets its space back. What cannot be deleted now is left to pruning, with its leases.
		if ctx.Err() == nil && deleteAll(ctx, r, b.packs.keys) == nil {
			_ = deleteAll(ctx, r, b.leases)
		}
		return nil, err
	}
	// If this fails, the packs must stay, since the manifest may have arrived all the same.
	if err := r.put(ctx, b.manifest.ID.ManifestKey(), object); err != nil {
		return nil, err
	}
	if err := deleteAll(ctx, r, b.leases); err != nil {
		r.noticef("the backup is finished, but its lease is left to pruning: %v", err)
	}
	return b.manifest, nil
}

// begin chooses the base, and protects it from pruning by a lease.
func (b *backupRun) begin(ctx context.Context, cluster string) error {
	c, err := b.repo.readCatalog(ctx)
	if err != nil {
		return err
	}
	base, skipped, err := c.findNewest(ctx, anyBackup)
	if err != nil {
		return err
	}
	if base != nil && base.Cluster != cluster {
		return fmt.Errorf("this URL holds backups of cluster %s, but this is cluster %s; give each cluster its own URL", base.Cluster, cluster)
	}
	for _, fault := range skipped {
		b.repo.noticef("%v; the new backup does not depend on it", fault)
	}
	b.base = cmp.Or(base, &backupfile.Manifest{})
	if b.Full {
		b.base = &backupfile.Manifest{NextLog: b.base.NextLog}
	}
	now := time.Now()
	b.manifest = &backupfile.Manifest{
		ID: backupfile.NewID(now, c.newest(), rand.Uint32()), Cluster: cluster, Time: now.UTC(),
		Increments: slices.Clone(b.base.Increments), NextLog: b.base.NextLog,
	}
	if err := b.renewLease(ctx); err != nil || b.base.ID == "" {
		return err
	}
	// A prune that has missed the lease removes the base only if there was a later backup by then.
	if c, err = b.repo.readCatalog(ctx); err != nil {
		return err
	}
	c.ids = slices.DeleteFunc(c.ids, func(id backupfile.ID) bool { return id <= base.ID || id == b.manifest.ID })
	later, _, err := c.findNewest(ctx, anyBackup)
	if later == nil {
		return err
	}
	_ = deleteAll(ctx, b.repo, b.leases) // Otherwise pruning does.
	b.leases = nil
	return b.begin(ctx, cluster)
}

// renewLease writes a lease if one is due. It fails if pruning may have taken this backup for dead.
func (b *backupRun) renewLease(ctx context.Context) error {
	now := time.Now().Round(0) // The monotonic clock stands still while a machine sleeps.
	if len(b.leases) > 0 {
		silence := now.Sub(b.leases[len(b.leases)-1].Time)
		if silence < backup.LeaseInterval {
			return nil
		}
		if silence > backup.LeaseLife-backup.LeaseInterval {
			return errors.New("the backup has stood still for so long that pruning may have removed a part of it; run it again")
		}
	}
	lease := backupfile.Lease{Backup: b.manifest.ID, Base: b.base.ID, Time: now}
	b.leases = append(b.leases, lease)
	return b.repo.put(ctx, lease.String(), []byte("\n"))
}

// writePacks does all but write the manifest, which it returns.
//
// What refers to something is read before it: groups' positions before the records, and the records before
// their schemas.
func (b *backupRun) writePacks(ctx context.Context, cluster source.Cluster) (manifest []byte, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	b.packs = &packWriter{
		repo: b.repo, backup: b.manifest.ID, fail: fail, slots: make(chan struct{}, parallelUploads),
	}
	defer b.packs.uploads.Wait()
	defer fail(nil)

	records, schemas, err := b.describeTopics(ctx, cluster)
	if err != nil {
		return nil, err
	}
	all := slices.Concat(records, schemas)
	b.readACLs(ctx)
	b.readGroups(ctx, all)
	if err := b.copyPartitions(ctx, records); err != nil {
		return nil, err
	}
	if err := b.copyPartitions(ctx, schemas); err != nil {
		return nil, err
	}
	if err := b.packs.flush(ctx); err != nil {
		return nil, err
	}
	if err := b.renewLease(ctx); err != nil {
		return nil, err
	}
	if n := len(b.packs.keys); n > 0 {
		b.manifest.Increments = append(b.manifest.Increments, backupfile.Increment{Backup: b.manifest.ID, Packs: n})
	}
	for _, p := range all {
		p.finish()
	}
	b.reportStops()
	return b.manifest.Encode()
}

func (b *backupRun) reportStops() {
	for _, t := range b.manifest.Topics {
		for i, p := range t.Partitions {
			if p.Stop == nil {
				continue
			}
			remedy := fmt.Sprintf("To copy it anew, add --start-over %s; earlier backups keep the old records", t.Name)
			if !hasDiverged(p.Stop) {
				remedy = "The next backup tries again"
			}
			b.repo.problemf("%s-%d stopped at offset %d (%s): %s. %s",
				t.Name, i, p.End, p.Stop.Cause, p.Stop.Message, remedy)
		}
	}
}
