package backup

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/batch"
)

// shelf holds backups of one topic. Times are in seconds, and the restores go to the time 150.
type shelf struct {
	topic     backupfile.Topic
	manifests []*backupfile.Manifest
	chunks    map[backupfile.ID]backupfile.Chunk
}

func newShelf() *shelf {
	return &shelf{chunks: map[backupfile.ID]backupfile.Chunk{}, topic: backupfile.Topic{
		Name: "t", ID: "one", SettingsKnown: true, Partitions: make([]backupfile.Partition, 1),
	}}
}

func (s *shelf) compact() *shelf {
	s.topic.Overrides = map[string]string{"cleanup.policy": "compact", "delete.retention.ms": "1000"}
	return s
}

func (s *shelf) anew(start int64) *shelf {
	s.topic.Partitions[0] = backupfile.Partition{Log: s.topic.Partitions[0].Log + 1, Start: start, End: start}
	return s
}

func (s *shelf) recreate() *shelf {
	s.topic.ID += "'"
	return s.anew(0)
}

// edit changes the last backup.
func (s *shelf) edit(change func(*backupfile.Manifest)) *shelf {
	change(s.manifests[len(s.manifests)-1])
	return s
}

// backup adds batches, each given by the timestamps of its records: "1,2" has two, "m3" is a marker, "d4"
// deletes a schema, and "_" is an offset that compaction has emptied. The group has read everything.
func (s *shelf) backup(at int64, batches string) *shelf {
	p := &s.topic.Partitions[0]
	chunk := backupfile.Chunk{Log: p.Log, From: p.End, Batches: []byte{}}
	for text := range strings.FieldsSeq(batches) {
		meta := batch.MetaWithoutProducer(batch.Offset(p.End), 0, 0)
		if meta.Control = text[0] == 'm'; !meta.Control {
			meta.Codec = batch.LZ4
		}
		var records []batch.Record
		for i, word := range strings.Split(text, ",") {
			p.End++
			if seconds, err := strconv.ParseInt(strings.TrimLeft(word, "md"), 10, 64); err == nil {
				records = append(records, batch.Record{OffsetDelta: int32(i), TimestampDelta: seconds * 1000})
			}
		}
		if text[0] == 'd' {
			records[0].Key = []byte(`{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}`)
		}
		if len(records) > 0 {
			built, _ := batch.Build(nil, meta, records)
			chunk.Batches = append(chunk.Batches, built...)
			p.Resume, _ = json.Marshal(mirror.Position{Last: mirror.IdentifyBatch(built), CaughtUpMs: (at + 5) * 1000})
		}
	}
	chunk.To = p.End
	p.Groups = map[string]backupfile.Position{"g": {Offset: p.End}}
	m := &backupfile.Manifest{
		ID: backupfile.ID(fmt.Sprint(at)), Time: time.Unix(at, 0), Topics: []backupfile.Topic{s.topic},
	}
	m.Topics[0].Partitions = slices.Clone(s.topic.Partitions)
	s.manifests, s.chunks[m.ID] = append(s.manifests, m), chunk
	for _, earlier := range s.manifests {
		m.Increments = append(m.Increments, backupfile.Increment{Backup: earlier.ID, Packs: 1})
	}
	return s
}

func (s *shelf) survey() *Timeline {
	until, later := time.Unix(150, 0), s.manifests
	var base *backupfile.Manifest
	for len(later) > 0 && !EndOf(later[0]).After(until) {
		base, later = later[0], later[1:]
	}
	l := NewTimeline(until, base, func(string) bool { return true })
	for ; len(later) > 0 && !l.IsComplete(); later = later[1:] {
		l.Add(later[0])
	}
	for _, increment := range l.LaterIncrements() {
		pack := backupfile.PackID{Backup: increment.Backup}
		if l.Surveys(pack, s.chunks[pack.Backup]) {
			l.Survey(pack, s.chunks[pack.Backup])
		}
	}
	return l
}

func (s *shelf) plan() (*Timeline, *backupfile.Manifest) {
	l := s.survey()
	m, _ := l.Plan()
	return l, m
}

// expect checks the restored timestamps with the group's position, and a part of the text of the loss.
func (s *shelf) expect(t *testing.T, want, loss string) {
	t.Helper()
	l, m := s.plan()
	got, stored := "", Coverage{}
	for _, increment := range m.Increments {
		c, planned := l.Translate(backupfile.PackID{Backup: increment.Backup}, s.chunks[increment.Backup])
		if !planned || c.Log != m.Topics[0].Partitions[0].Log {
			continue
		}
		stored.Add(c)
		for v, rest, err := batch.Next(c.Batches); err == nil; v, rest, err = batch.Next(rest) {
			if batch.Verify(v) != nil || int64(v.LastOffset()) >= c.To {
				t.Errorf("the batch at %d is invalid", v.BaseOffset())
			}
			records, _ := v.Records(nil)
			for r := (batch.Record{}); records.Next(&r); {
				got += fmt.Sprint((v.BaseTimestamp()+r.TimestampDelta)/1000, " ")
			}
		}
	}
	got += fmt.Sprint("g=", m.Topics[0].Partitions[0].Groups["g"].Offset)
	verdict := JudgeTopics(stored, m.Topics...)
	if got != want || verdict.Whole() != (loss == "") || !strings.Contains(fmt.Sprint(verdict), loss) {
		t.Errorf("got %s %v, want %s %s", got, verdict, want, loss)
	}
}

func based() *shelf { return newShelf().backup(100, "90") }

func TestTimeline_Clocks(t *testing.T) {
	based().expect(t, "90 g=1", "")
	based().backup(200, "149,150,151,148 152").expect(t, "90 149 150 g=1", "")
	based().backup(200, "140 m151 145").expect(t, "90 140 g=1", "")
	based().backup(200, "900 120 901 160").expect(t, "90 900 120 g=1", "")
	based().backup(200, "180 120 m130 160").expect(t, "90 180 120 130 g=1", "")
	based().backup(200, "120 160 5").expect(t, "90 120 g=1", "")
	based().backup(200, "900 5").expect(t, "90 g=1", "")
	newShelf().backup(100, "180 90").backup(200, "160").expect(t, "180 90 g=2", "")
}

func TestTimeline_LateEventsAreNoted(t *testing.T) {
	for batches, want := range map[string]string{
		"120 162 149 163":             "partition 0 after offset 2. Late events",
		"120 180 130":                 "lacks 1 record(s) with timestamps from before --until, because they follow one that is up to 50s later",
		"120 151 121 152 122 179 149": "lacks 3 record(s)", // One of two producers is 30 s ahead.
		"120 160 5":                   "partition 0 after offset 2",
		"120 151 148":                 "", // Batching and retries do that much.
	} {
		s := based().backup(200, batches)
		s.expect(t, "90 120 g=1", "")
		_, notes := s.survey().Plan()
		got := strings.Join(notes, "\n")
		if !strings.Contains(got, want) || strings.Contains(got, "Late events") != (want != "") {
			t.Errorf("the notes on %s are %q; want %q", batches, got, want)
		}
	}
}

func TestTimeline_ChoiceOfBackups(t *testing.T) {
	unselected := func(m *backupfile.Manifest) { m.Topics[0].Unselected = true }
	absent := func(m *backupfile.Manifest) { m.Topics, m.Omissions = nil, []string{LeftOutTopics} }
	stopped := func(m *backupfile.Manifest) { m.Topics[0].Partitions[0].Stop = &backupfile.Stop{Cause: "down"} }
	for _, change := range []func(*backupfile.Manifest){unselected, absent, stopped} {
		based().backup(200, "").edit(change).backup(300, "120 160").expect(t, "90 120 g=1", "")
	}
	based().recreate().backup(200, "").edit(stopped).expect(t, "g=0", "down")
	damaged := based().recreate().backup(200, "120")
	delete(damaged.chunks, "200")
	damaged.expect(t, "g=0", "damaged")
	based().backup(200, "120").edit(stopped).expect(t, "90 120 g=1", "down")
	based().backup(200, "120 160").edit(stopped).expect(t, "90 120 g=1", "")
	based().backup(148, "120 152").backup(200, "160").expect(t, "90 120 g=1", "")
	based().backup(148, "120").backup(200, "149 160").expect(t, "90 120 149 g=1", "")
	based().backup(200, "120").backup(300, "130").expect(t, "90 120 g=1", "")
	newShelf().backup(200, "120 160").expect(t, "120 g=0", "")
	newShelf().anew(5).backup(200, "160").expect(t, "g=5", "no backup holds")
	newShelf().anew(5).backup(200, "").expect(t, "g=5", "no backup holds")
	newShelf().anew(5).backup(200, "120").expect(t, "120 g=5", "")
	newShelf().anew(5).backup(100, "").backup(200, "").expect(t, "g=5", "")
}

func TestTimeline_Accidents(t *testing.T) {
	based().anew(0).backup(200, "90 120 160").expect(t, "90 120 g=1", "")
	based().anew(1).backup(200, "120 160").expect(t, "90 120 g=1", "")
	based().anew(3).backup(200, "120 160").expect(t, "90 120 g=1", "deleted offsets 1 to 2")
	based().anew(0).backup(200, "110 120").expect(t, "90 g=1", "replaced")
	based().anew(0).backup(200, "").expect(t, "90 g=1", "replaced")
	based().backup(200, "").edit(func(m *backupfile.Manifest) { m.Topics = nil }).expect(t, "90 g=1", "")
	based().recreate().backup(200, "160").expect(t, "90 g=1", "")
	based().recreate().backup(200, "5 6").expect(t, "90 g=1", "")
	based().recreate().backup(200, "120 160").expect(t, "120 g=0", "")

	// Release 0.4.0 kept the old copy, with a stop.
	frozen := func(cause mirror.Cause) func(*backupfile.Manifest) {
		return func(m *backupfile.Manifest) { m.Topics[0].Partitions[0].Stop = &backupfile.Stop{Cause: string(cause)} }
	}
	based().backup(200, "").edit(frozen(mirror.CauseRecreated)).expect(t, "90 g=1", "")
	based().edit(frozen(mirror.CauseRecreated)).recreate().backup(200, "95").expect(t, "95 g=0", "")
	based().edit(frozen(mirror.CauseExpired)).anew(4).backup(200, "95").expect(t, "95 g=4", "")
}

func TestTimeline_Compaction(t *testing.T) {
	based().compact().anew(0).backup(200, "_ 120 _ 160").expect(t, "90 120 g=1", "")
	based().compact().backup(200, "_ 120").expect(t, "90 120 g=1", "")
	based().compact().backup(200, "110,_,120,160").expect(t, "90 110 120 g=1", "compaction")
	based().compact().anew(0).backup(200, "_ _ 120").expect(t, "120 g=1", "")
	based().compact().anew(0).backup(200, "90 _ 120").expect(t, "90 120 g=1", "")
	based().compact().anew(0).backup(200, "_ _ 120 160").expect(t, "90 120 g=1", "compaction")
	based().compact().anew(1).backup(200, "_ 120").expect(t, "90 120 g=1", "compaction")

	// Today's delete.retention.ms does not tell whether a tombstone has expired.
	erased := based().compact()
	delete(erased.topic.Overrides, "delete.retention.ms")
	erased.anew(0).backup(200, "_ _ 120").expect(t, "120 g=1", "")
	newShelf().compact().backup(200, "_ 160").expect(t, "g=0", "compaction")
}

func TestReplacedLog(t *testing.T) {
	old := NewReplacedLog(newShelf().backup(100, "80 90").manifests[0].Topics[0].Partitions[0])
	for batches, want := range map[string]bool{"80 90 95": false, "_ _ 95": false, "80": true, "80 91 95": true} {
		chunk := newShelf().backup(200, batches).chunks["200"]
		if old.IsRewound(chunk.Batches, chunk.To) != want {
			t.Errorf("%s: want %v", batches, want)
		}
	}
}

func TestTimeline_SpecialTopics(t *testing.T) {
	s := newShelf()
	s.topic.Name = "_schemas"
	s.backup(100, "90").backup(200, "d120 160 d170 180").expect(t, "90 120 160 g=1", "")
	s = newShelf()
	s.topic.Name = "app-repartition"
	s.backup(100, "90").anew(9).backup(200, "160").expect(t, "90 g=1", "")
}

func TestTimeline_KeepsTheBasesSettingsAndPartitions(t *testing.T) {
	s := based().compact()
	s.topic.Partitions = append(s.topic.Partitions, backupfile.Partition{Log: 7})
	_, m := s.backup(200, "120").plan()
	if got := m.Topics[0]; len(got.Partitions) != 1 || len(got.Overrides) != 0 {
		t.Errorf("the plan's topic is %+v; want the base's, with one partition and no overrides", got)
	}
}

func TestSharedPart(t *testing.T) {
	all := based().backup(200, "").anew(0).backup(300, "").recreate().backup(400, "").manifests
	var got []int
	for _, later := range all[1:] {
		got = append(got, len(SharedPart(all[0], later, true).Topics), len(SharedPart(all[0], later, false).Topics))
	}
	if !slices.Equal(got, []int{1, 1, 0, 1, 0, 0}) {
		t.Error(got)
	}
}

func TestTimeline_SkipsOnlyGaps(t *testing.T) {
	l, _ := based().anew(5).backup(200, "").plan()
	for offset, want := range map[int64]int64{0: 0, 1: 5, 4: 5, 6: 6} {
		if got := l.SkipGaps(0, offset); got != want {
			t.Errorf("offset %d moves to %d, want %d", offset, got, want)
		}
	}
}
