//go:build long

package backup_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/objectstore/storetest"
	"github.com/kalda/kalda/internal/transfer/backup"
)

// createLarge creates a topic with batches of 20 kB, which a throttled backup fetches one by one.
func (r *rig) createLarge(topic string, batches int) {
	r.CreateTopic(topic, 1, 1)
	for range batches {
		r.write(topic, strings.Repeat("x", 10_000))
	}
}

// backupDuring takes a slow backup, and calls event when that has its first records.
func (r *rig) backupDuring(event func()) {
	r.t.Helper()
	repo, once := r.repo(), sync.Once{}
	repo.Progress = func(bytes int64) {
		if bytes > 10_000 {
			once.Do(event)
		}
	}
	_, err := repo.Backup(r.t.Context(), r.Client(), backup.Options{Rate: 15_000})
	r.must(err)
	r.equal(len(r.problems), 0)
}

func TestBackup_OutlastsAnOutageOfTheStore(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createLarge("t", 1)
		r.backupDuring(func() {
			r.store.SetFault(storetest.Down)
			time.AfterFunc(time.Minute, func() { r.store.SetFault(storetest.Healthy) })
		})
		r.equal(r.verify(0).Intact, 1)
	})
}

func TestBackup_ContinuesAfterAKill(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.backup()
		r.createLarge("t", 12)
		r.createLarge("expiring", 12)
		ctx, cancel := context.WithTimeout(r.t.Context(), 11*time.Minute)
		defer cancel()
		_, err := r.repo().Backup(ctx, r.Client(), backup.Options{Rate: 500})
		r.mentions(err, "deadline")
		r.equal(r.restore(backup.RestoreOptions{Prefix: "r-"}, 0).Topics, 0)
		r.mentions(r.notices, "unfinished")
		for _, key := range r.keys("leases/") {
			r.store.Set(key, nil)
		}
		r.equal(r.prune().Kept, 1)

		r.deleteRecords("expiring", 11)
		if n := r.backup().NewBytes; n > 200_000 {
			r.t.Fatalf("the next backup read %d bytes", n)
		}
		r.prune()
		r.equal([]int{r.verify(0).Intact, len(r.keys("manifests/"))}, []int{1, 1})
		r.restore(backup.RestoreOptions{Prefix: "r-"}, 0)
		r.equal(r.read("r-t")+r.read("r-expiring"), r.read("t")+r.read("expiring"))
	})
}

func TestBackup_OfSomeTopicsAfterAKillKeepsTheOthers(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		for _, topic := range []string{"a", "b"} {
			r.CreateTopic(topic, 1, 1)
			r.write(topic, "x")
		}
		r.backup()
		r.createLarge("large", 24)
		ctx, cancel := context.WithTimeout(r.t.Context(), 11*time.Minute)
		defer cancel()
		_, err := r.repo().Backup(ctx, r.Client(), backup.Options{Rate: 500})
		r.mentions(err, "deadline")
		for _, key := range r.keys("leases/") {
			r.store.Set(key, nil)
		}
		r.backupWith(backup.Options{Topics: only("b")}, 0)
		r.prune()
		r.equal(r.restore(backup.RestoreOptions{Prefix: "r-"}, 0).Topics, 2)
		r.equal(r.read("r-a"), "0:x")
	})
}

func TestBackup_SavesProgressBesidePrunes(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createLarge("t", 13)
		repo := r.repo()
		repo.Progress = func(int64) { r.prune() }
		_, err := repo.Backup(r.t.Context(), r.Client(), backup.Options{Rate: 200})
		r.must(err)
		r.equal([]int{r.verify(0).Intact, len(r.notices), len(r.keys("leases/"))}, []int{1, 0, 0})
		r.prune()
		r.restore(backup.RestoreOptions{Prefix: "r-"}, 0)
		r.equal(r.read("r-t"), r.read("t"))
	})
}

// An application's position, its state and its output must be of one time, however long the backup takes.
func TestBackup_EndsWithPositionsThatFitTheRecords(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("input", 1, 1)
		r.createLarge("state", 6)
		r.commit("input", 0)
		r.backupDuring(func() {
			r.write("input", "a")
			r.write("state", "counted")
			r.CreateTopic("output", 1, 1)
			r.write("output", "A")
			r.commit("input", 1)
		})
		r.restore(backup.RestoreOptions{Prefix: "r-"}, 0)
		r.equal(r.position("r-input"), 1)
		r.equal(r.read("r-state")+r.read("r-output"), r.read("state")+"0:A")
	})
}

func TestBackup_IsWholeIfItsClusterDiesInALaterRound(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createLarge("t", 4)
		repo := r.repo()
		var grow, kill sync.Once
		repo.Progress = func(bytes int64) {
			grow.Do(func() { r.createLarge("later", 8) })
			if bytes > 90_000 {
				kill.Do(r.Nodes[0].Kill)
			}
		}
		m, err := repo.Backup(r.t.Context(), r.Client(), backup.Options{Rate: 15_000, Timeout: 4 * time.Second})
		r.must(err)
		r.equal([]int{len(r.problems), len(m.Topics), len(r.keys("packs/")), r.verify(0).Intact}, []int{0, 1, 1, 1})
	})
}

func TestBackup_OfATopicThatIsDeletedMeanwhile(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("kept", 1, 1)
		r.createLarge("t", 8)
		r.backupDuring(func() { r.deleteTopic("t") })
		r.mentions(r.notices, "topic t is deleted")
		r.equal(r.restore(backup.RestoreOptions{Prefix: "r-"}, 0).Topics, 1)
	})
}

func TestBackup_FirstCopyFollowsRetention(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createLarge("t", 40)
		repo, start := r.repo(), int64(0)
		repo.Progress = func(int64) {
			start = min(start+4, 39)
			r.deleteRecords("t", start)
		}
		_, err := repo.Backup(r.t.Context(), r.Client(), backup.Options{Rate: 15_000})
		r.must(err)
		r.equal(fmt.Sprint(r.problems), "[]")
		r.restore(backup.RestoreOptions{Prefix: "r-"}, 0)
		r.equal(strings.HasSuffix(r.read("r-t"), r.read("t")), true)
	})
}
