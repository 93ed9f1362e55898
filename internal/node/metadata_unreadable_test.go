package node

import (
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

func TestUnreadableMetadataLogIsNotCalledDamaged(t *testing.T) {
	m := emptyDisk(t)
	if err := mustBoot(t, m).end(); err != nil {
		t.Fatal(err)
	}
	for cause, advice := range map[syscall.Errno]string{syscall.EACCES: "chown", syscall.EIO: "dmesg"} {
		disk := vfstest.NewFaults(m.AfterKill())
		disk.Fail(vfstest.OpOpen, "0.checkpoint", 1, vfstest.Fault{Err: cause})
		r, err := boot(t, disk)
		_ = r.end()
		if err == nil || !strings.Contains(err.Error(), advice) || strings.Contains(err.Error(), "backup") {
			t.Errorf("%v: boot() = %v; want an error that advises %q and no backup", cause, err, advice)
		}
	}
}
