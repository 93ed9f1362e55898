//go:build long

package backup_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/objectstore"
	"github.com/kalda/kalda/internal/transfer/backup"
)

func (r *rig) forget(topic string) backup.Pruned {
	r.t.Helper()
	p, err := r.repo().PruneWith(r.t.Context(), backup.PruneOptions{Forget: only(topic)})
	r.must(err)
	r.equal(len(r.problems), 0)
	return p
}

func (r *rig) editLatest(edit func(*backupfile.Manifest)) {
	m, err := r.repo().Manifest(r.t.Context(), backup.Latest)
	r.must(err)
	edit(m)
	object, err := m.Encode()
	r.must(err)
	r.store.Set("b/"+m.ID.ManifestKey(), object)
}

// freezeLatest leaves a partition as Kalda 0.4 does at a gap.
func (r *rig) freezeLatest(topic, cause string) {
	r.editLatest(func(m *backupfile.Manifest) { m.Topic(topic).Partitions[0].Stop = &backupfile.Stop{Cause: cause} })
}

func (r *rig) withArchived(archived string) *backup.Repository {
	return r.hooked(func(operation, key string) error {
		if operation == "get" && key == archived {
			return objectstore.ErrArchived
		}
		return nil
	})
}

func (r *rig) createWithARecord(topics ...string) {
	for _, topic := range topics {
		r.CreateTopic(topic, 1, 1)
		r.write(topic, "in-"+topic)
	}
}

func TestVerdict_AllCommandsAgree(t *testing.T) {
	t.Parallel()
	omit := func(text string) func(*rig) {
		return func(r *rig) { r.editLatest(func(m *backupfile.Manifest) { m.Omissions = []string{text} }) }
	}
	for name, c := range map[string]struct {
		spoil  func(*rig)
		accept backup.RestoreOptions
	}{
		"abandoned copy": {func(r *rig) { r.freezeLatest("t", "source-compacted") }, backup.RestoreOptions{SkipDamaged: true}},
		"groups":         {omit("some groups' positions are missing or those of the backup before: x"), backup.RestoreOptions{NoGroups: true}},
		"ACLs":           {omit("the backup holds no ACLs: x"), backup.RestoreOptions{ACLs: backup.WithoutACLs}},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(r *rig) {
				r.createWithARecord("t")
				r.backup()
				r.backup()
				c.spoil(r)
				r.equal([]int{r.verify(0).Incomplete, len(r.problems)}, []int{1, 1})
				r.equal(r.forget("t").Kept, 2)
				r.equal(r.restore(backup.RestoreOptions{Prefix: "r-"}, 1).Topics, 0)

				r.backup()
				r.mentions(r.notices, "r-t", "restore was unfinished")
				c.accept.Prefix = "r-"
				r.equal(r.restore(c.accept, 0).Topics, 1)
				r.backup()
				r.equal(r.prune().Kept, 1)
			})
		})
	}
}

func TestBackup_ContinuesAFrozenChain(t *testing.T) {
	t.Parallel()
	for problems, o := range []backup.Options{{StartOver: only("t")}, {}} {
		run(t, func(r *rig) {
			r.createWithARecord("t")
			r.backup()
			r.write("t", "missed")
			r.deleteRecords("t", 2)
			r.write("t", "new")
			r.freezeLatest("t", "source-expired")
			r.backupWith(o, problems)
			r.backup()
			r.restore(backup.RestoreOptions{Prefix: "r-"}, 0)
			r.equal(r.read("r-t"), "2:new")
		})
	}
}

func TestBackup_FailsAfterARightIsWithdrawn(t *testing.T) {
	t.Parallel()
	const user = "User:ANONYMOUS"
	for text, c := range map[string]struct {
		acl    *kadm.ACLBuilder
		accept backup.Options
	}{
		"hidden":          {kadm.NewACLs().Topics("t").Allow("User:other").Operations(kadm.OpRead), backup.Options{Exclude: only("t")}},
		"DescribeConfigs": {kadm.NewACLs().Topics("t").Allow(user).Operations(kadm.OpRead), backup.Options{StartOver: only("t")}},
		"no ACLs":         {kadm.NewACLs().Clusters().Allow(user).Operations(kadm.OpClusterAction), backup.Options{Full: true}},
	} {
		run(t, func(r *rig) {
			grant := func(acl *kadm.ACLBuilder) {
				_, err := r.Admin().CreateACLs(r.t.Context(), acl.ResourcePatternType(kadm.ACLPatternLiteral))
				r.must(err)
				time.Sleep(time.Second)
			}
			r.createWithARecord("t", "other")
			grant(kadm.NewACLs().Topics("other").Allow(user).Operations(kadm.OpAll))
			whole := r.backup()
			grant(c.acl)
			for range 2 {
				r.backupWith(backup.Options{}, 1)
				r.mentions(r.problems, text)
			}
			r.equal(r.verify(0).Incomplete, 2)
			r.backupWith(c.accept, 0)
			r.prune()
			r.mentions(r.notices, string(whole.ID)+" stays")
		}, authorizer[0], "allow.everyone.if.no.acl.found=true")
	}
}

func TestPrune_KeepsADeletedTopicUntilItIsForgotten(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createWithARecord("gone", "t")
		r.backup()
		last := r.backup()
		r.deleteTopic("gone")
		r.write("t", "expired")
		r.backup()
		r.deleteRecords("t", 2)
		r.backup()
		r.equal(r.prune().Kept, 2)
		r.mentions(r.notices, "--forget-topics gone")
		r.equal([]any{r.find("expired"), r.verify(0).Intact}, []any{"", 2})
		r.restore(backup.RestoreOptions{Backup: last.ID, Topics: only("gone")}, 0)
		r.equal(r.read("gone"), "0:in-gone")
		r.equal([]any{r.forget("gone").Kept, r.find("in-gone")}, []any{1, ""})
	})
}

func TestPrune_KeepsTheBackupBeforeADamagedOne(t *testing.T) {
	t.Parallel()
	for _, damage := range []func([]byte) []byte{
		func(b []byte) []byte { return bytes.Replace(b, []byte("lost"), []byte("lust"), 1) },
		func([]byte) []byte { return nil },
	} {
		for _, full := range []bool{false, true} {
			run(t, func(r *rig) {
				r.createWithARecord("t")
				r.backup()
				whole := r.backup()
				r.write("t", "lost")
				latest := r.backupWith(backup.Options{Full: full}, 0)
				key := r.find("lost")
				r.store.Set(key, damage(r.store.Objects()[key]))
				p, err := r.repo().Prune(r.t.Context(), 0, false)
				r.must(err)
				r.equal([]int{p.Kept, len(r.problems)}, []int{2, 1})
				r.restore(backup.RestoreOptions{Backup: whole.ID, Prefix: "r-"}, 0)

				stored, err := r.repo().NewInventory().Stored(r.t.Context(), latest)
				r.must(err)
				isListedAsDamaged := stored != nil && len(stored.Missing(latest.Topic("t").Partitions[0])) > 0
				r.equal(isListedAsDamaged, r.store.Objects()[key] == nil)
			})
		}
	}
}

func TestPrune_WithArchivedPacks(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createWithARecord("t")
		r.backup()
		archived := r.find("in-t")
		for _, full := range []bool{false, true} {
			r.backupWith(backup.Options{Full: full}, 0)
			p, err := r.withArchived(archived).Prune(r.t.Context(), 0, false)
			r.must(err)
			r.equal([]any{p.Kept, len(r.problems), r.store.Objects()[archived] == nil}, []any{1, 0, full})
		}
	})
}

func TestRestore_ClaimsOnlyTheValuesThatATableStillHas(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		set := func(value string) { r.writeRecords(&kgo.Record{Topic: "t", Key: []byte("k"), Value: []byte(value)}) }
		compactAway := func(value string) {
			r.Eventually(func(context.Context) error {
				time.Sleep(time.Second)
				r.write("t", "roll")
				if strings.Contains(r.read("t"), value) {
					return errors.New("not compacted yet")
				}
				return nil
			})
		}
		r.CreateTopic("t", 1, 1, "cleanup.policy=compact", "segment.ms=900", "min.cleanable.dirty.ratio=0")
		r.write("t", "untouched")
		set("superseded")
		set("good")
		r.backup()
		r.deleteTopic("t")
		r.restore(backup.RestoreOptions{}, 0)
		compactAway("superseded")
		r.equal(r.restore(backup.RestoreOptions{}, 0).Unchanged, 1)
		set("accident")
		compactAway("good")
		r.equal(r.restore(backup.RestoreOptions{}, 1).Unchanged, 0)
		r.mentions(r.problems, "values of 1 keys")
	}, "log.cleaner.backoff.ms=500")
}

func TestRestore_ClaimsNoRecordsThatTheBackupHasLost(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createWithARecord("t")
		r.backup()
		r.write("t", "lost")
		r.backup()
		r.deleteTopic("t")
		r.restore(backup.RestoreOptions{}, 0)
		r.store.Set(r.find("lost"), nil)
		r.equal(r.restore(backup.RestoreOptions{SkipDamaged: true}, 0).Unchanged, 0)
		r.store.Set(r.find("in-t"), nil)
		r.equal(r.restore(backup.RestoreOptions{SkipDamaged: true}, 1).Unchanged, 0)
	})
}

func TestBackup_ContinuesArchivedPacksAfterAPrune(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createWithARecord("t")
		r.backup()
		r.createWithARecord("gone")
		r.backup()
		r.deleteTopic("gone")
		r.backup()
		r.forget("gone")
		_, err := r.withArchived(r.find("in-t")).Backup(r.t.Context(), r.Client(), backup.Options{})
		r.must(err)
		r.mentions(r.notices, "were not checked")
		r.equal(len(r.problems), 0)
	})
}

func TestVerify_PassesOnceAWholeBackupFollowsAFailedOne(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createWithARecord("t")
		failed := r.backup()
		r.freezeLatest("t", "source-unavailable")
		r.backup()
		r.equal([]int{r.verify(0).Intact, len(r.problems)}, []int{1, 0})
		r.mentions(r.notices, string(failed.ID), "t-0 stopped")
		v, err := r.repo().Verify(r.t.Context(), failed.ID)
		r.must(err)
		r.equal([]int{v.Incomplete, len(r.problems)}, []int{1, 1})
	})
}

func TestBackup_NeverPassesAnUnfinishedRestoreAsWhole(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createWithARecord("t")
		r.backup()
		r.write("t", "lost")
		r.backup()
		r.store.Set(r.find("lost"), nil)
		d := r.another()
		d.restore(backup.RestoreOptions{}, 1)
		d.restore(backup.RestoreOptions{Prefix: "drill-"}, 1)

		d.store = &d.Store
		m := d.backupWith(backup.Options{}, 1)
		d.mentions(d.problems, "topic t", "restore was unfinished")
		d.mentions(m.Omissions, "drill-t")
		d.equal([]int{len(m.Topics), d.verify(0).Incomplete}, []int{1, 1})
		d.equal(d.restore(backup.RestoreOptions{Prefix: "r-"}, 1).Topics, 0)
	})
}

func TestRestore_OfOneTopicNeedsWholeSchemas(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createWithARecord("t")
		r.CreateTopic("_schemas", 1, 1)
		r.backup()
		r.freezeLatest("_schemas", "source-unavailable")
		o := backup.RestoreOptions{Topics: only("t"), Prefix: "r-"}
		r.mentions(r.restoreError(o), "_schemas-0 stopped")
		o.NoSchemas = true
		r.equal(r.restore(o, 0).Topics, 1)
	})
}

func TestBackup_FailsForHiddenSchemasUntilTheyAreExcluded(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.createWithARecord("t", "_schemas")
		r.backup()
		acl := kadm.NewACLs().Topics("_schemas").Allow("User:other").Operations(kadm.OpRead)
		_, err := r.Admin().CreateACLs(r.t.Context(), acl.ResourcePatternType(kadm.ACLPatternLiteral))
		r.must(err)
		time.Sleep(time.Second)
		r.backupWith(backup.Options{Topics: only("t")}, 1)
		r.backupWith(backup.Options{Exclude: only("_schemas")}, 0)
		r.backup()
	}, authorizer[0], "allow.everyone.if.no.acl.found=true")
}

func TestRestore_UntilHeedsTheFaultsOfLaterBackups(t *testing.T) {
	t.Parallel()
	for _, cause := range []string{backupfile.CauseStandby, backupfile.CauseTransaction} {
		run(t, func(r *rig) {
			r.createWithARecord("t")
			r.backup()
			early := timeBetweenBackups()
			r.write("t", "later")
			late := timeBetweenBackups()
			r.backup()
			r.editLatest(func(m *backupfile.Manifest) { m.Topic("t").AddFault(cause, "it lacks a part") })
			r.restore(backup.RestoreOptions{Prefix: "early-", Until: early}, 0)
			r.restore(backup.RestoreOptions{Prefix: "refused-", Until: late}, 1)
			r.backup()
			r.restore(backup.RestoreOptions{Prefix: "late-", Until: late}, 0)
		})
	}
}

func TestBackup_TellsHiddenFromDeletedWithoutALookupByID(t *testing.T) {
	run(t, func(r *rig) {
		old := r.Client(kgo.MaxVersions(kversion.V2_8_0()))
		r.createWithARecord("t", "denied", "gone")
		r.backup()
		r.deleteTopic("gone")
		acl := kadm.NewACLs().Topics("denied").Allow("User:other").Operations(kadm.OpRead)
		_, err := r.Admin().CreateACLs(r.t.Context(), acl.ResourcePatternType(kadm.ACLPatternLiteral))
		r.must(err)
		time.Sleep(time.Second)
		_, err = r.repo().Backup(r.t.Context(), old, backup.Options{})
		r.must(err)
		r.equal(len(r.problems), 1)
		r.mentions(r.problems, "denied", "hidden")
		r.mentions(r.notices, "topic gone is deleted")
	}, authorizer[0], "allow.everyone.if.no.acl.found=true")
}
