package node

import (
	"bytes"
	"errors"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/kerr"
)

// filesOf lists all files below a directory.
func filesOf(t *testing.T, fsys vfs.FS, dir string) (names []string) {
	t.Helper()
	ents, err := fsys.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range ents {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			names = append(names, filesOf(t, fsys, name)...)
		} else {
			names = append(names, name)
		}
	}
	return names
}

// A topic is deleted and made again while it is written, read, rolled and checkpointed.
func TestFaults_DeletedInUse(t *testing.T) {
	r := mustBoot(t, emptyDisk(t))
	l := newLedger()
	if err := l.producer(r); err != nil {
		t.Fatal(err)
	}
	stop := make(chan struct{})
	var wg sync.WaitGroup
	loop := func(fn func()) {
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					fn()
				}
			}
		})
	}
	bad := make(chan error, 100)
	check := func(err error) {
		var code kerr.Code
		if err != nil && (!errors.As(err, &code) || code == kerr.UnknownServerError) {
			select {
			case bad <- err:
			default:
			}
		}
	}
	meta := l.meta("")
	meta.ProducerID, meta.ProducerEpoch, meta.BaseSequence = -1, -1, -1
	loop(func() { _, err := r.put("t", 0, meta, value(1, 400_000)); check(err) })
	loop(func() { _, err := r.read("t", 0); check(err) })
	loop(func() { r.n.broker.LogDirs().Checkpoint(); time.Sleep(time.Millisecond) })
	for range 12 * thorough() {
		if err := r.create("t", 1, "segment.bytes", "1048576", "retention.bytes", "1"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Millisecond)
		if err := r.drop("t"); err != nil {
			t.Fatal(err)
		}
	}
	close(stop)
	wg.Wait()
	close(bad)
	for err := range bad {
		t.Error(err)
	}
	if err := errors.Join(l.create(r, "t", 1), l.put(r, "t", 0, 10), l.check(r, true)); err != nil {
		t.Fatal(err)
	}
	if err := r.end(); err != nil {
		t.Fatalf("%v\n%s", err, r.log)
	}
}

// A meta.properties that isn't what it was: one of another cluster, or of another directory, keeps the node
// from starting; a new directory.id is told of, as is the log of another topic of the same name. All of them
// are named, and nothing is lost by it.
func TestFaults_ForeignDirectories(t *testing.T) {
	m := emptyDisk(t)
	r := mustBoot(t, m)
	l := newLedger()
	if err := errors.Join(l.create(r, "sync", 3), l.producer(r)); err != nil {
		t.Fatal(err)
	}
	for n := range int32(3) {
		if err := l.put(r, "sync", n, 10); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.end(); err != nil {
		t.Fatal(err)
	}
	const file = "/c/meta.properties"
	ids := map[string]string{}
	for _, dir := range []string{"/b", "/c"} {
		p, err := sidefile.LoadProperties(m, dir)
		if err != nil {
			t.Fatal(err)
		}
		ids[dir] = p.DirectoryID
		ids["cluster"] = p.ClusterID
	}
	for what, change := range map[string][2]string{
		"cluster.id":             {ids["cluster"], "AAAAAAAAAAAAAAAAAAAAAB"},
		"Duplicate":              {ids["/c"], ids["/b"]},
		"previous registration;": {ids["/c"], "mnopqrstuvwxyzABCDEFGA"},
	} {
		disk := m.AfterKill()
		b, err := vfs.ReadFile(disk, file)
		if err != nil {
			t.Fatal(err)
		}
		b = bytes.Replace(b, []byte(change[0]), []byte(change[1]), 1)
		if err := vfs.WriteInPlace(disk, file, b, true); err != nil {
			t.Fatal(err)
		}
		r, err := boot(t, disk)
		if what != "previous registration;" {
			if err == nil || !strings.Contains(err.Error(), what) || !strings.Contains(err.Error(), "/c") {
				t.Errorf("boot() = %v; want an error with %q that names /c", err, what)
			}
			_ = r.end()
			continue
		}
		if err != nil || !strings.Contains(r.log.String(), what) || !strings.Contains(r.log.String(), file) {
			t.Fatalf("boot() = %v; want nil, and %q and %s in the log:\n%s", err, what, file, r.log)
		}
		await(t, "the controller to learn where the partitions are", func() bool {
			_, err := r.read("sync", 2)
			return err == nil
		})
		if err := l.copy().check(r, true); err != nil {
			t.Errorf("%s: %v", what, err)
		}
		_ = r.end()
	}
}
