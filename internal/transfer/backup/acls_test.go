//go:build long

package backup_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/transfer/backup"
)

func TestRestore_UnderANewNameIsNoMoreOpen(t *testing.T) {
	t.Parallel()
	for _, backupHasACLs := range []bool{true, false} {
		run(t, func(r *rig) {
			create := func(acls *kadm.ACLBuilder, pattern kadm.ACLPattern) {
				_, err := r.Admin().CreateACLs(r.t.Context(), acls.ResourcePatternType(pattern).Operations(kadm.OpRead))
				r.must(err)
			}
			r.CreateTopic("t", 1, 1)
			if backupHasACLs {
				r.createACLs()
			}
			r.backup()
			r.createACLs()
			create(kadm.NewACLs().Topics("t").Deny("User:a"), kadm.ACLPatternLiteral)
			r.restore(backup.RestoreOptions{Prefix: "t-"}, 0)
			r.mentions(r.acls(), "LITERAL t-t DENY User:a")

			create(kadm.NewACLs().Topics("team-").Allow("User:c\n"), kadm.ACLPatternPrefixed)
			r.mentions(r.restoreError(backup.RestoreOptions{Prefix: "team-"}), "more open", `"User:c\n"`)
			r.restore(backup.RestoreOptions{Prefix: "team-", ACLs: backup.WithACLs}, 0)
			r.mentions(r.acls(), "LITERAL team-t DENY User:a")
		}, authorizer...)
	}
}
