package seglog

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
	"github.com/kalda/kalda/internal/format/logindex"
)

// goldenFS returns a memory file system with a log directory written by Apache's broker at /data. kind is
// clean or unclean.
func goldenFS(t testing.TB, kind string) *vfs.Mem {
	t.Helper()
	m := vfs.NewMem()
	root := filepath.Join("testdata/golden", kind)
	err := filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		to := filepath.Join("/data", strings.TrimPrefix(path, root))
		if e.IsDir() {
			return m.MkdirAll(to, 0o755)
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return vfs.WriteInPlace(m, to, b, true)
	})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func goldenConfig(topic string) Config {
	c := DefaultConfig()
	c.IndexIntervalBytes = 300
	if topic != "stamped" {
		c.SegmentMs, c.IndexBytes = 1000, 4096
	}
	return c
}

func openGolden(t testing.TB, m vfs.FS) (*Dir, []*Log) {
	t.Helper()
	d := openDir(t, m)
	var logs []*Log
	for _, tp := range d.UnopenedLogs() {
		id, err := d.TopicIDOnDisk(tp.Topic, tp.Partition)
		if err != nil || id == [16]byte{} {
			t.Fatalf("TopicIDOnDisk() = %x, %v; want an id", id, err)
		}
		l, err := d.Open(Spec{
			Topic: tp.Topic, Partition: tp.Partition, ID: id, Config: goldenConfig(tp.Topic),
			Producers: func(batch.Offset) []byte { return nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		logs = append(logs, l)
	}
	if len(logs) != 7 {
		t.Fatalf("the directory has %d logs; want 7", len(logs))
	}
	return d, logs
}

// readFiles returns the content of the files in all partition folders whose names end in one of the suffixes.
func readFiles(t testing.TB, m vfs.FS, suffixes ...string) map[string]string {
	t.Helper()
	out := map[string]string{}
	dirs, err := m.ReadDir("/data")
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range dirs {
		if !dir.IsDir() {
			continue
		}
		ents, _ := m.ReadDir("/data/" + dir.Name())
		for _, e := range ents {
			for _, s := range suffixes {
				if strings.HasSuffix(e.Name(), s) {
					name := dir.Name() + "/" + e.Name()
					b, err := vfs.ReadFile(m, "/data/"+name)
					if err != nil {
						t.Fatal(err)
					}
					out[name] = string(b)
				}
			}
		}
	}
	return out
}

func checkSameFiles(t *testing.T, what string, got, want map[string]string) {
	t.Helper()
	for name, w := range want {
		if g, ok := got[name]; g != w || !ok {
			t.Errorf("%s: %s is %x, want %x", what, name, g, w)
		}
	}
	for name := range got {
		if _, ok := want[name]; !ok {
			t.Errorf("%s: unexpected file %s", what, name)
		}
	}
}

func TestGoldenReadsEveryRecord(t *testing.T) {
	t.Parallel()
	want := map[string]int{
		"stamped": 32, "txn": 30, "plain-none": 60, "plain-gzip": 60, "plain-snappy": 60,
		"plain-lz4": 60, "plain-zstd": 60,
	}
	for _, kind := range []string{"clean", "unclean"} {
		d, logs := openGolden(t, goldenFS(t, kind))
		if clean, epoch := d.CleanShutdown(); clean != (kind == "clean") || clean && epoch != 12 {
			t.Fatalf("%s: CleanShutdown() = %v, %d; want true and 12 only after a clean shutdown",
				kind, clean, epoch)
		}
		for _, l := range logs {
			records, values := 0, 0
			err := l.Visit(0, func(v batch.View) error {
				if v.Control() {
					return nil
				}
				r, err := v.Records(nil)
				if err != nil {
					return err
				}
				defer r.Close()
				var rec batch.Record
				for r.Next(&rec) {
					records++
					if bytes.HasPrefix(rec.Value, []byte("v")) {
						values++
					}
				}
				return r.Err()
			})
			if err != nil {
				t.Fatal(err)
			}
			if n := want[l.spec.Topic]; records != n || strings.HasPrefix(l.spec.Topic, "plain") && values != 48 {
				t.Errorf("%s: %s has %d records and %d values; want %d records, and 48 values in a plain topic",
					kind, l, records, values, n)
			}
			readAll(t, l)
		}
	}
}

var goldenSuffixes = []string{logdir.SuffixLog, logdir.SuffixIndex, logdir.SuffixTimeIndex, logdir.SuffixTxnIndex, logdir.FileEpochs, logdir.FilePartitionMetadata}

// Recovering the directory of a running Apache broker gives the same files that the broker's own clean
// shutdown left.
func TestGoldenRecovery(t *testing.T) {
	t.Parallel()
	want := readFiles(t, goldenFS(t, "clean"), goldenSuffixes...)
	m := goldenFS(t, "unclean")
	d, _ := openGolden(t, m)
	if err := d.Close(1); err != nil {
		t.Fatal(err)
	}
	got := readFiles(t, m, goldenSuffixes...)
	for name := range want {
		if strings.HasSuffix(name, logdir.SuffixTxnIndex) { // The owner's replay rebuilds these.
			delete(want, name)
			delete(got, name)
		}
	}
	checkSameFiles(t, "recovered", got, want)

	m = goldenFS(t, "clean")
	d, _ = openGolden(t, m)
	if err := d.Close(1); err != nil {
		t.Fatal(err)
	}
	checkSameFiles(t, "opened and closed", readFiles(t, m, goldenSuffixes...), readFiles(t, goldenFS(t, "clean"), goldenSuffixes...))
}

func TestGoldenIndexesAreRebuilt(t *testing.T) {
	t.Parallel()
	want := readFiles(t, goldenFS(t, "clean"), logdir.SuffixLog, logdir.SuffixIndex, logdir.SuffixTimeIndex)
	m := goldenFS(t, "clean")
	for name := range want {
		if !strings.HasSuffix(name, logdir.SuffixLog) {
			if err := m.Remove("/data/" + name); err != nil {
				t.Fatal(err)
			}
		}
	}
	d, logs := openGolden(t, m)
	for _, l := range logs {
		readAll(t, l)
	}
	if err := d.Close(1); err != nil {
		t.Fatal(err)
	}
	checkSameFiles(t, "indexes", readFiles(t, m, logdir.SuffixLog, logdir.SuffixIndex, logdir.SuffixTimeIndex), want)
}

// Appending Apache's batches one by one gives the same segments and indexes as Apache's broker wrote.
func TestGoldenAppend(t *testing.T) {
	t.Parallel()
	_, logs := openGolden(t, goldenFS(t, "clean"))
	m := vfs.NewMem()
	d := openDir(t, m)
	for _, from := range logs {
		to, err := d.Open(Spec{Topic: from.spec.Topic, Partition: 0, ID: from.spec.ID, Config: from.Config()})
		if err != nil {
			t.Fatal(err)
		}
		if err := from.Visit(0, func(v batch.View) error { return to.Append(0, v) }); err != nil {
			t.Fatal(err)
		}
		for i := batch.Offset(0); i < from.EndOffset(); i += 7 {
			ts := int64(1700000000000 + 20*i)
			a, okA, errA := from.OffsetForTime(ts, nil)
			b, okB, errB := to.OffsetForTime(ts, nil)
			if a != b || okA != okB || errA != nil || errB != nil {
				t.Errorf("%s: OffsetForTime(%d) = %v, %v, %v in one log and %v, %v, %v in the other; want the same, without errors",
					from, ts, a, okA, errA, b, okB, errB)
			}
		}
	}
	if err := d.Close(1); err != nil {
		t.Fatal(err)
	}
	all := []string{logdir.SuffixLog, logdir.SuffixIndex, logdir.SuffixTimeIndex, logdir.FileEpochs, logdir.FilePartitionMetadata}
	checkSameFiles(t, "appended", readFiles(t, m, all...), readFiles(t, goldenFS(t, "clean"), all...))
}

func TestGoldenFormats(t *testing.T) {
	t.Parallel()
	m := goldenFS(t, "clean")
	for name, content := range readFiles(t, m, logdir.SuffixSnapshot, logdir.SuffixTxnIndex, logdir.FileEpochs, logdir.FilePartitionMetadata) {
		b := []byte(content)
		var again []byte
		var err error
		switch {
		case strings.HasSuffix(name, logdir.SuffixSnapshot):
			var es []batch.ProducerEntry
			es, err = batch.DecodeProducers(b)
			again = batch.AppendProducers(nil, es)
		case strings.HasSuffix(name, logdir.SuffixTxnIndex):
			var ts []AbortedTxn
			ts, err = decodeTxnEntries(b)
			for _, x := range ts {
				again = logindex.AppendTxn(again, x)
			}
		case strings.HasSuffix(name, logdir.FileEpochs):
			var es []EpochEntry
			es, err = logdir.DecodeEpochs(b)
			again = logdir.EncodeEpochs(es)
		default:
			var id [16]byte
			id, err = logdir.DecodePartitionMetadata(b)
			again = logdir.EncodePartitionMetadata(id)
		}
		if err != nil || !bytes.Equal(again, b) {
			t.Errorf("%s: %v, %x, want %x", name, err, again, b)
		}
	}
	b, err := vfs.ReadFile(m, "/data/"+logdir.FileCleanShutdown)
	if err != nil || string(logdir.EncodeCleanShutdown(logdir.DecodeCleanShutdown(b))) != string(b) {
		t.Errorf("the clean shutdown marker reads %s, %v; want content that encodes back to itself", b, err)
	}
	for _, name := range []string{logdir.FileRecoveryPoints, logdir.FileStartOffsets, logdir.FileHighWatermarks} {
		b, err := vfs.ReadFile(m, "/data/"+name)
		if err != nil {
			t.Fatal(err)
		}
		es, err := logdir.DecodeOffsets(b)
		if again := logdir.EncodeOffsets(es); err != nil || !bytes.Equal(again, b) {
			t.Errorf("%s: %v, %s, want %s", name, err, again, b)
		}
	}
	p, err := sidefile.LoadProperties(m, "/data")
	want := logdir.Properties{Version: 1, ClusterID: "MkU3OEVBNTcwNTJENDM2Qg", NodeID: 1, DirectoryID: "nVlKhm1cfsHTwXbM5Kei2w"}
	if err != nil || *p != want {
		t.Errorf("the properties are %+v, %v; want %+v", p, err, want)
	}
	again, err := logdir.DecodeProperties(want.Encode())
	if err != nil || *again != want {
		t.Errorf("DecodeProperties(Encode()) = %+v, %v; want %+v", again, err, want)
	}
}

func TestGoldenAborted(t *testing.T) {
	t.Parallel()
	_, logs := openGolden(t, goldenFS(t, "clean"))
	l := logs[len(logs)-1]
	all, err := l.Aborted(0, l.EndOffset())
	if err != nil || len(all) != 6 {
		t.Fatalf("Aborted() of the whole log = %v, %v; want 6 transactions", all, err)
	}
	last, err := l.Aborted(38, 39)
	if err != nil || len(last) != 1 || last[0] != (AbortedTxn{ProducerID: 5, First: 30, Last: 38, LastStable: 39}) {
		t.Fatalf("Aborted(38, 39) = %v, %v; want that of producer 5, from 30 to 38", last, err)
	}
	o, b, err := l.LatestProducerSnapshot(l.EndOffset())
	if err != nil || o != 39 {
		t.Fatalf("LatestProducerSnapshot() = %d, %v; want 39", o, err)
	}
	if es, err := batch.DecodeProducers(b); err != nil || len(es) != 2 {
		t.Fatalf("DecodeProducers() = %v, %v; want 2 producers", es, err)
	}
}
