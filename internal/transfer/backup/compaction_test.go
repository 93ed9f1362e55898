package backup_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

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
