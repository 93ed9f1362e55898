//go:build long

package backup_test

import (
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corebackup "github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/transfer/backup"
)

// listWhole does what `kalda backup list` does, and counts the whole backups. It calls after for each backup.
func (r *rig) listWhole(repo *backup.Repository, after func()) (whole int) {
	inventory := repo.NewInventory()
	r.must(repo.List(r.t.Context(), func(_ backupfile.ID, m *backupfile.Manifest, err error) {
		r.must(err)
		stored, err := inventory.Stored(r.t.Context(), m)
		r.must(err)
		if corebackup.JudgeTopics(stored, m.Topics...).Whole() {
			whole++
		}
		after()
	}))
	return whole
}

// packCalls counts how often a command lists the packs, and how often it reads one.
type packCalls struct{ listings, reads int64 }

func (r *rig) countPackCalls(command func(*backup.Repository) error) packCalls {
	var listings, reads atomic.Int64
	r.must(command(r.hooked(func(operation, key string) error {
		switch {
		case !strings.HasPrefix(key, "b/"+backupfile.PackFolder):
		case operation == "list":
			listings.Add(1)
		case operation == "get":
			reads.Add(1)
		}
		return nil
	})))
	r.equal(len(r.problems), 0)
	return packCalls{listings.Load(), reads.Load()}
}

// callsAroundAPrune runs each command on a store from which a prune removes the first backup and its pack.
func (r *rig) callsAroundAPrune(kept int) map[string]packCalls {
	ctx, calls := r.t.Context(), map[string]packCalls{}
	r.createWithARecord("t")
	r.backup()
	r.deleteRecords("t", 1)
	time.Sleep(10 * time.Second)
	second := time.Now()
	for i := range kept {
		r.write("t", strconv.Itoa(i))
		r.backup()
	}
	calls["prune"] = r.countPackCalls(func(repo *backup.Repository) error {
		_, err := repo.Prune(ctx, time.Since(second)+5*time.Second, false)
		return err
	})
	r.equal(len(r.keys(backupfile.PackFolder)), kept)
	calls["list"] = r.countPackCalls(func(repo *backup.Repository) error {
		r.equal(r.listWhole(repo, func() {}), kept)
		return nil
	})
	calls["verify"] = r.countPackCalls(func(repo *backup.Repository) error {
		_, err := repo.Verify(ctx, "")
		return err
	})
	calls["backup"] = r.countPackCalls(func(repo *backup.Repository) error {
		_, err := repo.Backup(ctx, r.Client(), backup.Options{})
		return err
	})
	return calls
}

func TestGrowth_CommandsAfterAPrune(t *testing.T) {
	t.Parallel()
	var small, large map[string]packCalls
	run(t, func(r *rig) { small = r.callsAroundAPrune(5) })
	run(t, func(r *rig) { large = r.callsAroundAPrune(50) })
	// The first backup after a prune reads every index too, which is how it finds the packs to replace.
	const factor = 12
	for _, command := range []string{"prune", "list", "verify", "backup"} {
		few, many := small[command], large[command]
		if many.listings > few.listings || many.reads > factor*few.reads {
			t.Errorf("%s: %+v for 5 backups, %+v for 50; want no more listings, and at most %d times the reads",
				command, few, many, factor)
		}
	}
}

// The second backup's pack and manifest arrive after the packs have been listed for the first.
func TestList_FindsThePacksOfABackupThatFinishesMeanwhile(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createWithARecord("t")
		first := r.backup()
		r.write("t", "late")
		second := r.backup()
		objects := r.store.Objects()
		late := []string{r.find("late"), "b/" + second.ID.ManifestKey()}
		for _, key := range late {
			r.store.Set(key, nil)
		}
		lease := backupfile.Lease{Backup: second.ID, Base: first.ID, Time: time.Now()}
		r.store.Set("b/"+lease.String(), []byte("\n"))
		finish := func() {
			for _, key := range late {
				r.store.Set(key, objects[key])
			}
		}
		r.equal(r.listWhole(r.repo(), finish), 2)
	})
}

func TestBackup_FindsALostPackFarFromThePrunedOnes(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createWithARecord("t")
		r.backup()
		r.deleteRecords("t", 1)
		for i := range 10 {
			r.write("t", "value-"+strconv.Itoa(i))
			r.backup()
		}
		r.prune()
		r.store.Set(r.find("value-8"), nil)
		r.backupWith(backup.Options{}, 1)
		r.mentions(r.problems, "offsets 9 to 9", "copied anew")
	})
}

func TestBackup_AfterAPruneFindsATruncatedPack(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createWithARecord("t")
		r.backup()
		r.deleteRecords("t", 1)
		for i := range 10 {
			r.write("t", "value-"+strconv.Itoa(i))
			r.backup()
		}
		r.prune()
		r.store.Set(r.find("value-8"), []byte("x"))
		r.backupWith(backup.Options{}, 1)
		r.mentions(r.problems, "copied anew")
	})
}
