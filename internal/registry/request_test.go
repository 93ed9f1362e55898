package registry

import (
	"testing"

	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/schemalog"
)

// verbatim accepts every text. The languages have fuzz targets of their own.
type verbatim struct{}

func (verbatim) FormerText(subjects.Source) (string, error) { return "", nil }

func (verbatim) Print(s subjects.Source, _ bool) (string, error)          { return s.Text, nil }
func (verbatim) Structure(s subjects.Source, _ bool) (string, error)      { return s.Text, nil }
func (verbatim) Violations(subjects.Source) ([]subjects.Violation, error) { return nil, nil }
func (verbatim) CheckReads(_, _ subjects.Source) ([]string, error)        { return nil, nil }

// Whatever is accepted can be read back from the log, and a repeated registration adds nothing.
func FuzzRequestBodies(f *testing.F) {
	f.Add([]byte(`{"compatibility":"FULL","defaultMetadata":{"properties":{"a":"b"}},"alias":null}`),
		[]byte(`{"schema":"1","schemaType":"JSON","metadata":{"sensitive":["a"]},"references":[]}`))
	f.Add([]byte(`{"overrideRuleSet":{"domainRules":[{"name":"r"}]},"normalize":true}`),
		[]byte(`{"schema":"1","version":1,"ruleSet":{"domainRules":[{"name":"s"}]}}`))
	f.Fuzz(func(t *testing.T, config, schema []byte) {
		s := new(subjects.State)
		apply := func(records []schemalog.Record) {
			for _, record := range records {
				if err := s.Apply(record); err != nil {
					t.Fatalf("%s: %v", record, err)
				}
			}
		}
		var settings schemalog.Settings
		if decodeJSON(config, &settings) == nil {
			records, _ := s.PlanConfig("a", settings)
			apply(records)
		}
		r := registration{Subject: "a"}
		if decodeJSON(schema, &r) != nil {
			return
		}
		_, records, _ := s.PlanRegister(verbatim{}, r.Request)
		apply(records)
		if _, again, _ := s.PlanRegister(verbatim{}, r.Request); len(again) > 0 {
			t.Errorf("%s is followed by %s", records, again)
		}
	})
}
