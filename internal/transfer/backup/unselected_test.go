//go:build long

package backup_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/transfer/backup"
)

func timeBetweenBackups() time.Time {
	time.Sleep(2 * time.Second)
	return time.Now().Add(-time.Second)
}

func TestRestore_UntilKeepsWhatTheFirstBackupHolds(t *testing.T) {
	t.Parallel()
	for name, full := range map[string]bool{"new topic": false, "full": true} {
		t.Run(name, func(t *testing.T) {
			run(t, func(r *rig) {
				r.CreateTopic("a", 1, 1)
				if full {
					r.CreateTopic("b", 1, 1)
				}
				r.backup()
				if !full {
					r.CreateTopic("b", 1, 1)
				}
				r.write("b", "y")
				until := timeBetweenBackups()
				r.backupWith(backup.Options{Topics: only("b")}, 0)
				r.deleteRecords("b", 1)
				r.backupWith(backup.Options{Full: full}, 0)
				r.restore(backup.RestoreOptions{Prefix: "r-", Until: until}, 0)
				r.equal(r.read("r-b"), "0:y")
			})
		})
	}
}

func TestRestore_UntilFindsANewTopicThatWasLeftOut(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("b", 1, 1)
		r.backup()
		r.CreateTopic("fresh", 1, 1)
		r.write("fresh", "x")
		until := timeBetweenBackups()
		r.backupWith(backup.Options{Topics: only("b")}, 0)
		r.backup()
		r.restore(backup.RestoreOptions{Prefix: "r-", Until: until}, 0)
		r.equal(r.read("r-fresh"), "0:x")
	})
}

func TestRestore_UntilSurvivesALaterDamagedManifest(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("a", 1, 1)
		r.CreateTopic("b", 1, 1)
		r.backup()
		until := timeBetweenBackups()
		r.backupWith(backup.Options{Topics: only("b")}, 0)
		later := r.backupWith(backup.Options{Topics: only("b")}, 0)
		key := "b/" + later.ID.ManifestKey()
		object := r.store.Objects()[key]
		r.store.Set(key, object[:len(object)-5])
		r.restore(backup.RestoreOptions{Prefix: "r-", Until: until}, 0)
	})
}

func TestBackup_UnselectedUnreadTopicDoesNotEndPruning(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("a", 1, 1)
		r.CreateTopic("b", 1, 1)
		r.write("a", "x")
		r.backup()
		noRead := kadm.NewACLs().Topics("a").ResourcePatternType(kadm.ACLPatternLiteral).
			Allow("User:ANONYMOUS").AllowHosts("*").Operations(kadm.OpDescribe, kadm.OpDescribeConfigs)
		_, err := r.Admin().CreateACLs(r.t.Context(), noRead)
		r.must(err)
		time.Sleep(time.Second)
		r.backupWith(backup.Options{}, 1)
		for range 5 {
			r.backupWith(backup.Options{Topics: only("b")}, 0)
			time.Sleep(time.Second)
		}
		if kept := r.prune().Kept; kept > 2 {
			r.t.Fatalf("kept %d backups: %q", kept, r.notices)
		}
	}, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
}

func TestBackup_LostPackOfAnUnselectedTopicStaysReported(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("a", 1, 1)
		r.CreateTopic("b", 1, 1)
		r.write("a", "lost")
		r.backup()
		r.store.Set(r.find("lost"), nil)
		r.backupWith(backup.Options{Topics: only("b")}, 2)
		r.backupWith(backup.Options{Topics: only("b")}, 1)
		r.backup()
		r.restore(backup.RestoreOptions{Prefix: "r-"}, 0)
		r.equal(r.read("r-a"), "0:lost")
	})
}

func TestBackup_LostPackOfAnUnselectedTopicKeepsLaterRounds(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("other", 1, 1)
		r.write("other", "lost")
		r.backup()
		r.store.Set(r.find("lost"), nil)
		r.CreateTopic("input", 1, 1)
		r.createLarge("state", 6)
		r.commit("input", 0)
		selected := func(name string) bool { return name != "other" }
		done := make(chan struct{})
		go func() {
			defer close(done)
			time.Sleep(5 * time.Second)
			r.write("input", "a")
			r.commit("input", 1)
		}()
		_, err := r.repo().Backup(r.t.Context(), r.Client(), backup.Options{Topics: selected, Rate: 2000})
		<-done
		r.must(err)
		r.restore(backup.RestoreOptions{Prefix: "r-", Topics: selected}, 0)
		r.equal(r.position("r-input"), 1)
	})
}

func TestBackup_LeavingOutAnUnreadableTopicGivesAGoodBackup(t *testing.T) {
	t.Parallel()
	for name, check := range map[string]func(*rig){
		"verify":  func(r *rig) { r.equal(r.verify(0), backup.Verified{Intact: 1, Incomplete: 1, LatestIsWhole: true}) },
		"restore": func(r *rig) { r.another().restore(backup.RestoreOptions{}, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(r *rig) {
				r.CreateTopic("a", 1, 1)
				r.CreateTopic("b", 1, 1)
				r.write("a", "x")
				noRead := kadm.NewACLs().Topics("a").ResourcePatternType(kadm.ACLPatternLiteral).
					Allow("User:ANONYMOUS").AllowHosts("*").Operations(kadm.OpDescribe, kadm.OpDescribeConfigs)
				_, err := r.Admin().CreateACLs(r.t.Context(), noRead)
				r.must(err)
				time.Sleep(time.Second)
				r.backupWith(backup.Options{}, 1)
				r.backupWith(backup.Options{Topics: only("b")}, 0)
				check(r)
			}, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
		})
	}
}
