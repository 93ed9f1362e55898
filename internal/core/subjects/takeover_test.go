package subjects

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/schemalog"
)

// storeSettings applies a record of another registry.
func storeSettings(s *State, keyType, subject, value string) {
	s.Apply(schemalog.Record{Key: schemalog.Key{Type: keyType, Subject: subject}.Encode(), Value: []byte(value)})
}

func storeVersion(s *State, subject, text, metadata string) {
	v := Version{Subject: subject, Version: 1, ID: 1, Text: text, Metadata: []byte(metadata)}
	s.Apply(v.Record())
}

func TestInheritedSettingsApplyOrRefuse(t *testing.T) {
	for _, c := range []struct{ config, previous, want string }{
		{`{"defaultRuleSet":{"domainRules":[{"name":"r"}]}}`, "", `{"domainRules":[{"name":"r"}]} <nil>`},
		{
			`{"defaultMetadata":{"properties":{"a":"d","b":"d"}},"overrideMetadata":{"properties":{"c":"o"}}}`,
			`{"properties":{"b":"p","c":"p"}}`, `{"properties":{"a":"d","b":"p","c":"o"}}`,
		},
		{`{}`, `{"properties":{"confluent:version":"1"}}`, `"confluent:version":"2"`},
		{`{"validateFields":true,"validateRules":true,"aliasForDeks":"b","future":false,"ts":1}`, "", "<nil>"},
		{`{"validateFields":true}`, `{"properties":{"confluent:reserved":"x"}}`, "validateFields=true"},
		{`{"compatibilityPolicy":"LENIENT"}`, "", "<nil>"},
		{`{"compatibilityPolicy":"LOGICAL"}`, "", "compatibilityPolicy=LOGICAL"},
		{`{"future":1}`, "", "future=1"},
		{`{"overrideRuleSet":{"domainRules":1}}`, "", "domainRules has the wrong type"},
	} {
		for _, scope := range []string{"", globalScope, "a"} {
			s := new(State)
			storeSettings(s, schemalog.TypeConfig, scope, c.config)
			storeVersion(s, "a", "old", c.previous)
			r := Request{Subject: "a", Text: "new"}
			_, checkErr := s.Check(anyText{}, r, 0)
			v, records, err := s.PlanRegister(anyText{}, r)
			got := fmt.Sprint(err)
			if err == nil {
				got = fmt.Sprintf("%s %s <nil>", v.Metadata, v.RuleSet)
				s.Apply(records[0])
			}
			_, again, _ := s.PlanRegister(anyText{}, r)
			if !strings.Contains(got, c.want) || len(again) > 0 || (checkErr == nil) != (err == nil) {
				t.Errorf("%s in %q: got %s, then %s; check: %v; want %s", c.config, scope, got, again, checkErr, c.want)
			}
		}
	}
}

func TestNullAndFalseInAConfig(t *testing.T) {
	s := new(State)
	storeSettings(s, schemalog.TypeConfig, "", `{"future":1,"normalize":true}`)
	for body, want := range map[string]string{
		`{"future":null}`:                `{"normalize":true}`,
		`{"future":false,"other":false}`: `{"future":false,"normalize":true}`,
		`{"compatibility":"full","compatibilityLevel":null,"normalize":null}`: `{"compatibilityLevel":"FULL","future":1,"normalize":true}`,
	} {
		var request schemalog.Settings
		if err := json.Unmarshal([]byte(body), &request); err != nil {
			t.Fatal(err)
		}
		records, err := s.PlanConfig("", request)
		if err != nil || string(records[0].Value) != want {
			t.Errorf("PlanConfig(%s) = %s, %v; want the value %s, nil", body, records, err, want)
		}
	}
}

func TestLookupFindsMergedAndRespelledMetadata(t *testing.T) {
	s := new(State)
	storeSettings(s, schemalog.TypeConfig, "", `{"defaultMetadata":{"properties":{"b":"2"}}}`)
	storeVersion(s, "a", "text", `{"properties":{"a":"1","b":"2","confluent:version":"1"},"tags":{"f":["X","Y"]}}`)
	for metadata, want := range map[string]bool{
		`{"properties":{"a":"1"},"tags":{"f":["Y","X"]}}`: true,
		`{"properties":{"a":"2"},"tags":{"f":["Y","X"]}}`: false,
		`{"properties":1,"tags":{"f":1}}`:                 false,
	} {
		r := Request{Subject: "a", Text: "text", Metadata: []byte(metadata)}
		if v, err := s.Lookup(anyText{}, r, false); (v != nil) != want {
			t.Errorf("Lookup(%s) = %v, %v; want it found: %t", metadata, v, err, want)
		}
	}
}

func TestDifferences(t *testing.T) {
	s, other := new(State), new(State)
	storeSettings(s, schemalog.TypeConfig, "", `{"compatibilityPolicy":"LOGICAL"}`)
	storeSettings(s, schemalog.TypeMode, "a", `{"mode":"FORWARD"}`)
	storeVersion(s, ":.c:a", "text", `{"properties":{"__enc__":"true"}}`)
	got := fmt.Sprint(s.Differences(func(Source) error { return errors.New("unparsable") }))
	for _, want := range []string{"LOGICAL", "FORWARD", "does not search", "will inherit", "decrypt", "unparsable"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in %s", want, got)
		}
	}
	storeVersion(other, ":.c:b", "another text", "")
	if versions, configs := other.Lacks(s); versions != 1 || configs != 1 || other.Clashes(s) != 1 {
		t.Errorf("lacks %d and %d, with %d clashes", versions, configs, other.Clashes(s))
	}
}
