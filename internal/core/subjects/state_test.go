package subjects

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/format/schemalog"
)

// anyText is a language in which all texts are valid and compatible. Package registry has the scenarios with
// the real languages.
type anyText struct{}

func (anyText) Print(s Source, _ bool) (string, error)     { return s.Text, nil }
func (anyText) FormerText(s Source) (string, error)        { return s.Text, nil }
func (anyText) Structure(s Source, _ bool) (string, error) { return s.Text, nil }
func (anyText) Violations(Source) ([]Violation, error)     { return nil, nil }
func (anyText) CheckReads(_, _ Source) ([]string, error)   { return nil, nil }

var someSubjects = []string{"a", "ab", ":.c:a"}

func planAny(s *State, random *rand.Rand) (records []schemalog.Record) {
	subject, version, flag := someSubjects[random.IntN(3)], random.Int32N(4), random.IntN(2) == 0
	r := Request{Subject: subject, Text: fmt.Sprint(random.IntN(6))}
	switch random.IntN(8) {
	case 0:
		_, records, _ = s.PlanDeleteSubject(subject, flag)
	case 1, 2:
		_, records, _ = s.PlanDeleteVersion(subject, version, flag)
	case 3:
		records, _ = s.PlanMode(subject, []string{modeImport, modeReadWrite}[random.IntN(2)], flag)
	case 4:
		highest, _ := s.highestID.Get(contextOf(subject))
		r.ID, r.Version = 1+random.Int32N(highest+2), version
		_, records, _ = s.PlanRegister(anyText{}, r)
	default:
		if flag {
			r.References = []schemalog.Reference{{Name: "n", Subject: "a", Version: version}}
		}
		_, records, _ = s.PlanRegister(anyText{}, r)
	}
	return records
}

func replayCompacted(log []schemalog.Record) *State {
	last, s := map[string]int{}, new(State)
	for i, r := range log {
		last[string(r.Key)] = i
	}
	for i, r := range log {
		if last[string(r.Key)] == i && r.Value != nil {
			s.Apply(r)
		}
	}
	return s
}

func dump(s *State) string {
	return string(schemalog.Marshal([]any{
		slices.Collect(s.All()), slices.Collect(s.highestID.Values()), slices.Collect(s.modes.Values()),
		s.byID.Len(), s.byGUID.Len(), s.byWords.Len(), s.byReference.Len(), slices.Collect(s.retired.Values()),
	}))
}

func TestInvariants(t *testing.T) {
	for seed := range uint64(20) {
		random, s := rand.New(rand.NewPCG(seed, 0)), new(State)
		var log []schemalog.Record
		named := map[string]schemalog.GUID{}
		for range 100 {
			for _, r := range planAny(s, random) {
				log = append(log, r)
				if err := s.Apply(r); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
			for v := range s.All() {
				id := indexKey(contextOf(v.Subject), v.ID)
				if earlier, ok := named[id]; ok && earlier != v.GUID() {
					t.Fatalf("seed %d: id %d names two schemas", seed, v.ID)
				}
				named[id] = v.GUID()
				if _, err := s.SourceOf(v); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
			if got, want := dump(replayCompacted(log)), dump(s); got != want {
				t.Fatalf("seed %d, after compaction:\n%s\nwant\n%s", seed, got, want)
			}
		}
	}
}

func TestTombstoneReleasesARetiredID(t *testing.T) {
	log, _ := new(State).PlanMode("", modeImport, false)
	retired := schemalog.RetiredRecord(DefaultContext, &Version{ID: 1, Text: "old"})
	s, r := replayCompacted(append(log, retired)), Request{Subject: "a", ID: 1, Text: "new"}
	_, _, before := s.PlanRegister(anyText{}, r)
	s.Apply(schemalog.Record{Key: retired.Key})
	if _, _, after := s.PlanRegister(anyText{}, r); before == nil || after != nil {
		t.Errorf("before the tombstone: %v; after it: %v", before, after)
	}
}

// Two writers of another registry have given one id to two schemas. The first must keep it.
func TestClashingIDStaysWithTheFirstSchema(t *testing.T) {
	var log []schemalog.Record
	for _, name := range []string{"first", "second"} {
		v := Version{Subject: name, Version: 1, ID: 1, Text: name}
		log = append(log, v.Record())
	}
	_, records, err := replayCompacted(log).PlanDeleteVersion("first", 1, false)
	if v := first(replayCompacted(append(log, records...)).WithID(1, "")); err != nil || v.Text != "first" {
		t.Errorf(`WithID(1) = %+v after PlanDeleteVersion() = %v; want the schema "first" and nil`, v, err)
	}
}
