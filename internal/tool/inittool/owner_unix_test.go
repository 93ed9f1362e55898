//go:build unix

package inittool

import (
	"os"
	"syscall"
	"testing"
)

func TestARenewalKeepsTheOwner(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, Run, "c --nodes a", 0)
	const key = "c/a/tls/peer-1.pem"
	_ = os.Chown(key, 1234, 1234) // Only root can give the file away.
	var before, after syscall.Stat_t
	check(t, syscall.Stat(key, &before))
	run(t, Run, "c --renew", 0)
	check(t, syscall.Stat(key, &after))
	if after.Uid != before.Uid {
		t.Errorf("the owner was %d, and is %d", before.Uid, after.Uid)
	}
}
