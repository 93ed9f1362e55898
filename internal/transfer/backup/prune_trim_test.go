//go:build long

package backup_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/backup"
	"github.com/kalda/kalda/internal/transfer/destination"
)

// deleteAfterABackup deletes two topics and the record of a third. It returns the last backup with them.
func (r *rig) deleteAfterABackup() backupfile.ID {
	r.createWithARecord("first", "second", "erased", "_schemas")
	last := r.backup()
	r.deleteTopic("first")
	r.deleteTopic("second")
	r.deleteRecords("erased", 1)
	r.backup()
	return last.ID
}

func TestPrune_KeepsOnlyTheLastCopiesOfABackupEvenIfKilled(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		last := r.deleteAfterABackup()
		before := r.store.Objects()
		_, err := r.repo().Prune(r.t.Context(), 0, true)
		r.must(err)
		r.equal(r.store.Objects(), before)
		for step := range 9 {
			for key := range r.store.Objects() {
				r.store.Set(key, nil)
			}
			for key, object := range before {
				r.store.Set(key, object)
			}
			_, _ = r.killedAt(step).Prune(r.t.Context(), 0, false)
			r.equal(r.verify(0).Intact, 2)
			r.prune()
			r.equal([]any{r.find("in-erased"), r.verify(0).Intact, len(r.keys("manifests/"))}, []any{"", 2, 2})
		}
		r.forget("first")
		r.equal(r.find("in-first"), "")
		r.equal(r.restore(backup.RestoreOptions{Backup: last, Prefix: "r-"}, 0).Topics, 2)
		r.equal([]string{r.read("r-second"), r.read("r-_schemas")}, []string{"0:in-second", "0:in-_schemas"})
		r.forget("second")
		r.equal(len(r.keys("manifests/")), 1)
	})
}

func TestPrune_KeepsALastCopyThatAnotherPruneTrims(t *testing.T) {
	t.Parallel()
	for overtakenAt := range int32(4) {
		run(t, func(r *rig) {
			last := r.deleteAfterABackup()
			var reads atomic.Int32
			repo := r.hooked(func(operation, key string) error {
				isRead := operation == "get" && strings.HasSuffix(key, last.ManifestKey())
				if isRead && reads.Add(1) == overtakenAt+1 {
					r.prune()
				}
				return nil
			})
			_, err := repo.Prune(r.t.Context(), 0, false)
			r.must(err)
			r.equal(r.verify(0).Intact, 2)
		})
	}
}

func TestPrune_GivesUpADeletedTopicAfterItsRetention(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createWithARecord("t")
		r.CreateTopic("events", 1, 1, "retention.ms=60000")
		r.CreateTopic("table", 1, 1, "retention.ms=60000", "cleanup.policy=compact")
		r.write("events", "in-events")
		r.write("table", "in-table")
		r.backup()
		r.deleteTopic("events")
		r.deleteTopic("table")
		r.backup()
		for _, keepsEvents := range []bool{true, false} {
			r.prune()
			r.equal([]bool{r.find("in-events") != "", r.find("in-table") != ""}, []bool{keepsEvents, true})
			time.Sleep(61 * time.Second)
		}
	})
}

func TestRestore_UntilStartsFromATrimmedBackup(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createWithARecord("gone")
		r.CreateTopic("table", 1, 1, "cleanup.policy=compact")
		r.write("table", "a")
		r.backup()
		r.write("table", "b")
		until := timeBetweenBackups()
		r.write("table", "c")
		r.deleteTopic("gone")
		r.backup()
		r.prune()
		r.restore(backup.RestoreOptions{Prefix: "r-", Until: until}, 0)
		r.equal([]string{r.read("r-gone"), r.read("r-table")}, []string{"0:in-gone", "0:a 1:b"})
	})
}

func TestPrune_KeepsWhatTheClusterLostBeforeAFullBackup(t *testing.T) {
	t.Parallel()
	for newRecords := range 3 {
		run(t, func(r *rig) {
			r.createWithARecord("t")
			n := r.Nodes[0]
			n.Stop()
			earlier := n.Disk.AfterKill()
			n.Start()
			r.write("t", "lost")
			before := r.backup()
			n.Stop()
			n.Disk = earlier
			n.Start()
			for range newRecords {
				r.write("t", "other")
			}
			for range 2 {
				r.backupWith(backup.Options{Full: true}, 0)
			}
			r.equal(r.prune().Kept, 2)
			r.restore(backup.RestoreOptions{Prefix: "r-", Backup: before.ID}, 0)
			r.equal(r.read("r-t"), "0:in-t 1:lost")
		})
	}
}

func TestRestore_FailsIfAPruneHasTrimmedItsUnfinishedTopic(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		last := r.deleteAfterABackup()
		r.must(destination.New(r.Client()).Ensure(r.t.Context(), []destination.Topic{{
			Name: "r-erased", Partitions: 1, ReplicationFactor: 1,
			Source: tags.MirrorSource{Restore: true, Cluster: string(last), Topic: "erased"},
		}})[0].Err)
		r.prune()
		for _, id := range []backupfile.ID{last, ""} {
			r.restore(backup.RestoreOptions{Backup: id, Prefix: "r-"}, 1)
			r.mentions(r.problems, "r-erased", "prune")
			r.equal(r.read("r-first"), "0:in-first")
		}
	})
}
