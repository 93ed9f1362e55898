package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/objectstore"
)

var (
	// ErrUnfinished is wrapped by the error for a backup that has begun, but has written no whole manifest.
	ErrUnfinished = errors.New("unfinished: it was interrupted, or is still running")

	// errSuperseded is the error for a partial manifest that a later backup has followed. It is not reported.
	errSuperseded = fmt.Errorf("%w, and a later backup has followed it", ErrUnfinished)

	errPruned   = errors.New("has just been pruned")
	errNoBackup = errors.New("there is no finished backup at this URL")
)

// catalog is a listing of a repository.
type catalog struct {
	repo      *Repository
	packs     packList
	leases    []backupfile.Lease
	manifests manifestList
	ids       []backupfile.ID // of the finished, unfinished and damaged backups, oldest first

	acceptsPartial bool // Partial manifests count as usable.
}

// readCatalog lists packs, then leases, then manifests. A backup has a lease from before its first pack until
// after its manifest, so the owner of each listed pack shows in one of the later lists.
func (r *Repository) readCatalog(ctx context.Context) (c *catalog, err error) {
	c = &catalog{repo: r}
	if c.packs, err = r.listPacks(ctx); err != nil {
		return nil, err
	}
	if c.leases, err = list(ctx, r, backupfile.LeaseFolder, backupfile.ParseLease); err != nil {
		return nil, err
	}
	if c.manifests, err = r.listManifests(ctx); err != nil {
		return nil, err
	}
	c.ids = slices.Sorted(maps.Keys(c.manifests))
	newestManifest := c.newest()
	for pack := range c.packs {
		if pack.Backup > newestManifest { // Pruning cannot have removed this one's manifest.
			c.ids = append(c.ids, pack.Backup)
		}
	}
	for _, lease := range c.leases {
		c.ids = append(c.ids, lease.Backup)
	}
	slices.Sort(c.ids)
	c.ids = slices.Compact(c.ids)
	return c, nil
}

func (c *catalog) newest() backupfile.ID {
	if len(c.ids) == 0 {
		return ""
	}
	return c.ids[len(c.ids)-1]
}

// manifest reads a backup's manifest. If the fault is the backup's, the error satisfies isUnusable.
func (c *catalog) manifest(ctx context.Context, id backupfile.ID) (m *backupfile.Manifest, err error) {
	if _, listed := slices.BinarySearch(c.ids, id); !listed {
		return nil, fmt.Errorf("there is no backup %q at this URL; `kalda backup list` shows the ids", id)
	}
	m, err = c.readManifest(ctx, id)
	leased := slices.ContainsFunc(c.leases, func(l backupfile.Lease) bool { return l.Backup == id })
	if isDamage(err) && leased {
		return nil, fmt.Errorf("backup %s is %w", id, ErrUnfinished)
	}
	switch {
	case err != nil:
		return nil, err
	case !m.Partial || c.acceptsPartial:
		m.AddImpliedFaults()
		return m, nil
	case id == c.newest():
		return nil, fmt.Errorf("backup %s is %w", id, ErrUnfinished)
	}
	return nil, fmt.Errorf("backup %s is %w", id, errSuperseded)
}

// readManifest returns the first intact revision. There are several only during a prune or after an
// interrupted one.
func (c *catalog) readManifest(ctx context.Context, id backupfile.ID) (m *backupfile.Manifest, err error) {
	hasVanished := false
	for _, key := range c.manifests.keysOf(id) {
		m, err = c.repo.readManifestRevision(ctx, key)
		if !isDamage(err) {
			return m, err
		}
		hasVanished = hasVanished || errors.Is(err, objectstore.ErrNotFound)
	}
	if !hasVanished || len(c.manifests[id]) == 0 {
		return nil, err
	}
	// A prune has removed the backup, or has trimmed it.
	present, err := c.repo.listManifests(ctx)
	if err != nil {
		return nil, err
	}
	if len(present[id]) == 0 || slices.Equal(present[id], c.manifests[id]) {
		return nil, fmt.Errorf("backup %s %w", id, errPruned)
	}
	c.manifests[id] = present[id]
	return c.readManifest(ctx, id)
}

func (r *Repository) readManifestRevision(ctx context.Context, key backupfile.ManifestKey,
) (m *backupfile.Manifest, err error) {
	err = r.retry(ctx, func() error {
		object, err := r.Store.ReadAll(ctx, r.Prefix+key.String(), backupfile.MaxManifestBytes)
		if err != nil {
			return err
		}
		m, err = backupfile.DecodeManifest(object)
		if err == nil && m.ID != key.Backup {
			err = fmt.Errorf("%w: it describes backup %q", backupfile.ErrDamaged, m.ID)
		}
		if err != nil {
			return fmt.Errorf("%s is %w", key, err)
		}
		return nil
	})
	return m, err
}

func isUnusable(err error) bool {
	return isDamage(err) || errors.Is(err, ErrUnfinished) || errors.Is(err, errPruned)
}

// findNewest returns the newest usable backup that is wanted, or nil, and the faults of the later ones.
func (c *catalog) findNewest(ctx context.Context, wanted func(*backupfile.Manifest) bool,
) (_ *backupfile.Manifest, skipped []error, _ error) {
	for _, id := range slices.Backward(c.ids) {
		m, err := c.manifest(ctx, id)
		switch {
		case errors.Is(err, errSuperseded):
		case isUnusable(err):
			skipped = append(skipped, err)
		case err != nil:
			return nil, nil, err
		case wanted(m):
			return m, skipped, nil
		}
	}
	return nil, skipped, nil
}

func anyBackup(*backupfile.Manifest) bool { return true }

// findBase is findNewest for the manifest that a new backup continues, which may be a partial one. A backup
// of some topics passes over the progress of others, which it could neither finish nor keep.
func (c *catalog) findBase(ctx context.Context, topics func(string) bool,
) (_ *backupfile.Manifest, skipped []error, _ error) {
	staysUnfinished := func(t backupfile.Topic) bool {
		isLeftOut := topics != nil && !topics(t.Name) && t.Name != schemalog.Topic
		return isLeftOut && !t.Unselected && backup.JudgeTopics(nil, t).Has(backup.Stopped)
	}
	c.acceptsPartial = true
	return c.findNewest(ctx, func(m *backupfile.Manifest) bool {
		isRecent := time.Since(m.ID.Time()) < backup.ProgressLife
		return !m.Partial || isRecent && !slices.ContainsFunc(m.Topics, staysUnfinished)
	})
}

// Latest stands for the id of the newest finished backup.
const Latest backupfile.ID = "latest"

// choose reads the manifest of a backup, which may be Latest. Only the operator may pass over a damaged one.
func (c *catalog) choose(ctx context.Context, id backupfile.ID) (*backupfile.Manifest, error) {
	if id != Latest {
		return c.manifest(ctx, id)
	}
	m, skipped, err := c.findNewest(ctx, anyBackup)
	if err != nil {
		return nil, err
	}
	if m == nil {
		failure := errNoBackup
		for _, cause := range skipped {
			failure = fmt.Errorf("%w; %w", cause, failure)
		}
		return nil, failure
	}
	for _, fault := range skipped {
		if isDamage(fault) {
			return nil, fmt.Errorf("%w; to use the backup before it, add --backup %s", fault, m.ID)
		}
		c.repo.noticef("%v; using backup %s", fault, m.ID)
	}
	return m, nil
}

// Manifest returns the manifest of a backup, which may be Latest.
func (r *Repository) Manifest(ctx context.Context, id backupfile.ID) (*backupfile.Manifest, error) {
	c, err := r.readCatalog(ctx)
	if err != nil {
		return nil, err
	}
	return c.choose(ctx, id)
}

// List calls visit for each backup, oldest first, with its manifest or with the reason why it has none.
func (r *Repository) List(ctx context.Context, visit func(backupfile.ID, *backupfile.Manifest, error)) error {
	c, err := r.readCatalog(ctx)
	if err != nil {
		return err
	}
	if len(c.ids) == 0 {
		return errNoBackup
	}
	for _, id := range c.ids {
		m, err := c.manifest(ctx, id)
		if err != nil && !isUnusable(err) && !errors.Is(err, backupfile.ErrNewerVersion) {
			return err
		}
		if !errors.Is(err, errPruned) && !errors.Is(err, errSuperseded) {
			visit(id, m, err)
		}
	}
	return nil
}
