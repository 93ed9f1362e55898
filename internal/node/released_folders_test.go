package node

import (
	"archive/zip"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/kerr"
)

// unsyncedFS is the real file system, which has symbolic links, without the cost of syncs.
type unsyncedFS struct{ vfs.FS }

type unsyncedFile struct{ vfs.File }

func (unsyncedFS) SyncDir(string) error { return nil }
func (unsyncedFS) Boot() string         { return "test" }
func (unsyncedFile) Sync() error        { return nil }
func (unsyncedFile) Datasync() error    { return nil }

func (u unsyncedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := u.FS.OpenFile(name, flag, perm)
	return unsyncedFile{f}, err
}

// site is a copy of the folders in an archive that testdata/folders.md describes.
type site struct {
	t       *testing.T
	root    string
	logDirs []string // relative to root
	undo    []func()
}

// How the last run ended. After "rebooted" the machine has restarted since the kill.
var endings = []string{"stopped", "killed", "rebooted"}

func newSite(t *testing.T, ending string) *site {
	return newSiteFrom(t, "testdata/folders-957038b.zip", ending)
}

func newSiteFrom(t *testing.T, path, ending string) *site {
	s := &site{t: t, root: t.TempDir(), logDirs: []string{"a", "b"}}
	archive, err := zip.OpenReader(path)
	s.must(err)
	defer archive.Close()
	folders, err := fs.Sub(archive, strings.Replace(ending, "rebooted", "killed", 1))
	s.must(err)
	s.must(os.CopyFS(s.root, folders))
	if ending == "killed" {
		for _, dir := range s.logDirs {
			s.must(os.WriteFile(s.path(dir+"/.kalda_boot"), []byte("test\n"), 0o600))
		}
	}
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) path(name string) string { return filepath.Join(s.root, name) }

func (s *site) paths() (dirs []string) {
	for _, dir := range s.logDirs {
		dirs = append(dirs, s.path(dir))
	}
	return dirs
}

func (s *site) boot() (*rig, error) {
	r, err := boot(s.t, unsyncedFS{vfs.OS()}, "log.dirs="+strings.Join(s.paths(), ","), "log.cleaner.enable=false",
		"listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0", "controller.quorum.bootstrap.servers=",
		"controller.quorum.voters=1@127.0.0.1:0", "transaction.state.log.num.partitions=1",
		"offsets.retention.minutes=100000000", "log.initial.task.delay.ms=3600000")
	s.t.Cleanup(func() { _ = r.end() })
	return r, err
}

func numbered(prefix string, from, to int) (text string) {
	for i := from; i <= to; i++ {
		text += fmt.Sprint(prefix, i, " ")
	}
	return text
}

// shortfall returns, for each partition that is not served as it was written, what is wrong.
func (s *site) shortfall(r *rig) map[string]error {
	wrong := map[string]error{}
	for name, want := range map[string]string{
		"sync-0": numbered("a", 0, 19) + "late ", "sync-1": numbered("b", 0, 19), "txn-0": numbered("x", 0, 4),
		"compacted-0": "kept " + numbered("c", 15, 19), "trimmed-0": numbered("t", 17, 19), "empty-0": "",
	} {
		got, err := s.values(r, name)
		if err == nil && got != want {
			err = fmt.Errorf("%w: %q", errSilentLoss, got)
		}
		if err != nil {
			wrong[name] = err
		}
	}
	var offset int64
	var err error
	s.awaitLeader(r, "__consumer_offsets", 0)
	if slices.Contains(r.n.OfflineReplicas(), "__consumer_offsets-0") {
		wrong["__consumer_offsets-0"] = kerr.CoordinatorNotAvailable
		return wrong
	}
	await(s.t, "the group coordinator", func() bool {
		offset, err = r.committed()
		return !errors.Is(err, errNoAnswer)
	})
	if err != nil || offset != 20 {
		wrong["__consumer_offsets-0"] = fmt.Errorf("%w: offset %d, %w", errSilentLoss, offset, err)
	}
	return wrong
}

var errSilentLoss = errors.New("records are missing without an error")

// awaitLeader waits for the controller to learn where a partition that was moved by hand is.
func (s *site) awaitLeader(r *rig, topic string, n int32) {
	await(s.t, "a leader", func() bool {
		p := r.n.broker.Partition(topic, n)
		return p == nil || p.Offline() || p.IsLeader() && r.n.broker.Image().Topic(topic).Partition(n).Leader == 1
	})
}

func (s *site) values(r *rig, name string) (text string, err error) {
	topic, n := name[:len(name)-2], int32(name[len(name)-1]-'0')
	s.awaitLeader(r, topic, n)
	got := map[int64][]byte{}
	err = r.readFrom(topic, n, map[string]int64{"trimmed": 17}[topic], got)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		err = errSilentLoss // a consumer would skip ahead
	}
	for _, offset := range slices.Sorted(maps.Keys(got)) {
		if got[offset][0] != 0 { // not a transaction marker
			text += string(got[offset]) + " "
		}
	}
	return text, err
}

// mustServeAll starts the node and checks records, offsets, aborted transactions and deleted records.
func (s *site) mustServeAll() *rig {
	s.t.Helper()
	r, err := s.boot()
	s.must(err)
	if wrong := s.shortfall(r); len(wrong) > 0 {
		s.t.Fatalf("these partitions fall short: %v; want all their records served\n%s", wrong, r.log)
	}
	p := r.n.broker.Partition("txn", 0)
	s.must(p.LoadProducers())
	if got, err := p.Log().Aborted(0, p.LEO()); len(got) != 2 || got[0].First != 2 || got[1].First != 6 {
		s.t.Fatalf("aborted transactions: %v, %v", got, err)
	}
	if start := r.n.broker.Partition("trimmed", 0).LogStart(); start != 17 {
		s.t.Fatalf("deleted records are back: the log starts at %d", start)
	}
	return r
}

func TestReleasedFoldersOpenWhole(t *testing.T) {
	for _, archive := range []string{"testdata/folders-957038b.zip", "testdata/folders-5baad62.zip"} {
		t.Run(filepath.Base(archive), func(t *testing.T) { checkFoldersOpenWhole(t, archive) })
	}
}

func checkFoldersOpenWhole(t *testing.T, archive string) {
	for _, ending := range endings {
		s := newSiteFrom(t, archive, ending)
		r := s.mustServeAll()
		req := kmsg.NewPtrDescribeTransactionsRequest()
		req.TransactionalIDs = []string{"writer"}
		await(t, "the state of the last transaction", func() bool {
			resp, err := ask[*kmsg.DescribeTransactionsResponse](r, req)
			return err == nil && resp.TransactionStates[0].State == "CompleteCommit"
		})
		if log := r.log.String(); strings.Contains(log, "WARN") || strings.Contains(log, "ERROR") {
			t.Errorf("%s: want no WARN or ERROR in the log:\n%s", ending, log)
		}
		s.must(r.end())
		s.mustServeAll()
	}
}
