package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/objectstore"
)

// readAhead is how many packs are read while one is being used.
const readAhead = 4

// pack is what could be read of a pack.
type pack struct {
	id backupfile.PackID
	// entries have Batches, possibly empty but not nil, if they were wanted and are intact.
	entries []backupfile.Entry
	// err satisfies isDamage if the pack, its index or a wanted chunk is damaged or missing.
	err error
}

// chunkFilter selects the chunks whose batches are read. Several goroutines call it at once.
type chunkFilter func(backupfile.PackID, backupfile.Chunk) bool

func noChunks(backupfile.PackID, backupfile.Chunk) bool { return false }

// readRange leaves the rest of b alone if the object is too short. The checksums then tell what is lost.
func (r *Repository) readRange(ctx context.Context, key backupfile.PackKey, position int64, b []byte) error {
	if len(b) == 0 {
		return nil
	}
	err := r.Store.ReadRange(ctx, r.Prefix+key.String(), position, b)
	if errors.Is(err, objectstore.ErrTooShort) {
		return nil
	}
	return err
}

// readRevision sends one request for the index, and one for all wanted chunks.
func (r *Repository) readRevision(ctx context.Context, key backupfile.PackKey, wanted chunkFilter,
) ([]backupfile.Entry, error) {
	index := make([]byte, backupfile.IndexSize(key.Chunks))
	if err := r.readRange(ctx, key, 0, index); err != nil {
		return nil, err
	}
	entries, err := backupfile.DecodeIndex(key.Pack, index)
	if err != nil {
		return nil, fmt.Errorf("%s is %w", key, err)
	}
	var selected []*backupfile.Entry
	for i := range entries {
		if wanted(key.Pack, entries[i].Chunk) {
			selected = append(selected, &entries[i])
		}
	}
	if len(selected) == 0 {
		return entries, nil
	}
	first, last := selected[0], selected[len(selected)-1]
	data := make([]byte, last.Position+last.Size-first.Position)
	if err := r.readRange(ctx, key, first.Position, data); err != nil {
		return nil, err
	}
	for _, e := range selected {
		batches := slices.Clip(data[e.Position-first.Position:][:e.Size])
		if e.Matches(batches) {
			e.Batches = batches
		} else if err == nil {
			err = fmt.Errorf("%s is %w: the checksum of the chunk at byte %d does not match",
				key, backupfile.ErrDamaged, e.Position)
		}
	}
	return entries, err
}

// readPack returns the first intact revision, or else what is left of the first. There are several only
// during a prune or after an interrupted one.
func (r *Repository) readPack(ctx context.Context, id backupfile.PackID, packs packList, wanted chunkFilter,
) pack {
	first := pack{id: id, err: fmt.Errorf("%s_*.pack: %w", id, objectstore.ErrNotFound)}
	for i, key := range packs[id] {
		p := pack{id: id}
		p.err = r.retry(ctx, func() (err error) {
			p.entries, err = r.readRevision(ctx, key, wanted)
			return err
		})
		if !isDamage(p.err) {
			return p
		}
		if i == 0 {
			first = p
		}
	}
	return first
}

// scan passes the packs of a backup to use, in order. That includes damaged packs and missing ones, which
// pruning may have removed. It ends at a fault of the store, or at an error of use.
func (r *Repository) scan(ctx context.Context, m *backupfile.Manifest, wanted chunkFilter,
	use func(pack) error,
) error {
	listing := r.newPackListing()
	if err := listing.refresh(ctx); err != nil {
		return err
	}
	return listing.scan(ctx, m.Increments, wanted, use)
}

// scan is Repository.scan for increments that had been written when the packs were listed.
func (l *packListing) scan(ctx context.Context, increments []backupfile.Increment, wanted chunkFilter,
	use func(pack) error,
) (err error) {
	var readers sync.WaitGroup
	defer readers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var queue []chan pack
	useNext := func() error {
		p := <-queue[0]
		queue = queue[1:]
		if errors.Is(p.err, objectstore.ErrNotFound) && len(l.packs[p.id]) > 0 { // A prune has replaced it.
			if err := l.refresh(ctx); err != nil {
				return err
			}
			p = l.repo.readPack(ctx, p.id, l.packs, wanted)
		}
		if p.err != nil && !isDamage(p.err) {
			return p.err
		}
		return use(p)
	}
	for id := range packsOf(increments) {
		result, listed := make(chan pack, 1), l.packs
		readers.Go(func() { result <- l.repo.readPack(ctx, id, listed, wanted) })
		queue = append(queue, result)
		if len(queue) > readAhead {
			if err := useNext(); err != nil {
				return err
			}
		}
	}
	for len(queue) > 0 && err == nil {
		err = useNext()
	}
	return err
}
