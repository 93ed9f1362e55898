package quorum

import (
	"bytes"
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/record"
)

// goldenLog describes a metadata log that Apache Kafka wrote. See testdata/golden/MANIFEST.md.
type goldenLog struct {
	name             string
	records          int // The number of data records in the log.
	end              int64
	lastSnapshot     int64
	bootstrap        int // The number of data records in the bootstrap snapshot.
	version          int16
	voters           []Voter
	bootstrapServers []string
}

func goldenLogs() []goldenLog {
	return []goldenLog{
		{
			name: "static", records: 144, end: 145, lastSnapshot: 130, bootstrap: 6,
			voters: []Voter{{1, "127.0.0.1", 32011}},
		},
		{
			name: "standalone", records: 157, end: 160, lastSnapshot: 132, bootstrap: 6, version: 1,
			bootstrapServers: []string{"127.0.0.1:32021"},
		},
	}
}

func (g *goldenLog) config(t *testing.T, fsys vfs.FS) Config {
	c := Config{
		NodeID: 1, ClusterID: "MkU3OEVBNTcwNTJENDM2Qg", Dir: "/data", Controller: true, FS: fsys, Voters: g.voters,
		BootstrapServers: g.bootstrapServers,
	}
	dir, err := base64.RawURLEncoding.DecodeString("mzcxpGanRUi9E9ZPzSbyPw")
	if err != nil {
		t.Fatal(err)
	}
	copy(c.DirectoryID[:], dir)
	return c
}

// loadFiles copies the log's files for which keep returns true into a file system in memory.
func (g *goldenLog) loadFiles(t *testing.T, keep func(name string) bool) *vfs.Mem {
	t.Helper()
	fsys := vfs.NewMem()
	if err := fsys.MkdirAll("/data/"+partitionDir, 0o755); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join("testdata/golden", g.name, partitionDir, "*"))
	if err != nil || len(files) == 0 {
		t.Fatal(err, files)
	}
	for _, name := range files {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if base := filepath.Base(name); keep(base) {
			if err := vfs.WriteFile(fsys, filepath.Join("/data", partitionDir, base), data); err != nil {
				t.Fatal(err)
			}
		}
	}
	return fsys
}

func TestGoldenLogIsAppliedCompletely(t *testing.T) {
	for _, g := range goldenLogs() {
		t.Run(g.name, func(t *testing.T) {
			fsys := g.loadFiles(t, func(name string) bool {
				return !strings.HasSuffix(name, ".checkpoint") || strings.HasPrefix(name, "00000000000000000000-")
			})
			m := newListMachine()
			q, err := Open(g.config(t, fsys), m)
			if err != nil {
				t.Fatal(err)
			}
			if err := q.Start(); err != nil {
				t.Fatal(err)
			}
			if len(m.recs) != g.records || m.restored != 0 {
				t.Errorf("%d records applied, want %d; restored %d", len(m.recs), g.records, m.restored)
			}
			if s := q.Status(); s.Epoch != 2 || s.LogEnd <= g.end || s.KRaftVersion != g.version || !m.leads() {
				t.Errorf("Status() = %+v; want a leader in epoch 2, a log end after %d and kraft.version %d",
					s, g.end, g.version)
			}
			if err := q.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestGoldenSnapshotIsLoaded(t *testing.T) {
	for _, g := range goldenLogs() {
		t.Run(g.name, func(t *testing.T) {
			fsys := g.loadFiles(t, func(string) bool { return true })
			m := newListMachine()
			q, err := Open(g.config(t, fsys), m)
			if err != nil {
				t.Fatal(err)
			}
			if err := q.Start(); err != nil {
				t.Fatal(err)
			}
			defer q.Close(t.Context())
			if s := q.Status(); m.restored != 1 || s.Applied != s.LogEnd || s.LogEnd <= g.end {
				t.Errorf("restored %d times, %+v", m.restored, s)
			}
		})
	}
}

func TestGoldenBootstrap(t *testing.T) {
	for _, g := range goldenLogs() {
		for _, legacy := range []bool{false, true} {
			fsys := g.loadFiles(t, func(name string) bool { return name == "00000000000000000000-0000000000.checkpoint" })
			if legacy { // Releases before 4.3 put the same records into bootstrap.checkpoint.
				from := "/data/" + partitionDir + "/00000000000000000000-0000000000.checkpoint"
				if g.version > 0 {
					continue
				}
				if err := fsys.Rename(from, "/data/bootstrap.checkpoint"); err != nil {
					t.Fatal(err)
				}
			}
			m := newListMachine()
			q, err := Open(g.config(t, fsys), m)
			if err != nil {
				t.Fatal(err)
			}
			if n := len(q.Bootstrap()); n != g.bootstrap {
				t.Errorf("%s: %d bootstrap records, want %d", g.name, n, g.bootstrap)
			}
			if err := q.Start(); err != nil {
				t.Fatal(err)
			}
			if !m.leads() || m.restored != 0 {
				t.Errorf("%s: leads %t, restored %d", g.name, m.leads(), m.restored)
			}
			if s := q.Status(); s.KRaftVersion != g.version {
				t.Errorf("%s: Status() = %+v; want kraft.version %d", g.name, s, g.version)
			}
			q.Close(t.Context())
		}
	}
}

func TestGoldenQuorumState(t *testing.T) {
	for _, g := range goldenLogs() {
		want, err := os.ReadFile(filepath.Join("testdata/golden", g.name, partitionDir, quorumStateFile))
		if err != nil {
			t.Fatal(err)
		}
		e, err := decodeElection(want)
		if err != nil {
			t.Fatal(err)
		}
		e.Voters = []kraft.ID{1}
		if got := encodeElection(&e); !bytes.Equal(got, want) {
			t.Errorf("encodeElection() = %s; want %s", got, want)
		}
	}
	newer := `{"leaderId":1,"leaderEpoch":1,"votedId":-1,"data_version":2}`
	for _, bad := range []string{``, `{}`, newer, `null`} {
		if _, err := decodeElection([]byte(bad)); err == nil {
			t.Errorf("accepted %q", bad)
		}
	}
}

// Reading one of Apache's snapshots and writing it again yields the same bytes, apart from the timestamps.
func TestGoldenSnapshotsRoundTrip(t *testing.T) {
	for _, g := range goldenLogs() {
		files, err := filepath.Glob(filepath.Join("testdata/golden", g.name, partitionDir, "*.checkpoint"))
		if err != nil || len(files) != 4 {
			t.Fatal(err, files)
		}
		for _, name := range files {
			want, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			id, ok := parseSnapshotName(filepath.Base(name))
			if !ok {
				t.Fatal(name)
			}
			var recs [][]byte
			h, err := readSnapshot(snapshotBytes{bytes.NewReader(want)}, id, func(r []byte) bool {
				recs = append(recs, r)
				return true
			})
			if err != nil {
				t.Fatal(err)
			}
			var got bytes.Buffer
			err = writeSnapshot(&got, h, 0, func(yield func([]byte) bool) {
				for _, r := range recs {
					if !yield(r) {
						return
					}
				}
			})
			if err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(withoutTimestamps(t, got.Bytes()), withoutTimestamps(t, want)) {
				t.Errorf("%s differs\n%x\n%x", name, got.Bytes(), want)
			}
		}
	}
}

// withoutTimestamps returns a copy of the batches with zero timestamps and recomputed checksums.
func withoutTimestamps(t *testing.T, b []byte) []byte {
	b = bytes.Clone(b)
	for rest := b; len(rest) > 0; {
		v, r, err := batch.Next(rest)
		if err != nil {
			t.Fatal(err)
		}
		clear(v[27:43])
		v.SetCRC()
		rest = r
	}
	return b
}

// TestGoldenControlRecords decodes and encodes every control record of the logs.
func TestGoldenControlRecords(t *testing.T) {
	seen := map[record.ControlType]int{}
	for _, g := range goldenLogs() {
		data, err := os.ReadFile(filepath.Join("testdata/golden", g.name, partitionDir, "00000000000000000000.log"))
		if err != nil {
			t.Fatal(err)
		}
		for len(data) > 0 {
			v, rest, err := batch.Next(data)
			if err != nil {
				t.Fatal(err)
			}
			data = rest
			if !v.Control() {
				continue
			}
			r, err := v.Records(nil)
			if err != nil {
				t.Fatal(err)
			}
			var rec batch.Record
			for r.Next(&rec) {
				seen[checkControlRoundTrip(t, &rec)]++
			}
		}
	}
	for c := record.ControlLeaderChange; c <= record.ControlKRaftVoters; c++ {
		if c == record.ControlSnapshotHeader || c == record.ControlSnapshotFooter {
			continue
		}
		if seen[c] == 0 {
			t.Errorf("no control record of type %d", c)
		}
	}
}

// checkControlRoundTrip checks that rec is encoded to the bytes that it was decoded from, and returns its
// type.
func checkControlRoundTrip(t *testing.T, rec *batch.Record) record.ControlType {
	t.Helper()
	c, err := record.DecodeControlKey(rec.Key)
	if err != nil {
		t.Fatal(err)
	}
	var got []byte
	switch c {
	case record.ControlLeaderChange:
		m, err := record.DecodeLeaderChange(rec.Value)
		if err != nil {
			t.Fatal(err)
		}
		got = m.Encode()
	case record.ControlKRaftVersion:
		n, err := record.DecodeKRaftVersion(rec.Value)
		if err != nil {
			t.Fatal(err)
		}
		got = record.EncodeKRaftVersion(n)
	case record.ControlKRaftVoters:
		n, err := record.DecodeKRaftVoters(rec.Value)
		if err != nil {
			t.Fatal(err)
		}
		got = record.EncodeKRaftVoters(n)
	}
	if !bytes.Equal(got, rec.Value) || !bytes.Equal(record.ControlKey(c), rec.Key) {
		t.Errorf("control record %d: %x, want %x", c, got, rec.Value)
	}
	return c
}

// A cache that has overflowed returns nothing, so that the engine reads the batches from the disk.
func TestBatchCacheIsEmptiedWhenItOverflows(t *testing.T) {
	var r batchCache
	for i := range 3 {
		r.add(kraft.Batch{Base: kraft.Offset(i), Last: kraft.Offset(i), Data: make([]byte, maxBatchCacheBytes/2)})
	}
	if got := r.take(0, 3); got != nil {
		t.Errorf("%d batches", len(got))
	}
}
