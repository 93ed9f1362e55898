package seglog

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

func TestSecondProcessIsRefused(t *testing.T) {
	t.Parallel()
	for name, fsys := range map[string]vfs.FS{"os": vfs.OS(), "mem": vfs.NewMem()} {
		path := filepath.Join(t.TempDir(), "data")
		d, err := OpenDir(fsys, path, quietOptions)
		if err != nil {
			t.Fatal(err)
		}
		_, err = OpenDir(fsys, path, quietOptions)
		if !errors.Is(err, vfs.ErrLocked) || !strings.Contains(err.Error(), filepath.Join(path, ".lock")) {
			t.Fatalf("%s: OpenDir() = %v; want ErrLocked with the path of the lock file", name, err)
		}
		if err := d.Close(1); err != nil {
			t.Fatal(err)
		}
		if d, err = OpenDir(fsys, path, quietOptions); err != nil {
			t.Fatal(err)
		}
		if err := d.Abandon(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOpenDirClassifiesFolders(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	hex := strings.Repeat("0a", 16)
	for _, name := range []string{
		"lost+found", "snap-", "-1", "a-01", "a--1", logdir.MetadataLogName, logdir.RemoteCacheName, "x-1-stray",
		"a-1." + hex + "-stray", "a-2." + hex + "-future", "a-3." + hex + "-delete", "a-b-7",
	} {
		if err := m.MkdirAll("/data/"+name, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	d := openDir(t, m)
	if got := fmt.Sprint(d.UnopenedLogs(), d.Strays(), d.UnopenedFutures()); got != "[a--1 a-b-7] [a-1."+hex+"-stray] [a-2]" {
		t.Fatalf("the logs, strays and futures are %s; want a--1 and a-b-7, the stray a-1, and a-2", got)
	}
	if err := errors.Join(d.Checkpoint(0), d.PurgeDeleted(0, nil)); err != nil {
		t.Fatal(err)
	}
	ents, _ := m.ReadDir("/data")
	if len(ents) != 11+3 { // The -delete folder is removed; .lock and two checkpoints are added.
		t.Fatalf("the directory holds %v; want 14 entries", ents)
	}
	if !d.Has("a-b", 7) || d.Has("a", 1) {
		t.Fatal("Has must report a-b-7, and not the stray a-1")
	}
	if _, err := d.RenameToStray("a-b", 7); err != nil || d.Has("a-b", 7) {
		t.Fatal(err)
	}
}

// A fetch can still be reading a log when its folder is removed. The directory must not fail for that.
func TestLateReaderDoesNotDisturbTheRemovalOfADeletedLog(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	faults := vfstest.NewFaults(disk)
	d := openDir(t, faults)
	l := openLog(t, d)
	for l.EndOffset() < 100 {
		noErrors(t, l.Append(1000, oneBatch(t, l.EndOffset(), 1, 1000, 0)))
	}
	noErrors(t, l.Delete())
	index := l.segments()[0].filePath(logdir.SuffixIndex)
	noErrors(t, disk.Remove(index))
	if s, err := l.Read(10, 11, 1000, true); err == nil {
		s.Release()
	}
	if missing, _ := isMissing(disk, index); !missing {
		t.Error("the reader has created the index again")
	}
	faults.Fail(vfstest.OpRemove, "", 1, vfstest.Fault{Err: syscall.ENOTEMPTY})
	noErrors(t, d.PurgeDeleted(math.MaxInt64, nil))
	if missing, _ := isMissing(disk, l.Path()); !missing {
		t.Error("the folder is still there")
	}
}

func TestDeleteShortensALongFolderName(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	d := openDir(t, m)
	topic := strings.Repeat("x", 249)
	l, err := d.Open(Spec{Topic: topic, Partition: 12345, ID: testID, Config: testConfig()})
	if err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, oneBatch(t, 0, 1, 1, 0))
	if err := l.Delete(); err != nil {
		t.Fatal(err)
	}
	name := filepath.Base(l.Path())
	if _, state, _ := logdir.ParseFolderName(name); len(name) != 255 || state != logdir.FolderDeleted {
		t.Fatalf("the folder's name has %d bytes: %s; want a deleted folder's name of 255 bytes",
			len(name), name)
	}
	if err := l.Append(0, oneBatch(t, 1, 1, 1, 0)); !errors.Is(err, ErrClosed) {
		t.Fatal(err)
	}
	if _, err := l.Read(0, 1, 1, true); err == nil {
		// A deleted log may still serve a read, or fail it.
		t.Log("read after delete")
	}
	if err := d.PurgeDeleted(1<<60, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := m.Stat(l.Path()); !os.IsNotExist(err) {
		t.Fatal(err)
	}
}

func TestWrongTopicID(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	d := openDir(t, m)
	appendBatches(t, openLog(t, d), 3)
	if _, err := d.Open(Spec{Topic: "t", Config: testConfig()}); err == nil {
		t.Fatal("the second Open() of a log succeeded; want an error")
	}
	if err := d.Close(1); err != nil {
		t.Fatal(err)
	}
	d = openDir(t, m)
	if _, err := d.Open(Spec{Topic: "t", ID: [16]byte{9}, Config: testConfig()}); !errors.Is(err, ErrTopicIDMismatch) {
		t.Fatal(err)
	}
	if err := d.DeleteUnopened("t", 0); err != nil {
		t.Fatal(err)
	}
	l, err := d.Open(Spec{Topic: "t", ID: [16]byte{9}, Config: testConfig()})
	if err != nil || l.EndOffset() != 0 {
		t.Fatal(err)
	}
}

func TestUnreadableCheckpoints(t *testing.T) {
	t.Parallel()
	for _, bad := range []string{"", "1\n0\n", "0\n2\nt 0 5\n", "0\n1\nt 0 x\n", "0\n1\nt 0\n", "\x00\x00"} {
		m := vfs.NewMem()
		d := openDir(t, m)
		l := openLog(t, d)
		appendBatches(t, l, 20)
		want := readAll(t, l)
		if err := d.Close(1); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{logdir.FileRecoveryPoints, logdir.FileStartOffsets, "t-0/" + logdir.FileEpochs} {
			if err := vfs.WriteInPlace(m, "/data/"+name, []byte(bad), true); err != nil {
				t.Fatal(err)
			}
		}
		l = openLog(t, openDir(t, m))
		if got := readAll(t, l); !bytes.Equal(got, want) || l.RecoveryPoint() != 60 {
			t.Fatalf("%q: %d bytes of %d", bad, len(got), len(want))
		}
		if e, _ := l.EpochAt(45); e != 1 {
			t.Fatalf("epoch file %q: EpochAt(45) = %v; want 1", bad, e)
		}
	}
}

// openRecordingFS records the names of the files that are opened.
type openRecordingFS struct {
	vfs.FS
	opened []string
}

func (c *openRecordingFS) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	c.opened = append(c.opened, filepath.Base(name))
	return c.FS.OpenFile(name, flag, perm)
}

// After a clean shutdown, a log is not loaded until it is used.
func TestCleanOpenReadsLittle(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	d := openDir(t, m)
	l := openLog(t, d)
	appendBatches(t, l, 50)
	if err := d.Close(1); err != nil {
		t.Fatal(err)
	}
	c := &openRecordingFS{FS: m}
	d = openDir(t, c)
	c.opened = nil
	l = openLog(t, d)
	l.AssignEpoch(50, l.EndOffset())
	if n, err := l.ApplyRetention(0, l.EndOffset()); n != 0 || err != nil {
		t.Fatalf("ApplyRetention() = %d, %v; want 0, nil", n, err)
	}
	if l.EndOffset() != 150 || l.life.isLoaded() {
		t.Fatal("the log was loaded, or ends at the wrong offset")
	}
	for _, name := range c.opened {
		if strings.HasSuffix(name, logdir.SuffixLog) && name != logdir.SegmentName(0)+logdir.SuffixLog {
			t.Fatalf("opened the files %v; want no log file but the first segment's", c.opened)
		}
	}
	c.opened = nil
	if err := d.Checkpoint(1); err != nil || slices.ContainsFunc(c.opened, func(n string) bool { return n[0] == '0' }) {
		t.Fatalf("Checkpoint() = %v, and opened %v; want nil, and no file of a segment", err, c.opened)
	}
	if e, err := l.LatestEpoch(); e != 50 || err != nil {
		t.Fatalf("LatestEpoch() = %d, %v; want 50", e, err)
	}
	mustAppend(t, l, oneBatch(t, 150, 1, 1, 50))
}

func TestProducerSnapshots(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	d := openDir(t, m)
	calls := 0
	l, err := d.Open(Spec{Topic: "t", ID: testID, Config: testConfig(), Producers: func(upTo batch.Offset) []byte {
		calls++
		return batch.AppendProducers(nil, []batch.ProducerEntry{{ID: int64(upTo)}})
	}})
	if err != nil {
		t.Fatal(err)
	}
	appendBatches(t, l, 40)
	if calls != l.SegmentCount()-1 {
		t.Fatalf("Spec.Producers was called %d times for %d segments; want once for each roll",
			calls, l.SegmentCount())
	}
	latest := func(upTo batch.Offset) (batch.Offset, int64) {
		o, b, err := l.LatestProducerSnapshot(upTo)
		if err != nil {
			t.Fatal(err)
		}
		es, err := batch.DecodeProducers(b)
		if err != nil {
			t.Fatal(err)
		}
		return o, es[0].ID
	}
	for range 3 {
		appendBatches(t, l, 1)
		if err := l.WriteProducerSnapshot(l.EndOffset(), batch.AppendProducers(nil, []batch.ProducerEntry{{ID: 7}})); err != nil {
			t.Fatal(err)
		}
	}
	noErrors(t, l.RemoveSupersededSnapshots(l.EndOffset()))
	if o, id := latest(l.EndOffset()); o != l.EndOffset() || id != 7 {
		t.Fatalf("the latest snapshot is at %d, with producer %d; want the end of the log, and 7", o, id)
	}
	base := l.active().base
	if o, id := latest(l.EndOffset() - 1); o != base || id != int64(base) {
		t.Fatalf("the snapshot before the end is at %d, with producer %d; want %d for both", o, id, base)
	}
	if len(l.snapshots.offsets) != l.SegmentCount() {
		t.Fatalf("the snapshots are at %v; want one for each of %d segments",
			l.snapshots.offsets, l.SegmentCount())
	}
	// A corrupt snapshot is skipped.
	if err := vfs.WriteInPlace(m, l.filePath(logdir.SegmentName(l.EndOffset())+logdir.SuffixSnapshot), []byte("junk"), true); err != nil {
		t.Fatal(err)
	}
	if o, _ := latest(l.EndOffset()); o != base {
		t.Fatalf("the latest snapshot is at %d; want %d", o, base)
	}
	var seen batch.Offset
	if err := l.Visit(base, func(v batch.View) error { seen = v.LastOffset(); return nil }); err != nil || seen != l.EndOffset()-1 {
		t.Fatalf("Visit() reached offset %d, %v; want %d", seen, err, l.EndOffset()-1)
	}
}

func TestStandaloneLog(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	spec := Spec{Topic: "__cluster_metadata", ID: testID, Config: testConfig()}
	for round := range 3 {
		l, err := OpenStandalone(m, "/meta", spec, quietOptions)
		if err != nil {
			t.Fatal(err)
		}
		if want := batch.Offset(round * 60); l.EndOffset() != want {
			t.Fatalf("EndOffset() = %d; want %d", l.EndOffset(), want)
		}
		appendBatches(t, l, 20)
		if err := l.Flush(); err != nil || l.RecoveryPoint() != l.EndOffset() {
			t.Fatal(err)
		}
		readAll(t, l)
		if round == 1 {
			m = m.AfterPowerLoss(0)
			continue
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// A log that cannot be opened does not affect the others.
func TestLogsOpenInParallel(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	d := openDir(t, m)
	var specs []Spec
	marks := map[ident.TopicPartition]batch.Offset{}
	for i := range int32(20) {
		specs = append(specs, Spec{Topic: "t", ID: testID, Partition: i, Config: testConfig()})
		l, err := d.Open(specs[i])
		if err != nil {
			t.Fatal(err)
		}
		appendBatches(t, l, int(i)+1)
		marks[l.topicPartition()] = l.EndOffset()
	}
	unsorted := func(entries []logdir.PartitionOffset) []logdir.PartitionOffset {
		for tp, o := range marks {
			entries = append(entries, logdir.PartitionOffset{TopicPartition: tp, Offset: o})
		}
		return entries
	}
	if err := errors.Join(d.SaveHighWatermarks(unsorted), d.saveCheckpoints(), d.Abandon()); err != nil {
		t.Fatal(err)
	}
	specs[7].ID = [16]byte{9}
	d = openDir(t, m)
	logs := make([]*Log, len(specs))
	err := vfs.InParallel(3, specs, func(s Spec) (err error) {
		logs[s.Partition], err = d.Open(s)
		return err
	})
	if !errors.Is(err, ErrTopicIDMismatch) || len(d.Logs()) != len(specs)-1 || logs[7] != nil {
		t.Errorf("%d logs were opened, with the error %v; want all but log 7, and ErrTopicIDMismatch",
			len(d.Logs()), err)
	}
	hw, err := d.LoadHighWatermarks()
	if err != nil {
		t.Fatal(err)
	}
	for i, l := range logs {
		if l != nil && (l.EndOffset() != hw[ident.TopicPartition{Topic: "t", Partition: int32(i)}] || l.EndOffset() == 0) {
			t.Errorf("log %d ends at %d, its high watermark was %d", i, l.EndOffset(), hw[ident.TopicPartition{Topic: "t", Partition: int32(i)}])
		}
	}
}

// A checkpoint does not fail if a log is deleted before the checkpoint gets to flush it.
func TestCheckpointIgnoresADeletedLog(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	d := openDir(t, m)
	l := openLog(t, d)
	appendBatches(t, l, 3)
	if err := l.Delete(); err != nil {
		t.Fatal(err)
	}
	if err := l.flushForCheckpoint(1); err != nil {
		t.Error(err)
	}
}
