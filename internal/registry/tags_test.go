package registry

import (
	"maps"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/registry/jsontree"
)

func TestATaggedFieldIsIdentifiedByAllItsMessages(t *testing.T) {
	const field = `string x = 1 [(confluent.field_meta) = { tags: ["PII"] }];` + "\n"
	inner := func(outer, body string) map[statement]int {
		return taggedStatements("message " + outer + " {\nmessage Inner {\n" + body + "}\n}\n")
	}
	if maps.Equal(inner("A", field), inner("B", field)) {
		t.Error("A.Inner.x counts as B.Inner.x")
	}
	if !maps.Equal(inner("A", field), inner("A", "oneof choice {\n"+field+"}\n")) {
		t.Error("a field that moves into a oneof counts as another")
	}
}

func FuzzTags(f *testing.F) {
	f.Add("message A {\n  string s = 1 [(confluent.field_meta) = { doc: \"a; \\\"b\", tags: [\"PII\"] }];\n}\n")
	f.Add("}\n}\n{\noption (confluent.file_meta).tags = \"")
	f.Add(`{"fields":[{"name":"s","confluent:tags":["PII"]},{"name":"s"}]}`)
	f.Add(`{"properties":{"s":{"confluent:tags":["PII"]}}} // comment`)
	f.Fuzz(func(t *testing.T, text string) {
		for found := range taggedStatements(text) {
			if !strings.Contains(found.line, "tags") || !strings.Contains(text, found.line) {
				t.Errorf("%q is no statement with tags", found.line)
			}
		}
		tree, err := jsontree.ParseWithComments(text)
		if err == nil && !keepsTaggedValues(tree, nil) && !strings.Contains(text, `\`) && !inlineTags().MatchString(text) {
			t.Error("the text has tags that inlineTags misses")
		}
	})
}
