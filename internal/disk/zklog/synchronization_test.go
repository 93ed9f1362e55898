package zklog

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/jute"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func recoverStore(t *testing.T, fsys vfs.FS) *Store {
	t.Helper()
	s := openStore(t, fsys)
	_, err := s.Recover(discardRestorer{})
	must(t, err)
	return s
}

const epoch1, epoch2, epoch3 jute.Zxid = 1 << 32, 2 << 32, 3 << 32

func TestLoadEpochs(t *testing.T) {
	for name, c := range map[string]struct {
		files   map[string]string
		want    Epochs
		refusal string
	}{
		"missing":          {nil, Epochs{2, 2}, ""},
		"edited":           {map[string]string{"acceptedEpoch": "7\r\n", "currentEpoch": "5\n"}, Epochs{7, 5}, ""},
		"torn temporary":   {map[string]string{"currentEpoch": "12", "currentEpoch.tmp": "1"}, Epochs{12, 12}, ""},
		"behind the log":   {map[string]string{"acceptedEpoch": "3", "currentEpoch": "1"}, Epochs{3, 2}, ""},
		"empty":            {map[string]string{"currentEpoch": ""}, Epochs{}, "currentEpoch"},
		"zeroed":           {map[string]string{"acceptedEpoch": "\x00"}, Epochs{}, "acceptedEpoch"},
		"accepted too low": {map[string]string{"acceptedEpoch": "1", "currentEpoch": "12"}, Epochs{}, "is below"},
	} {
		fsys := threeLogs(t)
		s := recoverStore(t, fsys)
		must(t, s.Append(testTxn(epoch2+1, 5)), s.Sync())
		for file, text := range c.files {
			must(t, vfs.WriteFile(fsys, "/d/version-2/"+file, []byte(text)))
		}
		got, err := s.LoadEpochs()
		if got != c.want || (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: LoadEpochs() = %+v, %v; want %+v and an error with %q, or nil if that is empty",
				name, got, err, c.want, c.refusal)
		}
		if stored, _ := openStore(t, fsys.AfterPowerLoss(0)).readEpochs(); err == nil && stored != got {
			t.Errorf("%s: %+v after a power cut", name, stored)
		}
	}
}

func TestLoadAcceptedEpoch_WritesNoCurrentEpoch(t *testing.T) {
	s := recoverStore(t, threeLogs(t))
	must(t, s.StoreEpoch(AcceptedEpoch, 7))
	if got, err := s.LoadAcceptedEpoch(); got != 7 || err != nil || s.HasCurrentEpoch() {
		t.Errorf("%d, %v; has currentEpoch: %v", got, err, s.HasCurrentEpoch())
	}
}

// The logs hold 1 to 30, then a gap that a SNAP into Apache's server left, then two more epochs.
func TestReadDiff(t *testing.T) {
	fsys := threeLogs(t)
	s := recoverStore(t, fsys)
	_, _, err := s.SaveSnapshot((&fakeTree{last: epoch2 + 2}).snapshot())
	must(t, err, s.Append(testTxn(epoch2+1, 5), testTxn(epoch2+2, 5), testTxn(epoch2+3, 5)), s.Close())
	s = recoverStore(t, fsys)
	must(t, s.Append(testTxn(epoch3+1, 5), testTxn(epoch3+2, 5)))
	for name, c := range map[string]struct {
		after, through jute.Zxid
		maxBytes       int64
		want           []jute.Zxid // The base, then the entries. nil means ErrNotFound.
	}{
		"up to date":         {epoch3 + 2, epoch3 + 2, 0, []jute.Zxid{epoch3 + 2}},
		"ahead":              {epoch3 + 9, epoch3 + 1, 0, []jute.Zxid{epoch3 + 1}},
		"below the snapshot": {epoch2 + 1, epoch3 + 1, 999, []jute.Zxid{epoch2 + 1, epoch2 + 2, epoch2 + 3, epoch3 + 1}},
		"diverged":           {epoch2 + 9, epoch3 + 1, 999, []jute.Zxid{epoch2 + 3, epoch3 + 1}},
		"across the gap":     {29, epoch3 + 1, 999, nil},
		"before the gap":     {28, 30, 999, nil},
		"within the gap":     {epoch1 + 4, epoch3 + 1, 999, nil},
		"too large":          {epoch2 + 1, epoch3 + 1, 60, nil},
		"not logged yet":     {epoch3 + 1, epoch3 + 3, 999, nil},
	} {
		base, entries, err := s.ReadDiff(c.after, c.through, c.maxBytes)
		got := []jute.Zxid{base}
		for _, e := range entries {
			got = append(got, EntryZxid(e.Data))
		}
		if c.want == nil && !errors.Is(err, ErrNotFound) || c.want != nil && !slices.Equal(got, c.want) {
			t.Errorf("%s: ReadDiff() = %v, %v; want %v, or ErrNotFound if that is empty",
				name, got, err, c.want)
		}
	}
}

func TestSnapshotStream(t *testing.T) {
	var b bytes.Buffer
	must(t, largeSnapshot(1).EncodeStream(&b))
	body := b.String()
	for _, size := range []int{16, 4096, 1 << 20} {
		r := bufio.NewReaderSize(iotest.HalfReader(strings.NewReader(body+"next packet")), size)
		k := &recorder{}
		must(t, ReadStream(r, k))
		if rest, _ := io.ReadAll(r); string(rest) != "next packet" || !slices.Equal(k.paths, largePaths()) {
			t.Errorf("buffer of %d: %d nodes, then %q", size, len(k.paths), rest)
		}
	}
	for _, bad := range []string{"", body[:len(body)/2], body[:len(body)-1] + "x"} {
		if err := ReadStream(bufio.NewReader(strings.NewReader(bad)), discardRestorer{}); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%d bytes: %v", len(bad), err)
		}
	}
}

// A power cut at any step leaves the old history or the new one, whether that is shorter or longer.
func TestInstallSnapshot_IsAtomic(t *testing.T) {
	base := threeLogs(t)
	for _, leader := range []fakeTree{{15, -1}, {30, -1}, {epoch2, -1}} {
		for n, done := 0, false; !done; n++ {
			disk := base.AfterKill()
			faults := vfstest.NewFaults(disk)
			s := recoverStore(t, faults)
			faults.HaltAfter(n)
			done = s.InstallSnapshot(leader.snapshot()) == nil
			for seed := range uint64(5) {
				var got fakeTree
				after := disk.AfterPowerLoss(seed)
				last, err := recoverAndAppend(after, &got)
				if err != nil || got != leader && (done || got != treeAfter(30)) {
					t.Fatalf("%+v, step %d, seed %d: %+v, %v", leader, n, seed, got, err)
				}
				if next := recoverStore(t, after.AfterPowerLoss(0)).LastLoggedZxid(); next != last+1 {
					t.Fatalf("%+v, step %d, seed %d: the next start ends at %v", leader, n, seed, next)
				}
			}
		}
	}
}

func TestInstallSnapshot_KeepsTheOldHistoryUntilPurged(t *testing.T) {
	fsys := threeLogs(t)
	s := recoverStore(t, fsys)
	must(t, s.InstallSnapshot((&fakeTree{last: 40}).snapshot()))
	if err := s.TruncateTo(25); !errors.Is(err, ErrNotFound) {
		t.Errorf("truncating below the snapshot: %v", err)
	}
	for _, zxid := range []jute.Zxid{41, 42} {
		_, _, saveErr := s.SaveSnapshot((&fakeTree{last: zxid}).snapshot())
		_, err := s.Purge(MinRetainedSnapshots)
		must(t, saveErr, err)
		if _, err := fsys.Stat("/d/version-2/superseded.1/log.15"); (err == nil) != (zxid == 41) {
			t.Errorf("after snapshot %v: %v", zxid, err)
		}
	}
}

// A server with few writes that receives one snapshot after another never has three snapshots of its own.
func TestPurge_BoundsSupersededHistories(t *testing.T) {
	fsys := threeLogs(t)
	s := recoverStore(t, fsys)
	for round := range 6 {
		zxid := jute.Zxid(40 + round)
		must(t, s.InstallSnapshot((&fakeTree{last: zxid}).snapshot()))
		for range 3 {
			must(t, s.Append(testTxn(zxid+1, 5)), s.Sync(), s.TruncateTo(zxid))
		}
		_, err := s.Purge(MinRetainedSnapshots)
		must(t, err)
	}
	dirs, err := listSuperseded(fsys, s.dirs())
	must(t, err)
	var numbers []int
	for _, dir := range dirs {
		numbers = append(numbers, dir.number)
	}
	if want := []int{24, 23, 21, 17}; !slices.Equal(numbers, want) {
		t.Errorf("left are %v, want the last two tails and the last two trees, %v", numbers, want)
	}
}

func TestAppend_SurvivesALackOfDescriptors(t *testing.T) {
	for _, op := range []vfstest.Op{vfstest.OpOpen, vfstest.OpSyncDir} {
		disk := threeLogs(t)
		faults := vfstest.NewFaults(disk)
		s := recoverStore(t, faults)
		faults.Fail(op, "", 1, vfstest.Fault{Err: syscall.EMFILE})
		must(t, s.Append(testTxn(31, 5)), s.Roll())
		faults.Fail(op, "", 1, vfstest.Fault{Err: syscall.EMFILE, Forever: true})
		must(t, s.Append(testTxn(32, 5)), s.Sync())
		var got fakeTree
		if _, err := recoverAndAppend(disk.AfterPowerLoss(0), &got); err != nil || got != treeAfter(32) {
			t.Errorf("a failing %s: recovered %+v, %v; want the tree after 32 transactions, nil",
				op, got, err)
		}
	}
}
