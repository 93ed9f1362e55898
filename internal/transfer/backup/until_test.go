//go:build long

package backup_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/backup"
	"github.com/kalda/kalda/internal/transfer/destination"
)

func (r *rig) setKey(key, value string) {
	r.writeRecords(&kgo.Record{Topic: "t", Key: []byte(key), Value: []byte(value)})
}

// compactAway writes other keys until the cleaner has removed a value.
func (r *rig) compactAway(value string) {
	r.Eventually(func(context.Context) error {
		time.Sleep(2 * time.Second)
		r.setKey("filler", "-")
		if strings.Contains(r.read("t"), value) {
			return errors.New("the cleaner has left " + value)
		}
		return nil
	})
}

func TestUntil_BeforeKeysWereOverwritten(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1, "cleanup.policy=compact", "segment.ms=1000", "delete.retention.ms=1000",
			"min.cleanable.dirty.ratio=0")
		r.setKey("k", "good")
		first := r.backup()
		before := timeBetweenBackups()
		r.setKey("k", "uncopied")
		r.setKey("other", "kept")
		between := timeBetweenBackups()
		r.setKey("k", "bad")
		r.compactAway("uncopied")
		second := r.backup()

		r.restore(backup.RestoreOptions{Prefix: "a-", Until: before}, 0)
		r.restore(backup.RestoreOptions{Prefix: "b-", Until: before, Backup: second.ID}, 0)
		r.restore(backup.RestoreOptions{Prefix: "c-", Until: between, Backup: first.ID}, 0)
		r.equal(r.read("a-t")+" "+r.read("b-t")+" "+r.read("c-t"), "0:good 0:good 0:good")

		for range 2 {
			r.restore(backup.RestoreOptions{Prefix: "d-", Until: between}, 1)
			r.mentions(r.problems, "compaction", "--backup "+string(first.ID), "--skip-damaged")
			r.backup()
		}
		r.equal(r.restore(backup.RestoreOptions{Prefix: "d-", Until: between, SkipDamaged: true}, 0).Topics, 1)
		r.equal(r.read("d-t"), "0:good 2:kept")
	})
}

func TestUntil_ResumesAfterAKillAtAnyTime(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1)
		r.writeRecords(&kgo.Record{Topic: "t", Value: []byte("fast"), Timestamp: time.Now().Add(time.Minute)})
		r.commit("t", 1)
		r.backup()
		r.write("t", "added")
		until := timeBetweenBackups()
		r.write("t", "bad")
		r.commit("t", 3)
		later := r.backupWith(backup.Options{Full: true}, 0)
		client := r.Client()
		for life, finished := time.Millisecond, false; !finished; life += 7 * time.Millisecond {
			o := backup.RestoreOptions{Prefix: life.String(), Until: until}
			ctx, cancel := context.WithTimeout(r.t.Context(), life)
			_, _ = r.repo().Restore(ctx, client, o)
			finished = ctx.Err() == nil
			cancel()
			r.restore(o, 0)
			r.equal([]any{r.read(o.Prefix + "t"), r.position(o.Prefix + "t")}, []any{"0:fast 1:added", 1})
		}

		// This is how release 0.4.0 has marked the topics of such a restore.
		tag := fmt.Sprint(later.ID, "@", until.UTC().Format(time.RFC3339Nano))
		r.must(destination.New(client).Ensure(r.t.Context(), []destination.Topic{{
			Name: "old-t", Partitions: 1, ReplicationFactor: 1,
			Source: tags.MirrorSource{Restore: true, Cluster: tag, Topic: "t"},
		}})[0].Err)
		r.equal(r.restore(backup.RestoreOptions{Prefix: "old-", Until: until}, 0).Topics, 1)
		r.equal(r.read("old-t"), "0:fast 1:added")
	})
}

func TestRestore_KeepsWhatExceedsRetentionBytes(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1, "cleanup.policy=compact,delete", "segment.ms=1000", "retention.bytes=25000",
			"min.cleanable.dirty.ratio=0")
		r.setKey("quiet", "precious")
		for round := range 4 {
			r.setKey("busy", fmt.Sprint("round", round, strings.Repeat(".", 10_000)))
			r.backup()
			r.compactAway(fmt.Sprint("round", round-1))
		}
		d := r.another("log.cleaner.backoff.ms=3600000", "log.retention.check.interval.ms=100",
			"log.initial.task.delay.ms=0")
		d.restore(backup.RestoreOptions{}, 0)
		d.mentions(d.notices, "--add-config retention.bytes=25000")
		d.restore(backup.RestoreOptions{Prefix: "k-", KeepRetention: true}, 0)
		time.Sleep(time.Second)
		d.mentions(d.read("t"), "precious")
		d.equal(strings.Contains(d.read("k-t"), "precious"), false)
	})
}

func TestRestore_KeepsTheLimitOfAFullTopic(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1, "retention.bytes=100")
		r.write("t", strings.Repeat(".", 100))
		r.backup()
		d := r.another()
		d.restore(backup.RestoreOptions{}, 0)
		d.equal(d.overrides("t"), r.overrides("t"))
	})
}

func TestUntil_TakesNoPurgeForDamage(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1)
		r.write("t", "a")
		r.backup()
		r.write("t", "purged")
		o := backup.RestoreOptions{Prefix: "r-", Until: timeBetweenBackups()}
		r.deleteRecords("t", 2)
		r.backupWith(backup.Options{Full: true}, 0)
		_, err := r.repo().Prune(r.t.Context(), time.Hour, false)
		r.must(err)
		r.restore(o, 1)
		r.mentions(r.problems, "the cluster deleted offsets 1 to 1")
		o.SkipDamaged = true
		r.restore(o, 0)
		r.equal(r.read("r-t"), "0:a")
	})
}

func TestRestore_UntilSaysHowToGetTheEarlierPoint(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createWithARecord("t")
		base := r.backup()
		r.write("t", "lost")
		until := timeBetweenBackups()
		r.backup()
		r.store.Set(r.find("lost"), nil)
		r.restore(backup.RestoreOptions{Prefix: "r-", Until: until}, 1)
		r.mentions(r.notices, "delete topic r-t and run this with --backup "+string(base.ID))
		r.deleteTopic("r-t")
		r.restore(backup.RestoreOptions{Prefix: "r-", Backup: base.ID}, 0)
		r.equal(r.read("r-t"), "0:in-t")
	})
}
