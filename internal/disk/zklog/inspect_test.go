package zklog

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/jute"
)

// threeEpochs returns the directory of an ensemble's member: one snapshot, and two logs for each of three
// epochs.
func threeEpochs(t *testing.T) *vfs.Mem {
	fsys := vfs.NewMem()
	s := recoverStore(t, fsys)
	_, _, err := s.SaveSnapshot(new(fakeTree).snapshot())
	must(t, err)
	for n, epoch := range []jute.Zxid{epoch1, epoch2, epoch3} {
		must(t, s.StoreEpoch(AcceptedEpoch, int64(n+1)), s.StoreEpoch(CurrentEpoch, int64(n+1)),
			s.Append(testTxn(epoch+1, 5)), s.Roll(), s.Append(testTxn(epoch+2, 5)), s.Roll())
	}
	return fsys.AfterKill()
}

func TestInspect_FindsEveryMissingLog(t *testing.T) {
	base := threeEpochs(t)
	for _, zxid := range []jute.Zxid{epoch1 + 1, epoch1 + 2, epoch2 + 1, epoch2 + 2, epoch3 + 1, epoch3 + 2} {
		fsys := base.AfterKill()
		must(t, fsys.Remove("/d/version-2/"+logName(zxid)))
		if _, err := Inspect(Options{FS: fsys, DataDir: "/d"}); !errors.Is(err, ErrCorrupt) {
			t.Errorf("without %s: %v", logName(zxid), err)
		}
	}
}

func TestInspect(t *testing.T) {
	const dir = "/d/version-2/"
	write := func(fsys vfs.FS, name, text string) error { return vfs.WriteFile(fsys, dir+name, []byte(text)) }
	for name, c := range map[string]struct {
		change  func(vfs.FS, *Options) error
		refusal string
	}{
		"Apache has truncated the log": {func(fsys vfs.FS, _ *Options) error {
			return errors.Join(write(fsys, "acceptedEpoch", "4"), fsys.Remove(dir+"log.300000002"))
		}, ""},
		"an empty snapshot": {func(fsys vfs.FS, _ *Options) error { return write(fsys, "snapshot.0", "") }, "trust.empty"},
		"an empty snapshot, trusted": {func(fsys vfs.FS, o *Options) error {
			o.TrustEmpty = true
			return write(fsys, "snapshot.0", "")
		}, ""},
		"trusted logs that begin late": {func(fsys vfs.FS, o *Options) error {
			o.TrustEmpty = true
			return errors.Join(fsys.Remove(dir+"snapshot.0"), fsys.Remove(dir+"log.100000001"))
		}, "missing"},
		"a damaged snapshot beyond the logs": {func(fsys vfs.FS, _ *Options) error {
			return write(fsys, "snapshot.300000009", "ZKSN")
		}, "snapshot.300000009 shows"},
		"a renamed snapshot": {func(fsys vfs.FS, _ *Options) error {
			return fsys.Rename(dir+"snapshot.0", dir+"snapshot.300000002")
		}, "renamed from snapshot.0"},
		"a suffix on Apache's newest log": {func(fsys vfs.FS, _ *Options) error {
			return errors.Join(fsys.Remove(dir+ManifestFileName), fsys.Rename(dir+"log.300000002", dir+"log.300000002.fixed"))
		}, "restore it as log.300000002"},
		"a log that is being written": {func(fsys vfs.FS, o *Options) error {
			o.ServerRunning = true
			return write(fsys, "log.300000003", strings.Repeat("x", 50))
		}, ""},
		"a log in the manifest's place": {func(fsys vfs.FS, _ *Options) error {
			return fsys.Rename(dir+"log.300000002", dir+ManifestFileName)
		}, "its own name"},
		"a renamed log": {func(fsys vfs.FS, _ *Options) error {
			return fsys.Rename(dir+"log.100000001", dir+"log.1")
		}, "renamed from log.100000001"},
		"dataDir one level too deep": {func(_ vfs.FS, o *Options) error { o.DataDir = dir; return nil }, "misplaced"},
		"only the epoch is left": {func(fsys vfs.FS, _ *Options) error {
			return errors.Join(fsys.RemoveAll(dir), fsys.MkdirAll(dir, 0o755), write(fsys, "currentEpoch", "3"))
		}, "neither snapshots nor logs"},
	} {
		o := Options{FS: threeEpochs(t), DataDir: "/d"}
		must(t, c.change(o.FS, &o))
		if _, err := Inspect(o); (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: Inspect() = %v; want an error with %q, or nil if that is empty",
				name, err, c.refusal)
		}
	}
}

// A power cut may lose one page of the last batch and keep the later ones.
func TestRecover_SavesRecordsAfterATornOne(t *testing.T) {
	const path = "/d/version-2/log.1f"
	fsys := threeLogs(t)
	s := recoverStore(t, fsys)
	must(t, s.Append(testTxn(31, 51)), s.Sync(), s.Append(testTxn(32, 52), testTxn(33, 53)))
	b, err := vfs.ReadFile(fsys, path)
	clear(b[recordOffset(t, b, 32):][:30])
	fsys = fsys.AfterKill()
	must(t, err, vfs.WriteFile(fsys, path, b))
	last := recoverStore(t, fsys).LastLoggedZxid()
	if saved, err := vfs.ReadFile(fsys, "/d/version-2/torn.log.1f.1"); last != 31 || !bytes.Contains(saved, testTxn(33, 53)) {
		t.Errorf("ends at %v, saved %d bytes: %v", last, len(saved), err)
	}
}

// Whichever operation fails, the next start finds the old history, the new one, or a step between them.
func TestSynchronization_WithDiskErrors(t *testing.T) {
	base := threeLogs(t)
	for nth := 1; ; nth++ {
		disk := base.AfterKill()
		faults := vfstest.NewFaults(disk)
		s := recoverStore(t, faults)
		faults.Fail(vfstest.OpAny, "", nth, vfstest.Fault{Err: syscall.EIO})
		leader := treeAfter(40)
		_, epochErr := s.LoadEpochs()
		_, _, diffErr := s.ReadDiff(25, 30, 1<<20)
		_, purgeErr := s.Purge(MinRetainedSnapshots)
		err := errors.Join(epochErr, diffErr, purgeErr, s.TruncateTo(15), s.InstallSnapshot(leader.snapshot()))
		var got fakeTree
		last, startErr := recoverAndAppend(disk.AfterKill(), &got)
		if startErr != nil || got != treeAfter(last) || last < 15 || !errors.Is(err, syscall.EIO) && last != 40 {
			t.Fatalf("%q (%v): ends at %v, %v", faults.Hits(), err, last, startErr)
		}
		if len(faults.Hits()) == 0 {
			return
		}
	}
}

// This test uses the real file system, where logs are sparse and paths can be links.
func TestInspect_LinksAndHoles(t *testing.T) {
	root := t.TempDir()
	o := Options{DataDir: root + "/data", LogDir: root + "/alias", TrustEmpty: true}
	log := writeLogFile(t, 5)
	must(t, os.MkdirAll(root+"/data/version-2", 0o755), os.Symlink(o.DataDir, o.LogDir),
		os.Symlink(log, root+"/data/version-2/log.1"), os.Truncate(log, 8<<20))
	if found, err := Inspect(o); err != nil || found.LastZxid != 5 || len(found.Warnings) > 0 {
		t.Errorf("Inspect() = %+v, %v; want the last zxid 0x5 and no warnings", found, err)
	}
	f, err := os.OpenFile(log, os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt(appendRecord(nil, testTxn(900, 5)), 1<<20)
	must(t, err, f.Close())
	if _, err := Inspect(o); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a record beyond a hole: %v", err)
	}
	must(t, os.Remove(log))
	if _, err := Inspect(o); err == nil || !strings.Contains(err.Error(), "broken link") {
		t.Error(err)
	}
}

func TestInspect_BrokenLinkToDataDir(t *testing.T) {
	link := t.TempDir() + "/data"
	must(t, os.Symlink("unmounted", link))
	_, err := Inspect(Options{DataDir: link + "/zk"})
	if err == nil || !strings.Contains(err.Error(), link+" is a broken link") {
		t.Errorf("got %v", err)
	}
}

// A directory of Apache's server has no manifest that would reveal a forgotten dataLogDir.
func TestInspect_SnapshotsWithoutLogs(t *testing.T) {
	fsys := vfs.NewMem()
	s := recoverStore(t, fsys)
	for _, state := range []fakeTree{treeAfter(0), treeAfter(10), treeAfter(20)} {
		_, _, err := s.SaveSnapshot(state.snapshot())
		must(t, err)
	}
	must(t, fsys.RemoveAll(s.manifestPath()))
	o := Options{FS: fsys, DataDir: "/d"}
	if _, err := Inspect(o); err == nil || !strings.Contains(err.Error(), "correct dataLogDir") {
		t.Errorf("several snapshots: %v", err)
	}
	must(t, fsys.Remove("/d/version-2/snapshot.a"))
	if found, err := Inspect(o); err != nil || found.LastZxid != 20 {
		t.Errorf("one snapshot: %+v, %v", found, err)
	}
}
