//go:build long

package modeltest

import (
	"bytes"
	"context"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/objectstore"
	"github.com/kalda/kalda/internal/transfer/backup"
)

const neverDies = math.MaxInt

// command is one process that uses the store.
type command struct {
	backup.Repository
	notices, problems []string
	ended             time.Time // when a backup began to write its manifest
}

// newCommand returns a process that dies after so many steps of changing the store.
func (r *run) newCommand(life int) *command {
	c := &command{}
	var steps atomic.Int64
	store := r.source.Store.Client("tool", func(operation, key string) error {
		if operation == "put" && strings.HasPrefix(key, "manifests/") && c.ended.IsZero() {
			c.ended = time.Now()
		}
		if operation == "put" || operation == "delete" {
			steps.Add(1)
		}
		if steps.Load() > int64(life) {
			return context.Canceled
		}
		return nil
	})
	c.Repository = backup.Repository{
		Store:    &objectstore.Client{Store: store, Timeout: time.Minute},
		Notice:   func(text string) { c.notices = append(c.notices, text) },
		Problem:  func(text string) { c.problems = append(c.problems, text) },
		Progress: func(int64) {},
	}
	return c
}

func (r *run) objects(folder string) []string {
	all := slices.Sorted(maps.Keys(r.source.Store.Objects()))
	return slices.DeleteFunc(all, func(key string) bool { return !strings.HasPrefix(key, folder) })
}

// backUp passes the backup to around, which must run it once. A run that fails may still leave a manifest.
func (r *run) backUp(o backup.Options, life int, around func(takeBackup func())) {
	if r.random.IntN(4) > 0 {
		o.StartOver = func(string) bool { return true }
	}
	o.Timeout = 5 * time.Second
	c, known := r.newCommand(life), r.objects("manifests/")
	client := r.source.Client()
	defer client.Close()
	p := &point{before: r.snapshot()}
	var err error
	around(func() {
		_, err = c.Backup(r.t.Context(), client, o)
		p.ended = c.ended
	})
	p.after = r.snapshot()
	if err == nil && len(c.problems) == 0 {
		r.chainIsDamaged = r.chainIsDamaged && !o.Full
		r.settingChanged = false
		p.mustVerify = !r.chainIsDamaged
		r.counts["backups succeeded"]++
	} else {
		r.counts["backups failed"]++
	}
	for _, key := range r.objects("manifests/") {
		if !slices.Contains(known, key) {
			p.id = backupfile.ID(strings.TrimSuffix(strings.TrimPrefix(key, "manifests/"), ".manifest"))
			r.points = append(r.points, p)
		}
	}
	r.logf("backup %s, full %v: error %v, problems %q, notices %q", p.id, o.Full, err, c.problems, c.notices)
}

func alone(takeBackup func()) { takeBackup() }

func (r *run) backUpIdle() { r.backUp(backup.Options{}, neverDies, alone) }

func (r *run) backUpInFull() { r.backUp(backup.Options{Full: true}, neverDies, alone) }

func (r *run) backUpAndDie() { r.backUp(backup.Options{}, r.random.IntN(7), alone) }

func (r *run) backUpInTransaction() { r.transactAround(r.random, r.backUpIdle) }

func (r *run) backUpUnderLoad() {
	// The number of transactions depends on timing, and must not change the later steps.
	random := r.fork()
	delay := time.Duration(r.random.IntN(50_000)) * time.Microsecond
	r.backUp(backup.Options{}, neverDies, func(takeBackup func()) {
		done := make(chan struct{}, 1)
		time.AfterFunc(delay, func() {
			takeBackup()
			done <- struct{}{}
		})
		for i := 0; i < 40 && len(done) == 0; i++ {
			r.transactAround(random, func() {})
			r.counts["transactions during a backup"]++
		}
		<-done
	})
}

func (r *run) fork() *rand.Rand { return rand.New(rand.NewPCG(r.random.Uint64(), 0)) }

func (r *run) backUpWithoutABroker() {
	r.backUp(backup.Options{}, neverDies, func(takeBackup func()) {
		r.source.Nodes[1].Stop()
		takeBackup()
		r.source.Nodes[1].Start()
	})
	r.disconnect()
	r.connect()
}

func (r *run) prune() { r.pruneWith(r.newCommand(neverDies)) }

func (r *run) pruneAndDie() { r.pruneWith(r.newCommand(r.random.IntN(8))) }

// pruneWith checks that the young backups stay, and the last that was known to be whole.
func (r *run) pruneWith(c *command) {
	age := time.Duration(r.random.IntN(48)) * time.Hour
	result, err := c.Prune(r.t.Context(), age, false)
	r.logf("prune %v: removed %v, error %v, problems %q", age, result.Removed, err, c.problems)
	hadWhole := slices.ContainsFunc(r.points, func(p *point) bool { return p.verifies })
	left := r.objects("manifests/")
	r.points = slices.DeleteFunc(r.points, func(p *point) bool {
		if slices.Contains(left, p.id.ManifestKey()) {
			return false
		}
		if time.Since(p.before.time) < age {
			r.t.Fatalf("wrong prune: backup %s was too young", p.id)
		}
		r.counts["backups pruned"]++
		return true
	})
	if hadWhole && !slices.ContainsFunc(r.points, func(p *point) bool { return p.verifies }) {
		r.t.Fatal("wrong prune: no whole backup is left")
	}
}

// damagePack deletes a pack, or changes one of its bits.
func (r *run) damagePack() {
	random, packs := r.fork(), r.objects("packs/")
	key := packs[random.IntN(len(packs))]
	var content []byte
	if random.IntN(2) == 0 {
		content = bytes.Clone(r.source.Store.Objects()[key])
		content[random.IntN(len(content))] ^= 1
	}
	r.logf("damage %s, which keeps %d bytes", key, len(content))
	r.source.Store.Set(key, content)
	r.chainIsDamaged = true
	for _, p := range r.points {
		p.mustVerify = false
	}
}
