package seglog

import (
	"maps"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/survey"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/logdir"
)

// Inspect finds no damage in a directory that is in use or cleanly closed, at either depth.
func TestInspectFindsNoDamageInAnIntactDirectory(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	d := openDir(t, m)
	l := openLog(t, d)
	appendBatches(t, l, 60)
	if err := d.Checkpoint(1_000_000); err != nil {
		t.Fatal(err)
	}
	appendBatches(t, l, 20)
	live, err := survey.Inspect(m, "/data", survey.InspectOptions{NodeRunning: true})
	if err != nil || len(live.Damage) > 0 || live.CleanShutdown {
		t.Fatalf("Inspect() of a running node = %+v, %v; want no damage and no clean shutdown", live, err)
	}
	if err := d.Close(1); err != nil {
		t.Fatal(err)
	}
	for _, deep := range []bool{false, true} {
		inspection, err := survey.Inspect(m, "/data", survey.InspectOptions{Deep: deep})
		if err != nil || len(inspection.Damage) > 0 || !inspection.CleanShutdown || inspection.Logs != 1 || inspection.Segments < 2 || inspection.Bytes == 0 {
			t.Errorf("Inspect(deep: %v) = %+v, %v; want one intact log of several segments, closed cleanly",
				deep, inspection, err)
		}
	}
}

// Inspect reports the kind, the file and the position of each damage, and changes nothing.
func TestInspectNamesDamage(t *testing.T) {
	t.Parallel()
	cut := func(n int) func([]byte) []byte { return func(b []byte) []byte { return b[:len(b)-n] } }
	flip := func(at int) func([]byte) []byte {
		return func(b []byte) []byte { b[(at+len(b))%len(b)] ^= 4; return b }
	}
	zeros := func(b []byte) []byte { return append(b, make([]byte, 500)...) }
	garbage := func([]byte) []byte { return []byte("garbage\n") }
	for _, c := range []struct {
		what    string
		compact bool
		file    string // empty: the last segment
		damage  func([]byte) []byte
		o       survey.InspectOptions
		kind    survey.DamageKind
		text    string
	}{
		{"a torn end", false, "", cut(3), survey.InspectOptions{}, survey.DamageTail, "no valid batch"},
		{"zeros at the end", false, "", zeros, survey.InspectOptions{}, survey.DamageTail, "zeros"},
		{"damage that good batches follow", false, "", flip(70), survey.InspectOptions{}, survey.DamageUnsynced, "checksum"},
		{"damage in what was durable", true, "", flip(70), survey.InspectOptions{Deep: true}, survey.DamageSynced, "checksum"},
		{"recovery points", true, logdir.FileRecoveryPoints, garbage, survey.InspectOptions{}, survey.DamageCheckpoint, logdir.FileRecoveryPoints},
		{"epochs", true, "t-0/" + logdir.FileEpochs, garbage, survey.InspectOptions{}, survey.DamageCheckpoint, "version"},
		{"the topic's id", true, "t-0/" + logdir.FilePartitionMetadata, garbage, survey.InspectOptions{}, survey.DamageTopicID, ""},
		{"an index", true, "t-0/" + logdir.SegmentName(0) + logdir.SuffixIndex, cut(1), survey.InspectOptions{}, survey.DamageIndex, "multiple"},
		{
			"a snapshot", true, "t-0/" + logdir.SegmentName(5) + "-0000000001.checkpoint", garbage,
			survey.InspectOptions{},
			survey.DamageSnapshot, "no valid batch",
		},
	} {
		m, _ := diskWithLog(t, c.compact)
		m = m.AfterKill()
		bases := segmentBases(t, m)
		file := "/data/" + c.file
		if c.file == "" {
			file = "/data/t-0/" + logdir.SegmentName(bases[len(bases)-1]) + logdir.SuffixLog
		}
		b, err := vfs.ReadFile(m, file)
		if err != nil && c.kind != survey.DamageSnapshot {
			t.Fatal(err)
		}
		if err := vfs.WriteInPlace(m, file, c.damage(b), true); err != nil {
			t.Fatal(err)
		}
		before := readFiles(t, m, "")
		inspection, err := survey.Inspect(m, "/data", c.o)
		if err != nil || len(inspection.Damage) != 1 {
			t.Errorf("%s: Inspect() = %+v, %v; want one damage", c.what, inspection, err)
			continue
		}
		d := inspection.Damage[0]
		if d.Kind != c.kind || d.File != file || d.Position < 0 || d.Bytes < 0 || !strings.Contains(d.Err.Error(), c.text) {
			t.Errorf("%s: the damage is %+v; want the kind %v in %s, with a position and the text %q",
				c.what, d, c.kind, file, c.text)
		}
		if !maps.Equal(readFiles(t, m, ""), before) {
			t.Errorf("%s: survey.Inspect changed a file", c.what)
		}
	}
}
