package node

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// A failed sync takes even the only directory offline, and the next start does not trust its logs.
func TestFaults_OnlyDirFails(t *testing.T) {
	disk := vfstest.NewFaults(emptyDisk(t))
	r, l := mustBoot(t, disk, "log.dirs=/a"), newLedger()
	err := errors.Join(l.create(r, "sync", 1, "flush.messages", "1"), l.producer(r), l.put(r, "sync", 0, 10))
	if err = errors.Join(err, r.n.Ready()); err != nil {
		t.Fatal(err)
	}
	disk.Fail(vfstest.OpSync, ".kalda_journal", 1, vfstest.Fault{Err: eio})
	disk.Fail(vfstest.OpSync, "sync-0/00000000000000000000.log", 1, vfstest.Fault{Err: eio})
	if l.put(r, "sync", 0, 10) == nil {
		t.Fatal("acknowledged despite the failed sync")
	}
	if err := r.n.broker.Ready(); err == nil || !strings.Contains(err.Error(), "/a is offline") || r.n.Ready() == nil {
		t.Errorf("readiness: %v", err)
	}
	_ = r.end()
	if _, err := disk.Stat("/a/.kafka_cleanshutdown"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the stop counts as clean: %v", err)
	}
	if boot, err := vfs.ReadFile(disk, "/a/.kalda_boot"); err != nil || len(boot) > 0 {
		t.Errorf("boot id %q, error %v; want an empty file", boot, err)
	}
	r = mustBoot(t, disk, "log.dirs=/a")
	if err := errors.Join(l.check(r, true), r.end()); err != nil {
		t.Fatal(err)
	}
}
