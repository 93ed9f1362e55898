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

func TestARenewalLeavesAKeyReadableForItsGroup(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, Run, "c --nodes a", 0)
	const key = "c/a/tls/peer-1.pem"
	_ = os.Chown(key, -1, 1234) // Only root can choose any group.
	for mode, want := range map[os.FileMode]os.FileMode{0o600: 0o600, 0o640: 0o640, 0o666: 0o640} {
		check(t, os.Chmod(key, mode))
		var before, after syscall.Stat_t
		check(t, syscall.Stat(key, &before))
		run(t, Run, "c --renew", 0)
		check(t, syscall.Stat(key, &after))
		if got := os.FileMode(after.Mode).Perm(); after.Gid != before.Gid || got != want {
			t.Errorf("group %d with %v became group %d with %v", before.Gid, mode, after.Gid, got)
		}
	}
}
