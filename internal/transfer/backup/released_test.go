//go:build long

package backup_test

import (
	"archive/zip"
	"io/fs"
	"testing"

	"github.com/kalda/kalda/internal/transfer/backup"
)

// The archive was written when version 1 was defined. It must never be written again.
func TestFormatVersion1IsRestored(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		archive, err := zip.OpenReader("../../../test/released/testdata/backup-format-1.zip")
		r.must(err)
		defer archive.Close()
		for _, file := range archive.File {
			object, err := fs.ReadFile(archive, file.Name)
			r.must(err)
			r.store.Set("b/"+file.Name, object)
		}
		verified := r.verify(0)
		r.equal([]int{verified.Intact, verified.Incomplete}, []int{1, 1})
		result := r.restore(backup.RestoreOptions{SkipDamaged: true}, 0)
		r.mentions(r.notices, "unfinished", "stopped-0 stopped at offset 1")
		r.equal([]int{result.Topics, result.Aborted, r.position("t")}, []int{3, 1, 2})
		r.equal([]string{r.read("t"), r.read("stopped"), r.read("_schemas")}, []string{"1:a 2:committed", "0:x", "0:x"})
		r.equal(r.overrides("t"), map[string]string{"segment.ms": "777777", "retention.bytes": "999999999"})
		r.equal(r.acls(), []string{"PREFIXED t ALLOW User:a", "PREFIXED t DENY User:b"})
	}, authorizer...)
}
