package subjects

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/schemalog"
)

// wordLanguage has schemas that are lists of words. Spacing does not matter for the printed text, nor order
// for the structure. The word "!rule" breaks a rule, "?" cannot be parsed, and "slow" runs out of time.
type wordLanguage struct{ anyText }

func (wordLanguage) Print(s Source, _ bool) (string, error) {
	switch s.Text {
	case "?":
		return "", InvalidSchema.Errorf("not a word")
	case "slow":
		return "", Timeout.Errorf("too slow")
	}
	return strings.Join(strings.Fields(s.Text), " "), nil
}

func (wordLanguage) Structure(s Source, _ bool) (string, error) {
	words := strings.Fields(s.Text)
	for _, imported := range s.Imports {
		words = append(words, strings.Fields(imported.Text)...)
	}
	slices.Sort(words)
	return strings.Join(words, " "), nil
}

func (wordLanguage) Violations(s Source) (violations []Violation, _ error) {
	for word := range strings.FieldsSeq(s.Text) {
		if rule, ok := strings.CutPrefix(word, "!"); ok {
			violations = append(violations, Violation{rule, word})
		}
	}
	return violations, nil
}

func TestRegisterAfterATakeover(t *testing.T) {
	library := []schemalog.Reference{{Name: "n", Subject: "library", Version: 1}}
	lax := schemalog.Settings{"validateNewSchemas": []byte("false")}
	log := settingsRecord(schemalog.TypeConfig, "lax", nil, lax)
	for _, v := range []Version{
		{ID: 1, Subject: "library", Text: "!imported"},
		{ID: 2, Subject: "s", Text: "a  b c"},
		{ID: 3, Subject: "s", Text: "a b c"},
		{ID: 4, Subject: "s", Text: "b  a c"},
		{ID: 5, Subject: "s", Text: "c b a"},
		{ID: 6, Subject: "s", Text: "?"},
		{ID: 7, Subject: "s", Text: "d e", References: library},
		{ID: 8, Subject: "s", Text: "!old"},
		{ID: 9, Subject: "slow", Text: "slow"},
	} {
		v.Version = v.ID
		log = append(log, v.Record())
	}
	s := replayCompacted(log)
	const newID, invalid = 10, int(InvalidSchema)
	for _, c := range []struct {
		name, subject, text string
		references          []schemalog.Reference
		want                int // an id, or an error's code
	}{
		{"bytes", "s", "a  b c", nil, 2},
		{"printed text", "s", "a b  c", nil, 3},
		{"another printer", "s", "b a c", nil, 4},
		{"structure", "s", "a c b", nil, 5},
		{"bytes that do not parse", "s", "?", nil, 6},
		{"structure with references", "s", "e d", library, 7},
		{"references written out", "s", "d !imported e", nil, 7},
		{"a stored schema in a new subject", "new", "!old", nil, 8},
		{"rules that the subject breaks", "s", "!old !imported", nil, newID},
		{"one more rule", "s", "!old !other", nil, invalid},
		{"another subject's rule", "new", "!old a", nil, invalid},
		{"another context's schema", ":.c:s", "!old", nil, invalid},
		{"no schema", "new", "?", nil, invalid},
		{"validation is off", "lax", "!other", nil, newID},
		{"unusable although validation is off", "lax", "!" + RuleUsable, nil, invalid},
		{"a timeout is no mismatch", "slow", "a", nil, int(Timeout)},
	} {
		r := Request{Subject: c.subject, Text: c.text, References: c.references}
		v, _, err := s.PlanRegister(wordLanguage{}, r)
		var got int
		if refusal, ok := errors.AsType[*Error](err); ok {
			got = int(refusal.Code)
		} else if err == nil {
			got = int(v.ID)
		}
		if got != c.want {
			t.Errorf("%s: got %d, %v; want %d", c.name, got, err, c.want)
		}
	}
}

func TestASkippedSpellingCanBeImported(t *testing.T) {
	log, _ := new(State).PlanMode("", modeImport, false)
	kept := Version{Subject: "kept", Version: 1, ID: 1, Text: "a b"}
	skipped := Version{Subject: "skipped", Version: 3, ID: 1, Text: "a  b"}
	s := replayCompacted(append(log, kept.Record()))
	err := s.Apply(skipped.Record())
	if err == nil || !strings.Contains(err.Error(), `version 3 of subject "skipped" is not served`) {
		t.Errorf("got %v", err)
	}
	_, records, err := s.PlanRegister(wordLanguage{}, Request{Subject: "skipped", Version: 3, ID: 1, Body: skipped.Body})
	if err != nil {
		t.Fatal(err)
	}
	s.Apply(records[0])
	if v, err := s.Version("skipped", 3, false); err != nil || v.ID != 1 {
		t.Errorf("got %v, %v", v, err)
	}
}
