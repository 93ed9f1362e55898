package jsonschema

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/registry/schema"
	"github.com/kalda/kalda/internal/testing/schemagen"
)

const modern = `"$schema":"https://json-schema.org/draft/2020-12/schema"`

func mustParse(t *testing.T, text string, imports ...schema.Import) schema.Schema {
	t.Helper()
	s, err := Parse(schema.Source{Text: text, Imports: imports})
	if err != nil {
		t.Fatalf("%.500s: %v", text, err)
	}
	return s
}

func validate(s schema.Schema, value string) error {
	_, err := s.Encode(nil, []byte(value), "")
	return err
}

// wantError expects no error if want is empty.
func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got error %v, want %q", err, want)
	}
	if errors.Is(err, schema.ErrLimit) != strings.Contains(want, "limit exceeded") {
		t.Errorf("%v: wrong about ErrLimit", err)
	}
}

// doubling returns definitions in which 2^30 paths lead from d30 to the leaf.
func doubling(leaf string) string {
	definitions := []string{`"d0":` + leaf}
	for i := range 30 {
		definitions = append(definitions,
			fmt.Sprintf(`"d%d":{"allOf":[{"$ref":"#/$defs/d%d"},{"$ref":"#/$defs/d%[2]d"}]}`, i+1, i))
	}
	return strings.Join(definitions, ",")
}

func TestParse_Prints(t *testing.T) {
	s := mustParse(t, `{ "type": "number", "default": {"b": 1.50, "a": "\u00e9<"} }`)
	if got := s.Canonical(); got != `{"type":"number","default":{"b":1.50,"a":"é<"}}` {
		t.Error(got)
	}
	if got := s.Normalized(); got != `{"default":{"a":"é<","b":1.50},"type":"number"}` {
		t.Error(got)
	}
}

func TestParse_NamesThePlaceOfAnError(t *testing.T) {
	var targets []string
	for i := range maxTargets + 1 {
		targets = append(targets, fmt.Sprintf(`{"$ref":"#/x/%d"}`, i))
	}
	for text, want := range map[string]string{
		`{"anyOf":[` + strings.Join(targets, ",") + "]}":               "limit exceeded",
		`{"pattern":"(?x)( () {999} ) {999}"}`:                         "limit exceeded",
		"{\"properties\":\n{\"a\":{\"type\":\"text\"}}}":               "line 2, column 14: $.properties.a.type: value must be one of",
		`{"allOf":[{"pattern":"("}]}`:                                  "column 22: $.allOf[0].pattern: ",
		`{"$ref":"#/definitions/a"}`:                                   `"#/definitions/a" not found`,
		`{"$ref":"other.json"}`:                                        `$ref "other.json": it is not among`,
		`{"allOf":[{"$ref":"#"}]}`:                                     "refers to itself",
		strings.Repeat(`{"not":`, 70) + "{}" + strings.Repeat("}", 70): "limit exceeded: more than 64",
		`5`:                              "$: got number",
		`{"minimum":1e99999999}`:         "column 12: limit exceeded",
		`{"pattern":"((){9999}){9999}"}`: "$.pattern: limit exceeded",
		`{"anyOf":[` + strings.Repeat("{},", maxSubschemas) + "{}]}":     "limit exceeded",
		strings.Repeat(`{"not":`, 200) + "{}" + strings.Repeat("}", 200): "limit exceeded",
	} {
		_, err := Parse(schema.Source{Text: text})
		wantError(t, err, want)

		stored, err := Parse(schema.Source{Text: text, Stored: true})
		wantError(t, err, "")
		wantError(t, validate(stored, "1"), want)
	}
}

func TestParse_ExcusesMoreInAStoredSchema(t *testing.T) {
	const text = `{"type":"string","required":true,"description":null}`
	_, err := Parse(schema.Source{Text: text})
	wantError(t, err, "$.description")
	stored, err := Parse(schema.Source{Text: text, Stored: true})
	wantError(t, err, "")
	wantError(t, validate(stored, `"a"`), "")
	wantError(t, validate(stored, "1"), "got number, want string")
}

func TestParse_ReadsNoFileAndNoNetwork(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("the server was asked")
	}))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "schema.json")
	wantError(t, os.WriteFile(file, []byte("{}"), 0o600), "")
	for _, address := range []string{server.URL, file, "file://" + file} {
		_, err := Parse(schema.Source{Text: fmt.Sprintf(`{"$ref":%q}`, address)})
		wantError(t, err, "not among the schema's references")
		mustParse(t, fmt.Sprintf(`{"$schema":%q}`, address))
	}
}

func TestParse_ResolvesImportsByName(t *testing.T) {
	for _, id := range []string{"", "order", "https://example.invalid/a/b.json", "urn:shop:order"} {
		for _, name := range []string{"c.json", "./x/c.json", "../c", "ü c", "https://example.invalid/c", "urn:shop:c"} {
			t.Run(id+" "+name, func(t *testing.T) {
				s := mustParse(t, fmt.Sprintf(`{"$id":%q,"items":{"$ref":"%s#/definitions/n"}}`, id, name),
					schema.Import{Name: "leaf", Text: `{"type":"integer"}`},
					schema.Import{Name: name, Text: `{"definitions":{"n":{"$ref":"leaf"}}}`})
				wantError(t, validate(s, `[1,"a"]`), "$[1]: got string, want integer")
			})
		}
	}
}

func TestParse_TellsSimilarImportsApart(t *testing.T) {
	s := mustParse(t, `{"$id":"https://example.invalid/a","items":[{"$ref":"c"},{"$ref":"../c"},{"$ref":"d"}]}`,
		schema.Import{Name: "c", Text: `{"const":1}`}, schema.Import{Name: "../c", Text: `{"const":2}`},
		schema.Import{Name: "https://example.invalid/d", Text: `{"const":3}`})
	wantError(t, validate(s, "[1,2,3]"), "")
}

func TestDecode_ShowsInvalidValues(t *testing.T) {
	s := mustParse(t, "false")
	if got, err := s.Decode([]byte("x"), []byte("{ \"a\":\n9007199254740993 }")); string(got) != `x{"a":9007199254740993}` {
		t.Errorf("got %s, %v", got, err)
	}
	_, err := s.Decode(nil, []byte("{"))
	wantError(t, err, "not JSON")
}

func FuzzParse(f *testing.F) {
	for seed := range uint64(20) {
		f.Add(schemagen.JSONSchema(seed, 0))
		f.Add(schemagen.UnevaluatedJSONSchema(seed, 0))
	}
	f.Add(`{"examples":1,"items":[],"maxItems":-1,"not":{"$ref":"#/$defs/a"},"definitions":{"a":{"enum":[1,1]}}}`)
	f.Fuzz(func(t *testing.T, text string) {
		s, err := Parse(schema.Source{Text: text})
		if err != nil {
			return
		}
		if reasons, _ := s.CheckReads(mustParse(t, s.Normalized())); len(reasons) > 0 {
			t.Fatalf("it cannot read itself: %q", reasons)
		}
	})
}

func FuzzEncode(f *testing.F) {
	for seed := range uint64(20) {
		f.Add(schemagen.JSONSchema(seed, 0), schemagen.JSONValue(seed))
	}
	f.Fuzz(func(t *testing.T, text, value string) {
		s, err := Parse(schema.Source{Text: text, Stored: true})
		if err != nil {
			return
		}
		if payload, err := s.Encode(nil, []byte(value), ""); err == nil && !json.Valid(payload) {
			t.Fatalf("got %s", payload)
		}
	})
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"a": [1, "\u00e9"]}`))
	f.Fuzz(func(t *testing.T, payload []byte) {
		s := mustParse(t, "true")
		value, err := s.Decode(nil, payload)
		if err != nil {
			return
		}
		if err := validate(s, string(value)); err != nil && !errors.Is(err, schema.ErrLimit) {
			t.Fatalf("validate(%s) = %v; want nil or ErrLimit for what Decode returned", value, err)
		}
	})
}
