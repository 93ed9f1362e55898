//go:build long

package backup_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/transfer/backup"
)

// letCleanerRun overwrites one key of t, so that its segments roll.
func (r *rig) letCleanerRun() {
	for range 8 {
		time.Sleep(time.Second)
		r.write("t", "roll")
	}
}

func TestBackup_KeepsAKeyErasedUnderPassingSettings(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"compact", "delete"} {
		for _, restart := range []bool{false, true} {
			run(t, func(r *rig) {
				configure := func(policy, retentionMs string) {
					_, err := r.Admin().AlterTopicConfigs(r.t.Context(), []kadm.AlterConfig{
						{Name: "cleanup.policy", Value: &policy}, {Name: "delete.retention.ms", Value: &retentionMs},
					}, "t")
					r.must(err)
				}
				r.CreateTopic("t", 1, 1, "cleanup.policy="+policy, "segment.ms=100", "min.cleanable.dirty.ratio=0")
				r.write("t", "erased", "kept")
				r.backup()
				configure("compact", "100")
				r.writeRecords(&kgo.Record{Topic: "t", Key: []byte("erased")})
				r.letCleanerRun()
				configure(policy, "86400000")
				if restart {
					r.Node(1).Stop()
					r.Start()
				}
				r.backup()
				r.restore(backup.RestoreOptions{Prefix: "r-"}, 0)
				r.equal(r.read("r-t")[:6], "1:kept")
			}, "log.cleaner.backoff.ms=500")
		}
	}
}

func TestBackup_ReadsNothingAgainAfterHarmlessCompaction(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1, "cleanup.policy=compact", "segment.ms=100", "min.cleanable.dirty.ratio=0")
		r.write("t", "kept")
		r.backup()
		r.letCleanerRun()
		r.equal(strings.Contains(r.read("t"), " 1:roll"), false)
		r.backup()
		r.equal(strings.Contains(fmt.Sprint(r.notices), "anew"), false)
	}, "log.cleaner.backoff.ms=500")
}

// earlyExpiryConn hides a topic's delete.retention.ms. Its tombstones thus vanish long before a backup
// expects it, as old ones do before Kafka 3.1.
type earlyExpiryConn struct{ net.Conn }

func (c earlyExpiryConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	copy(b, bytes.ReplaceAll(b[:n], []byte("delete.retention.ms"), []byte("delete.retention.xx")))
	return n, err
}

// backupBefore31 takes a first backup of t as from Kafka 2.8. Once that has copied the key "erased", the
// cluster gets the given records and compacts them.
func (r *rig) backupBefore31(repo *backup.Repository, meanwhile ...*kgo.Record) {
	r.CreateTopic("t", 1, 1, "cleanup.policy=compact", "segment.ms=100", "min.cleanable.dirty.ratio=0",
		"delete.retention.ms=100")
	r.write("t", "erased", "kept")
	for i := range 8 {
		r.write("t", strings.Repeat(fmt.Sprint(i), 10_000))
	}
	var once sync.Once
	repo.Progress = func(int64) {
		once.Do(func() {
			r.writeRecords(meanwhile...)
			r.letCleanerRun()
		})
	}
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) {
		conn, err := r.Net.Host(clustertest.ClientHost).Dial(ctx, addr)
		return earlyExpiryConn{conn}, err
	}
	old := r.Client(kgo.MaxVersions(kversion.V2_8_0()), kgo.Dialer(dial))
	_, err := repo.Backup(r.t.Context(), old, backup.Options{Rate: 15_000, Timeout: 20 * time.Second})
	r.must(err)
}

func erasure() *kgo.Record { return &kgo.Record{Topic: "t", Key: []byte("erased")} }

func TestBackup_Before31CopiesAnewAfterAMissedTombstone(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.backupBefore31(r.repo(), erasure())
		notices := r.notices
		r.equal(len(r.problems), 0)
		r.restore(backup.RestoreOptions{Prefix: "r-"}, 0)
		r.equal(r.read("r-t")[:6], "1:kept")
		r.mentions(notices, "copied anew", "miss tombstones")
	}, "log.cleaner.backoff.ms=500")
}

func TestBackup_Before31KeepsItsCopyAfterHarmlessCompaction(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.backupBefore31(r.repo(), &kgo.Record{Topic: "t", Key: []byte("erased"), Value: []byte("again")})
		r.equal(len(r.problems), 0)
		r.backup()
		r.restore(backup.RestoreOptions{Prefix: "r-"}, 0)
		r.equal(r.read("r-t")[:8], "0:erased") // The first copy has it, and the cluster no longer does.
	}, "log.cleaner.backoff.ms=500")
}

func TestBackup_Before31IsNotWholeWithoutItsAudit(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.backupBefore31(r.hooked(func(operation, key string) error {
			if operation != "put" && strings.HasSuffix(key, ".pack") {
				return context.Canceled
			}
			return nil
		}), erasure())
		r.mentions(r.problems, "could not be checked for missed tombstones")
		r.backup()
		r.restore(backup.RestoreOptions{Prefix: "r-"}, 0)
		r.equal(r.read("r-t")[:6], "1:kept")
	}, "log.cleaner.backoff.ms=500")
}

func TestBackup_Before31OfATopicThatIsDeletedBeforeItsAudit(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		var once sync.Once
		r.backupBefore31(r.hooked(func(_, key string) error {
			if strings.HasSuffix(key, ".pack") {
				once.Do(func() { r.deleteTopic("t"); time.Sleep(time.Second) })
			}
			return nil
		}), erasure())
		r.equal(len(r.problems), 0)
		r.mentions(r.notices, "topic t is deleted")
	}, "log.cleaner.backoff.ms=500")
}

// The audit takes longer than the timeout, and needs another fetch after the leader's epoch has changed.
func TestBackup_Before31RepeatsALongAuditAfterARestart(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		var fill, restart sync.Once
		r.backupBefore31(r.hooked(func(operation, key string) error {
			fill.Do(func() {
				for i := range 70 {
					r.write("t", strings.Repeat(fmt.Sprint(10+i), 5_000))
				}
			})
			if operation != "put" && strings.HasSuffix(key, ".pack") {
				restart.Do(func() { r.Node(1).Stop(); r.Start() })
			}
			return nil
		}), &kgo.Record{Topic: "t", Key: []byte("erased"), Value: []byte("again")})
		r.equal(len(r.problems), 0)
		r.equal(len(r.keys("packs/")), 1) // A second copy would have its own.
	}, "log.cleaner.backoff.ms=500")
}
