package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/objectstore"
)

const (
	// DefaultTimeout is how long a command waits for a cluster or a store that makes no progress.
	DefaultTimeout = 2 * time.Minute

	storeAttempts = 3
	retryPause    = time.Second
)

// Repository holds the backups of one cluster. Its methods call the three functions on their own goroutine.
type Repository struct {
	Store  *objectstore.Client
	Prefix string // of all keys; empty, or ending in a slash

	// Notice gets what the operator should know about a command that succeeds all the same.
	Notice func(text string)
	// Problem gets each part of a command that has failed. The command goes on, and returns no error for it.
	Problem func(text string)
	// Progress gets the bytes of batches that the command has read so far.
	Progress func(bytes int64)

	// patience is how long a failing store is tried. It is zero until the store has worked, so that a wrong
	// address or key shows at once.
	patience time.Duration
}

func (r *Repository) noticef(format string, args ...any)  { r.Notice(fmt.Sprintf(format, args...)) }
func (r *Repository) problemf(format string, args ...any) { r.Problem(fmt.Sprintf(format, args...)) }

// isDamage tells a fault of an object from a fault of the store, which says nothing about the backup.
func isDamage(err error) bool {
	return errors.Is(err, backupfile.ErrDamaged) || errors.Is(err, objectstore.ErrNotFound)
}

// retry repeats a call to the store that fails. It also reads damage again, which may have arisen on the way.
func (r *Repository) retry(ctx context.Context, call func() error) error {
	deadline := time.Now().Add(r.patience)
	for attempt := 1; ; attempt++ {
		err := call()
		_, isLocal := errors.AsType[*fs.PathError](err)
		mayPass := !isDamage(err) && !isLocal && !errors.Is(err, context.Canceled) && time.Now().Before(deadline)
		isFinal := errors.Is(err, backupfile.ErrNewerVersion) || errors.Is(err, objectstore.ErrArchived)
		if err == nil || isFinal || attempt >= storeAttempts && !mayPass {
			return err
		}
		if !isDamage(err) && !clock.Sleep(ctx.Done(), retryPause) {
			return err
		}
	}
}

func (r *Repository) withPatience(patience time.Duration) *Repository {
	patient := *r
	patient.patience = patience
	return &patient
}

func (r *Repository) put(ctx context.Context, key string, object []byte) error {
	return r.retry(ctx, func() error {
		return r.Store.Put(ctx, r.Prefix+key, bytes.NewReader(object), int64(len(object)), nil)
	})
}

func (r *Repository) delete(ctx context.Context, key string) error {
	return r.retry(ctx, func() error { return r.Store.Delete(ctx, r.Prefix+key) })
}

// deleteAll deletes objects in order, and stops at the first failure.
func deleteAll[K fmt.Stringer](ctx context.Context, r *Repository, keys []K) error {
	for _, key := range keys {
		if err := r.delete(ctx, key.String()); err != nil {
			return err
		}
	}
	return nil
}

// list returns the keys of a folder in order. It leaves out those that do not parse, which are not ours.
func list[K any](ctx context.Context, r *Repository, folder string, parse func(string) (K, bool),
) (parsed []K, err error) {
	var keys []string
	err = r.retry(ctx, func() error {
		keys = nil
		return r.Store.List(ctx, r.Prefix+folder, func(key string) { keys = append(keys, key) })
	})
	slices.Sort(keys)
	for _, key := range keys {
		if k, ok := parse(strings.TrimPrefix(key, r.Prefix)); ok {
			parsed = append(parsed, k)
		}
	}
	return parsed, err
}

// manifestList holds the revisions of each manifest, oldest first.
type manifestList map[backupfile.ID][]backupfile.ManifestKey

func (r *Repository) listManifests(ctx context.Context) (manifestList, error) {
	keys, err := list(ctx, r, backupfile.ManifestFolder, backupfile.ParseManifestKey)
	manifests := manifestList{}
	for _, key := range keys {
		manifests[key.Backup] = append(manifests[key.Backup], key)
	}
	return manifests, err
}

// keysOf gives a backup without a listed manifest the key that it may have written since.
func (l manifestList) keysOf(id backupfile.ID) []backupfile.ManifestKey {
	if len(l[id]) == 0 {
		return []backupfile.ManifestKey{{Backup: id}}
	}
	return l[id]
}

// packList holds the revisions of each pack, oldest first.
type packList map[backupfile.PackID][]backupfile.PackKey

func (r *Repository) listPacks(ctx context.Context) (packList, error) {
	keys, err := list(ctx, r, backupfile.PackFolder, backupfile.ParsePackKey)
	packs := packList{}
	for _, key := range keys {
		packs[key.Pack] = append(packs[key.Pack], key)
	}
	return packs, err
}

// countAbsent counts the packs of some increments that have been pruned or lost.
func (l packList) countAbsent(increments ...backupfile.Increment) (n int) {
	for id := range packsOf(increments) {
		if len(l[id]) == 0 {
			n++
		}
	}
	return n
}

// packsOf iterates over the packs of some increments, in the order in which they were written.
func packsOf(increments []backupfile.Increment) iter.Seq[backupfile.PackID] {
	return func(yield func(backupfile.PackID) bool) {
		for _, increment := range increments {
			for number := range increment.Packs {
				if !yield(backupfile.PackID{Backup: increment.Backup, Number: number}) {
					return
				}
			}
		}
	}
}

func comparePacks(a, b backupfile.PackID) int {
	return cmp.Or(cmp.Compare(a.Backup, b.Backup), cmp.Compare(a.Number, b.Number))
}
