//go:build long

package backup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/transfer/backup"
)

type bytesRead struct{ atomic.Int64 }

func (b *bytesRead) OnBrokerRead(_ kgo.BrokerMetadata, _ int16, n int, _, _ time.Duration, _ error) {
	b.Add(int64(n))
}

func TestBackup_ReadsOnlyWhatIsNew(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 50, 1)
		for range 12 {
			r.write("t", strings.Repeat("x", 450_000))
		}
		for i := range int32(50) {
			r.writeRecords(&kgo.Record{Topic: "t", Partition: i})
		}
		r.backup()
		r.mentions(r.notices, "no authorizer")
		r.equal(len(r.keys("packs/")), 2)

		r.write("t", "new")
		var fetched bytesRead
		m, err := r.repo().Backup(r.t.Context(), r.Client(kgo.WithHooks(&fetched)), backup.Options{})
		r.must(err)
		r.equal(m.NewBytes, int64(74))
		if n := fetched.Load(); n == 0 || n > 100_000 {
			r.t.Fatalf("the second backup received %d bytes", n)
		}
		r.equal(r.store.Reads(".pack"), 0)
		r.equal(r.backup().NewBytes, int64(0))
		r.equal(len(r.keys("packs/")), 3)
		r.equal(r.verify(0).Intact, 3)
		r.equal(r.store.Reads(".pack"), 2*3)
	})
}

func TestBackup_ReadsSchemasAfterRecords(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1)
		r.CreateTopic("_schemas", 1, 1, "cleanup.policy=compact")
		repo, once := r.repo(), sync.Once{}
		repo.Progress = func(int64) { once.Do(func() { r.write("_schemas", "late") }) }
		m, err := repo.Backup(r.t.Context(), r.Client(), backup.Options{Topics: only("t")})
		r.must(err)
		r.equal(m.Topic("_schemas").Partitions[0].End, int64(1))
	})
}

func TestBackup_KilledAtEachStep(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1)
		r.backup()
		for step := range 8 {
			r.write("t", fmt.Sprint(step))
			_, err := r.killedAt(step).Backup(r.t.Context(), r.Client(), backup.Options{})
			r.equal(err != nil, step < 6)
			if step == 4 {
				r.restore(backup.RestoreOptions{Prefix: "before-"}, 0)
				r.mentions(r.notices, "unfinished")
				r.equal(r.read("before-t"), "0:0 1:1 2:2 3:3")
			}
			r.backup()
			r.verify(0)
		}
		for _, key := range r.keys("leases/") { // Let them expire.
			lease, _ := backupfile.ParseLease(key[2:])
			lease.Time = lease.Time.Add(-time.Hour)
			r.store.Set(key, nil)
			r.store.Set("b/"+lease.String(), []byte{})
		}
		r.equal(r.prune().Kept, 1)
		r.equal(len(r.keys("")), 1+8)
		r.restore(backup.RestoreOptions{Prefix: "r-"}, 0)
		r.equal(r.read("r-t"), r.read("t"))
	})
}

func TestBackup_LeavesNothingInAFullStore(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1)
		r.write("t", "a")
		_, err := r.hooked(func(operation, key string) error {
			if operation == "put" && strings.HasSuffix(key, ".pack") {
				r.store.Set(key, []byte("KAL"))
				return errors.New("no space left")
			}
			return nil
		}).Backup(r.t.Context(), r.Client(), backup.Options{})
		r.mentions(err, "no space left")
		r.equal(len(r.keys("")), 0)
	})
}

func TestBackup_OverlapsWithAnotherAndAPrune(t *testing.T) {
	t.Parallel()
	for _, before := range []string{".lease", ".pack", ".manifest"} {
		run(t, func(r *rig) {
			r.CreateTopic("t", 1, 1)
			r.write("t", "a")
			r.backup()
			r.write("t", "b")
			var overtaken atomic.Bool
			slow, err := r.hooked(func(operation, key string) error {
				if operation == "put" && strings.HasSuffix(key, before) && !overtaken.Swap(true) {
					r.backupWith(backup.Options{Full: true}, 0)
					r.prune()
				}
				return nil
			}).Backup(r.t.Context(), r.Client(), backup.Options{})
			r.must(err)
			r.verify(0)
			r.restore(backup.RestoreOptions{Backup: slow.ID, Prefix: "r-"}, 0)
			r.equal(r.read("r-t"), "0:a 1:b")
		})
	}
}

func TestBackup_RefusesAnotherClusterAndANewerFormat(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.backup()
		_, err := r.repo().Backup(r.t.Context(), r.another().Client(), backup.Options{Full: true})
		r.mentions(err, "its own URL")
		r.store.Set(r.keys("")[0], []byte("kalda-backup 2 whatever"))
		_, err = r.repo().Backup(r.t.Context(), r.Client(), backup.Options{})
		r.mentions(err, "newer release")
		_, err = r.repo().Prune(r.t.Context(), 0, false)
		r.mentions(err, "newer release")
		r.mentions(r.restoreError(backup.RestoreOptions{}), "newer release")
		r.equal(len(r.keys("")), 1)
	})
}

func TestBackup_ReportsAGapOnceAndGoesOn(t *testing.T) {
	t.Parallel()
	for cause, diverge := range map[string]func(*rig){
		"source-expired": func(r *rig) {
			r.write("t", "missed")
			r.deleteRecords("t", 3)
		},
		"source-recreated": func(r *rig) {
			r.deleteTopic("t")
			r.CreateTopic("t", 1, 1)
		},
		"source-truncated": func(r *rig) { // The source's last batch is not the one that was copied.
			key := r.keys("manifests/")[0]
			m, _ := backupfile.DecodeManifest(r.store.Objects()[key])
			p := &m.Topic("t").Partitions[0]
			p.Resume = bytes.Replace(p.Resume, []byte("headerSum"), []byte("unknown"), 1)
			object, _ := m.Encode()
			r.store.Set(key, object)
		},
	} {
		run(t, func(r *rig) {
			r.CreateTopic("t", 1, 1)
			r.CreateTopic("other", 1, 1)
			r.write("t", "a", "b")
			r.commit("t", 1)
			before := r.backup()
			diverge(r)
			r.write("t", "new")
			r.commit("t", 2)
			r.write("other", "x")
			r.backupWith(backup.Options{}, 1)
			r.mentions(r.problems, "has a gap", cause)
			r.write("t", "newer")
			r.backup()
			r.equal(r.verify(0).Intact, 3)
			r.restore(backup.RestoreOptions{Prefix: "new-"}, 0)
			r.equal([]any{r.read("new-t"), r.read("new-other")}, []any{r.read("t"), "0:x"})

			if cause != "source-expired" { // What the cluster has deleted by offset expires in the backups too.
				r.backupWith(backup.Options{Full: true}, 0)
				r.equal(r.prune().Kept, 2)
			}
			r.restore(backup.RestoreOptions{Prefix: "old-", Backup: before.ID}, 0)
			r.equal([]any{r.read("old-t"), r.position("old-t")}, []any{"0:a 1:b", 1})
			r.equal(r.forget("t").Kept, 1)
		})
	}
}

func TestBackup_LosesItsCluster(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1)
		r.CreateTopic("_schemas", 1, 1, "cleanup.policy=compact")
		r.backup()
		repo, once := r.repo(), sync.Once{}
		repo.Progress = func(int64) { once.Do(r.Nodes[0].Kill) }
		_, err := repo.Backup(r.t.Context(), r.Client(), backup.Options{Timeout: 5 * time.Second})
		r.must(err)
		r.mentions(r.problems, "_schemas-0", "source-unavailable")
		r.equal(r.prune().Kept, 2)
		r.verify(0)
		r.mentions(r.problems, "_schemas-0 stopped")
		d := r.another()
		d.equal(d.restore(backup.RestoreOptions{}, 1).Topics, 1)
		d.mentions(d.problems, "not whole")
		d.restore(backup.RestoreOptions{SkipDamaged: true}, 0)
	})
}

func TestBackup_CopiesACompactedPartitionAnew(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1, "cleanup.policy=compact", "delete.retention.ms=2000", "segment.ms=100",
			"min.cleanable.dirty.ratio=0")
		r.write("t", "deleted", "kept")
		r.backup()
		r.writeRecords(&kgo.Record{Topic: "t", Key: []byte("deleted")})
		r.Eventually(func(context.Context) error {
			time.Sleep(time.Second)
			r.write("t", "roll")
			if strings.Contains(r.read("t"), " 2: ") {
				return errors.New("the tombstone is still there")
			}
			return nil
		})
		r.backup()
		r.mentions(r.notices, "copied anew")
		r.prune()
		r.equal(r.find("deleted"), "")
		r.restore(backup.RestoreOptions{Prefix: "r-"}, 0)
		r.equal(r.read("r-t")[:6], "1:kept")
	}, "log.cleaner.backoff.ms=500")
}

func TestPrune_FreesWhatHasExpiredEvenIfKilled(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		for _, topic := range []string{"kept", "expiring", "deleted"} {
			r.CreateTopic(topic, 1, 1)
			r.write(topic, "in-"+topic)
		}
		r.backup()
		r.deleteRecords("expiring", 1)
		r.deleteTopic("deleted")
		r.backup()
		foreign := []string{"b/packs/notes.pack", "b/manifests/1.manifest", "b/leases/x", "b/README"}
		for _, key := range foreign {
			r.store.Set(key, []byte(key))
		}
		before := r.store.Objects()
		young, err := r.repo().Prune(r.t.Context(), time.Hour, false)
		r.must(err)
		dry, err := r.repo().PruneWith(r.t.Context(), backup.PruneOptions{Forget: only("deleted"), DryRun: true})
		r.must(err)
		r.equal([]any{young.Kept, dry.Kept, dry.Bytes > 0, r.store.Objects()}, []any{2, 1, true, before})
		for step := range 6 {
			for _, key := range r.keys("") {
				r.store.Set(key, nil)
			}
			for key, object := range before {
				r.store.Set(key, object)
			}
			_, err := r.killedAt(step).PruneWith(r.t.Context(), backup.PruneOptions{Forget: only("deleted")})
			r.mentions(err, "canceled")
			r.verify(0)
			r.equal(r.forget("deleted").Kept, 1)
			r.verify(0)
			r.equal(r.find("in-expiring")+r.find("in-deleted"), "")
			r.equal(len(r.keys("")), 2+len(foreign))
		}
		r.restore(backup.RestoreOptions{Prefix: "r-"}, 0)
		r.write("r-expiring", "next")
		r.equal(r.read("r-kept")+" "+r.read("r-expiring"), "0:in-kept 1:next")
		r.equal(r.restore(backup.RestoreOptions{Prefix: "r-", Topics: only("kept")}, 0).Unchanged, 1)
	})
}

func TestPrune_BesideAReaderOrAnotherPrune(t *testing.T) {
	t.Parallel()
	for _, overtakenAt := range []string{"get", "put", "delete"} {
		run(t, func(r *rig) {
			for _, topic := range []string{"kept", "deleted"} {
				r.CreateTopic(topic, 1, 1)
				r.write(topic, "a")
			}
			r.backup()
			r.deleteTopic("deleted")
			r.backup()
			var overtaken atomic.Bool
			repo := r.hooked(func(operation, key string) error {
				if operation == overtakenAt && strings.HasSuffix(key, ".pack") && !overtaken.Swap(true) {
					r.forget("deleted")
				}
				return nil
			})
			v, err := repo.Verify(r.t.Context(), "")
			r.must(err)
			_, err = repo.PruneWith(r.t.Context(), backup.PruneOptions{Forget: only("deleted")})
			r.must(err)
			r.equal([]any{v.Damaged, r.verify(0).Intact, overtaken.Load()}, []any{0, 1, true})
		})
	}
}

func TestBackup_DoesNotBuildOnALostPack(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1)
		for _, value := range []string{"pruned", "lost", "c"} {
			r.write("t", value)
			r.backup()
		}
		r.deleteRecords("t", 1)
		r.backup()
		r.prune()
		r.backup()
		reads := r.store.Reads(".pack")
		r.backup()
		r.equal(r.store.Reads(".pack"), reads)

		r.store.Set(r.find("lost"), nil)
		r.backupWith(backup.Options{}, 1)
		r.backup()
		r.restore(backup.RestoreOptions{Prefix: "r-"}, 0)
		r.equal(r.read("r-t"), "1:lost 2:c")
	})
}

func TestBackup_OfSomeTopicsKeepsTheOthers(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		for _, topic := range []string{"a", "b"} {
			r.CreateTopic(topic, 1, 1)
			r.write(topic, "x")
		}
		r.backup()
		r.backupWith(backup.Options{Topics: only("b")}, 0)
		r.prune()
		d := r.another()
		d.equal(d.restore(backup.RestoreOptions{}, 0).Topics, 2)
		d.mentions(d.notices, "topic a is as in an earlier backup")
		r.equal([]any{d.read("a"), r.backup().NewBytes}, []any{"0:x", int64(0)})
	})
}

func TestBackup_OfASourceThatWasPutBack(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1)
		r.write("t", "a")
		n := r.Nodes[0]
		n.Stop()
		earlier := n.Disk.AfterKill()
		n.Start()
		r.write("t", "b")
		before := r.backup()
		n.Stop()
		n.Disk = earlier
		n.Start()
		r.backupWith(backup.Options{}, 1)
		r.mentions(r.problems, "source-truncated")
		r.write("t", "other")
		r.backup()
		r.prune()
		r.restore(backup.RestoreOptions{Prefix: "new-"}, 0)
		r.restore(backup.RestoreOptions{Prefix: "old-", Backup: before.ID}, 0)
		r.equal([]string{r.read("old-t"), r.read("new-t")}, []string{"0:a 1:b", "0:a 1:other"})
	})
}

func TestBackup_WithFewPermissions(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1)
		r.write("t", "a")
		grant := func(acls *kadm.ACLBuilder, operation kadm.ACLOperation) {
			_, err := r.Admin().CreateACLs(r.t.Context(), acls.ResourcePatternType(kadm.ACLPatternLiteral).Operations(operation))
			r.must(err)
			time.Sleep(time.Second)
		}
		const user = "User:ANONYMOUS"
		grant(kadm.NewACLs().Clusters().Allow(user), kadm.OpAll)
		grant(kadm.NewACLs().Clusters().Deny(user), kadm.OpDescribe)
		grant(kadm.NewACLs().Topics("t").Allow("User:other"), kadm.OpRead)
		_, err := r.repo().Backup(r.t.Context(), r.Client(), backup.Options{})
		r.mentions(err, "may see no topic")

		grant(kadm.NewACLs().Topics("t").Allow(user), kadm.OpDescribe)
		began := time.Now()
		r.backupWith(backup.Options{}, 1)
		r.mentions(r.problems, "lacks Read")
		r.equal(time.Since(began) < time.Minute, true)

		grant(kadm.NewACLs().Topics("t").Allow(user), kadm.OpRead)
		r.backup()
		d := r.another()
		d.restore(backup.RestoreOptions{}, 0)
		d.mentions(d.notices, "no ACLs", "DescribeConfigs")
		d.equal(d.read("t"), "0:a")
	}, authorizer[0], "allow.everyone.if.no.acl.found=true")
}

func TestBackup_RefusesAnEmptyReplacementOfItsCluster(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1)
		r.write("t", "a")
		r.backup()
		r.Nodes[0].Kill()
		r.Nodes[0].Wipe()
		r.Nodes[0].Start()
		_, err := r.repo().Backup(r.t.Context(), r.Client(), backup.Options{})
		r.mentions(err, "none of the topics", "--full")
		r.prune()
		r.restore(backup.RestoreOptions{}, 0)
		r.equal(r.read("t"), "0:a")
		r.backupWith(backup.Options{Full: true}, 0)
	})
}

func TestBackup_KeepsAnUnselectedTopicThatHasStopped(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("a", 1, 1)
		r.CreateTopic("b", 1, 1)
		r.write("a", "x")
		r.backup()
		r.freezeLatest("a", "source-expired")
		r.backupWith(backup.Options{Topics: only("b")}, 0)
		r.mentions(r.notices, "a-0 stopped", "--exclude-topics")
		r.prune()
		r.restore(backup.RestoreOptions{Prefix: "r-"}, 1)
		r.equal(r.read("r-a"), "0:x")
		r.backupWith(backup.Options{Exclude: only("a")}, 0)
		r.equal(r.prune().Kept, 2)
	})
}
