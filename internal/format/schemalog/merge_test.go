package schemalog

import (
	"bytes"
	"encoding/json"
	"testing"
)

const (
	lowerRules    = `{"domainRules":[{"name":"a","type":"CEL"},{"name":"b"}],"enableAt":"ALL"}`
	upperRules    = `{"domainRules":[{"name":"a"}],"migrationRules":[],"enableAt":null}`
	lowerMetadata = `{"tags":{"f":["A"],"g":["B"]},"sensitive":["y"]}`
	upperMetadata = `{"tags":{"f":["C"]},"sensitive":["y","x"]}`
)

func TestMerge(t *testing.T) {
	rules, err := MergeRuleSets([]byte(lowerRules), nil, []byte(upperRules))
	if string(rules) != `{"domainRules":[{"name":"b"},{"name":"a"}],"enableAt":"ALL"}` {
		t.Errorf("MergeRuleSets() = %s, %v; want the domain rules b and a, and enableAt ALL", rules, err)
	}
	metadata, err := MergeMetadata([]byte(lowerMetadata), []byte(upperMetadata))
	if string(metadata) != `{"sensitive":["x","y"],"tags":{"f":["C"],"g":["B"]}}` {
		t.Errorf("MergeMetadata() = %s, %v; want sensitive [x y], and the tags f: [C] and g: [B]",
			metadata, err)
	}
}

// If merging again changed the result, each start of a producer would add a version.
func FuzzMerge(f *testing.F) {
	f.Add([]byte(lowerRules), []byte(upperRules))
	f.Add([]byte(lowerMetadata), []byte(upperMetadata))
	f.Fuzz(func(t *testing.T, lower, upper []byte) {
		for _, merge := range []func(...json.RawMessage) (json.RawMessage, error){MergeMetadata, MergeRuleSets} {
			once, err := merge(lower, upper)
			if err != nil {
				continue
			}
			twice, err := merge(lower, once, upper)
			if !bytes.Equal(once, twice) || !bytes.Equal(once, canonicalJSON(once)) {
				t.Errorf("%s becomes %s, %v", once, twice, err)
			}
		}
	})
}
