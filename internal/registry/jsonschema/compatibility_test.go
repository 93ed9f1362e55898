package jsonschema

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/registry/schema"
	"github.com/kalda/kalda/internal/testing/schemagen"
)

func reasonsOf(t *testing.T, reader, writer schema.Schema) string {
	t.Helper()
	reasons, err := reader.CheckReads(writer)
	wantError(t, err, "")
	return strings.Join(reasons, "; ")
}

func TestCheckReads_OnlyTheWiderReadsTheNarrower(t *testing.T) {
	const (
		text   = `{"type":"string"}`
		closed = `"additionalProperties":false`
		withA  = `"properties":{"a":` + text + `}`
	)
	list := func(typ string) string { return `"properties":{"next":{"$ref":"#"},"n":{"type":"` + typ + `"}}` }
	deep := func(leaf string) string { return `"$ref":"#/$defs/d30","$defs":{` + doubling(leaf) + `}` }
	sealed := func(keywords string) string {
		return modern + `,"unevaluatedProperties":false,"unevaluatedItems":false,` + keywords
	}
	order := func(more string) string {
		return sealed(`"allOf":[{"type":"object","required":["id"],"properties":{"id":` + text + more + `}}]`)
	}
	listOf := func(typ string) string {
		return modern + `,"$ref":"list","$defs":{"item":{"$dynamicAnchor":"T","type":"` + typ + `"},
			"list":{"$id":"list","items":{"$dynamicRef":"#T"},"$defs":{"t":{"$dynamicAnchor":"T"}}}}`
	}
	for _, c := range []struct{ wide, narrow, reason string }{
		{list("number"), list("integer"), "$.n: the reader requires the type integer, but the writer allows number"},
		{`"type":["string","null"]`, `"type":"string"`, "the writer allows null"},
		{`"oneOf":[{"type":"null"},` + text + `]`, `"type":"string"`, "the writer allows null"},
		{`"enum":[1.0,"b"]`, `"const":1`, "lacks the writer's value b"},
		{order(`,"note":` + text), order(""), "$.note: the writer allows the property"},
		{sealed(`"anyOf":[{"properties":{"a":{},"b":{}}}]`), sealed(`"anyOf":[{"properties":{"a":{}}}]`), "$.b: "},
		{sealed(`"allOf":[{"prefixItems":[{},{}]}]`), sealed(`"allOf":[{"prefixItems":[{}]}]`), "$[1]: "},
		{listOf("number"), listOf("integer"), "the type integer"},
		{`"examples":1,"required":["a","a"]`, `"required":["a","b"]`, "$.b: only the reader requires"},
		{`"maxLength":5`, `"maxLength":4`, "maxLength"},
		{`"minimum":1`, `"exclusiveMinimum":1`, "exclusiveMinimum"},
		{`"multipleOf":0.1`, `"multipleOf":0.3`, "multipleOf"},
		{``, `"pattern":"a"`, `the pattern "a"`},
		{``, `"uniqueItems":true`, "uniqueItems"},
		{``, `"dependencies":{"a":["b"]}`, `$.b: only the reader requires the property along with "a"`},
		{withA, withA + `,"required":["a"]`, "$.a: only the reader requires"},
		{`"type":"object"`, `"type":"object",` + withA, "$.a: only the reader defines the property, and the writer's object is open"},
		{withA + "," + closed, closed, "$.a: only the writer defines the property, and the reader's object is closed"},
		{withA, withA + "," + closed, "additionalProperties"},
		{`"patternProperties":{"^a":` + text + `},` + closed, withA + "," + closed, "$[/^a/]: "},
		{`"additionalProperties":` + text + `,"properties":{"a":{}}`, `"additionalProperties":` + text, "$.a: "},
		{`"items":[{},{}],"additionalItems":false`, modern + `,"prefixItems":[{}],"items":false`, "$[1]: "},
		{`"allOf":[` + text + `]`, `"allOf":[{"minLength":1},` + text + `]`, "minLength"},
		{`"anyOf":[{"maximum":9},{"maximum":1}]`, `"anyOf":[{"maximum":1},{"maximum":5}]`, "maximum"},
		{`"anyOf":[{"maximum":9},{"maximum":1}]`, `"anyOf":[{"maximum":9}]`, "a separate branch"},
		{`"anyOf":[{},` + text + `]`, `"oneOf":[{},` + text + `]`, "oneOf where the writer has anyOf"},
		{`"not":{"type":"integer"}`, `"not":{"type":"number"}`, `"not"`},
		{deep(`{"type":"number"}`), deep(`{"type":"integer"}`), "the type integer"},
	} {
		wide, narrow := mustParse(t, "{"+c.wide+"}"), mustParse(t, "{"+c.narrow+"}")
		if got := reasonsOf(t, wide, narrow); got != "" {
			t.Errorf("%s does not read %s: %s", c.wide, c.narrow, got)
		}
		if got := reasonsOf(t, narrow, wide); !strings.Contains(got, c.reason) {
			t.Errorf("%s reads %s: got %q, want %q", c.narrow, c.wide, got, c.reason)
		}
	}
}

// Under a, the pair of Bs passes on the assumption that the pair of As does. That fails, but another branch
// fits.
func TestCheckReads_ForgetsWhatRestsOnAFailedAssumption(t *testing.T) {
	const text = `{"properties":{"a":{"anyOf":[{"$ref":"#/$defs/A"},{},{}]},"b":{"$ref":"#/$defs/B"}},"$defs":{
		"A":{"properties":{"b":{"$ref":"#/$defs/B"},"n":{"type":%q}}},"B":{"items":{"$ref":"#/$defs/A"}}}}`
	reader := mustParse(t, strings.Replace(fmt.Sprintf(text, "integer"), "{},", "{},{},", 1))
	if got := reasonsOf(t, reader, mustParse(t, fmt.Sprintf(text, "number"))); !strings.HasPrefix(got, "$.b[*].n: ") {
		t.Errorf("got %q", got)
	}
}

func TestCheckReads_IsBounded(t *testing.T) {
	ring := func(length int) schema.Schema {
		return mustParse(t, strings.Repeat(`{"items":`, length)+`{"$ref":"#"}`+strings.Repeat("}", length))
	}
	_, err := ring(50).CheckReads(ring(51))
	wantError(t, err, "limit exceeded")
}

// These are the exceptions in docs/reference/schema-registry.md.
func TestCheckReads_ListedExceptions(t *testing.T) {
	for _, c := range []struct{ reader, writer, value string }{
		{`{"properties":{"a":{"default":1}},"required":["a"]}`, `{}`, `{}`},
		{`{"oneOf":[{"type":"integer"},{"type":"number"}]}`, `{"type":"integer"}`, "1"},
		{`{"format":"date"}`, `{}`, `"today"`},
		{`{"patternProperties":{"a":false}}`, `{"patternProperties":{"b":{}},"additionalProperties":false}`, `{"ab":1}`},
	} {
		reader, writer := mustParse(t, c.reader), mustParse(t, c.writer)
		if reasonsOf(t, reader, writer) != "" || validate(writer, c.value) != nil || validate(reader, c.value) == nil {
			t.Errorf("%v is no longer an exception", c)
		}
	}
}

func TestProperty_CompatibleReaderAcceptsOldData(t *testing.T) {
	t.Run("plain", func(t *testing.T) { checkOldData(t, schemagen.JSONSchema, 1700) })
	t.Run("unevaluated", func(t *testing.T) { checkOldData(t, schemagen.UnevaluatedJSONSchema, 900) })
}

func checkOldData(t *testing.T, generate func(seed, variant uint64) string, pairs uint64) {
	var values []string
	for seed := range uint64(150) {
		values = append(values, schemagen.JSONValue(seed))
	}
	checked := 0
	for seed := range pairs {
		writer, reader := mustParse(t, generate(seed, 0)), mustParse(t, generate(seed, 1))
		if got := reasonsOf(t, writer, writer); got != "" {
			t.Fatalf("%s does not read itself: %s", writer.Canonical(), got)
		}
		if reader.Normalized() == writer.Normalized() || reasonsOf(t, reader, writer) != "" {
			continue
		}
		for _, value := range values {
			if validate(writer, value) != nil {
				continue
			}
			checked++
			if err := validate(reader, value); err != nil {
				t.Fatalf("writer %s\nreader %s\n%s: %v", writer.Canonical(), reader.Canonical(), value, err)
			}
		}
	}
	if checked < 10_000 {
		t.Errorf("only %d values were checked", checked)
	}
}
