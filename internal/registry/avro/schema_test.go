package avro

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/registry/schema"
)

func mustParse(t testing.TB, text string, imports ...schema.Import) schema.Schema {
	t.Helper()
	s, err := Parse(schema.Source{Text: text, Imports: imports})
	if err != nil {
		t.Fatalf("%.500s: %v", text, err)
	}
	return s
}

// record returns a record with the fields a, b and so on. Each type may be followed by more members of its
// field.
func record(name string, types ...string) string {
	var fields []string
	for i, typ := range types {
		fields = append(fields, fmt.Sprintf(`{"name":"%c","type":%s}`, 'a'+i, typ))
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

// doubling returns a record that holds 2^depth leaves.
func doubling(depth int, leaf, fieldSuffix string) string {
	text := record("R0", leaf)
	for i := range depth {
		text = record(fmt.Sprint("R", i+1), text+fieldSuffix, fmt.Sprintf(`"R%d"`, i)+fieldSuffix)
	}
	return text
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got error %v, want %q", err, want)
	}
	if errors.Is(err, schema.ErrLimit) != strings.Contains(want, "limit exceeded") {
		t.Errorf("%v: wrong about ErrLimit", err)
	}
}

func TestParse_PrintsAsJavaDoes(t *testing.T) {
	const enum = `{"type":"enum","name":"E","symbols":["A"]}`
	for text, want := range map[string]string{
		`/* c */ {"type": "string", "doc": "d"}`:                   `"string"`,
		`{"z":[1e2,1.50,-0,1e7,1e-4],"type":"int","a":"\/\u001f"}`: `{"type":"int","z":[100.0,1.5,0,1.0E7,1.0E-4],"a":"/\u001F"}`,
		record("n.R", `["null","n.R"]`):                            `{"type":"record","name":"R","namespace":"n","fields":[{"name":"a","type":["null","R"]}]}`,
		record("R", `"float","default":"2f"`):                      record("R", `"float","default":2.0`),
		record("R", `"E"`, enum):                                   record("R", enum, `"E"`),
		record("R", enum, enum):                                    record("R", enum, `"E"`),
	} {
		if got := mustParse(t, text).Canonical(); got != want {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}

func TestNormalized_SortsAndQualifies(t *testing.T) {
	s := mustParse(t, `{"type":"fixed","z":1,"a":{"y":1,"x":2},"size":1,"namespace":"n","name":"F","aliases":["B","A"]}`)
	const want = `{"name":"n.F","type":"fixed","size":1,"a":{"x":2,"y":1},"z":1,"aliases":["n.A","n.B"]}`
	if got := s.Normalized(); got != want {
		t.Error(got)
	}
}

func TestParse_KeepsImportsAsNames(t *testing.T) {
	imports := []schema.Import{
		{Name: "n.A", Text: record("n.A", `"int"`)}, {Name: "n.B", Text: record("n.B", `"A"`)},
	}
	for _, text := range []string{`["n.A","n.B"]`, `"n.B"`, record("R", `"n.B"`)} {
		if got := mustParse(t, text, imports...).Canonical(); got != text {
			t.Errorf("got %s, want %s", got, text)
		}
	}
	if got, err := mustParse(t, `"n.B"`, imports...).Decode(nil, []byte{2}); string(got) != `{"a":{"a":1}}` {
		t.Errorf("got %s, %v", got, err)
	}
	_, err := Parse(schema.Source{Text: `"n.B"`, Imports: imports[1:]})
	wantError(t, err, `reference "n.B": line 1, column 60: unknown type "n.A"`)
}

func TestParse_NamesThePlaceOfAnError(t *testing.T) {
	chain := []string{}
	for i := range 400 {
		chain = append(chain, record(fmt.Sprint("R", i), fmt.Sprintf(`"R%d"`, (i+1)%400)))
	}
	for text, want := range map[string]string{
		"[\"int\",\n  \"strnig\"]": `line 2, column 3: unknown type "strnig"`,
		`["int","int"]`:            `column 8: "int" occurs twice`,
		`{"type":"array"}`:         `column 1: "items" is missing`,
		record("R", record("S", `"R"`), record("S", `"R"`)): "is defined already",
		record("R", `".R"`):                                "cannot start with a dot",
		`"int" /**/`:                                       "expected the end",
		record("a-b"):                                      `column 25: invalid name "a-b"`,
		record("R", `"int","default":null`):                `column 74: the default of field "a" is not a valid int`,
		record("R", record("R")):                           "already has a different definition",
		record("R", `"R","default":{}`):                    "limit exceeded: more than 1000 levels",
		record(strings.Repeat("n", 2000)):                  "limit exceeded: a name",
		strings.Repeat(" ", maxSchemaSize+1):               "limit exceeded",
		"[" + strings.Join(chain, ",") + "]":               "limit exceeded: more than 1000 levels",
		doubling(60, `"int","default":1`, `,"default":{}`): "limit exceeded: more than 5000000 steps",
	} {
		_, err := Parse(schema.Source{Text: text})
		wantError(t, err, want)
	}
}

func TestParse_IsLenientWithStoredSchemas(t *testing.T) {
	text := record("a-b", `"int","default":null`)
	s, err := Parse(schema.Source{Text: text, Stored: true})
	if err != nil || s.Canonical() != text {
		t.Fatal(err)
	}
	_, err = s.Encode(nil, []byte("{}"), "")
	wantError(t, err, "$.a: the field is missing, and its default is not a valid int")
}

func TestParse_ListsEachBrokenRuleOnce(t *testing.T) {
	for text, want := range map[string][]string{
		record("a-b.c-d.R", `"int","default":null`): {RuleNamespace, RuleDefault},
		record("n.a-b"):                         {RuleName},
		record("R", record("n.S", `"R"`)):       {RuleReference},
		record("R", `"double","default":"inf"`): {RuleJava, RuleDefault},
		record("a-b.R", `"Missing"`):            nil, // No stored schema may have an unknown type either.
	} {
		_, err := Parse(schema.Source{Text: text})
		violations, _ := errors.AsType[schema.Violations](err)
		var got []string
		for _, v := range violations {
			got = append(got, v.Rule)
		}
		if err == nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
}

func TestCheckReads_GivesReasonsWithPaths(t *testing.T) {
	enum := func(rest string) string { return `{"type":"enum","name":"E","symbols":` + rest + `}` }
	nested := func(typ string) string {
		return record("R", `{"type":"array","items":["null","R",`+record("S", typ)+`]}`)
	}
	for _, c := range []struct{ reader, writer, want string }{
		{nested(`"float"`), nested(`"long"`), ""},
		{nested(`"int"`), nested(`"long"`), "$.a[*].a: the reader's int cannot read the writer's long"},
		{record("x.R", `"int","default":1`), record("y.R"), ""},
		{record("R", `"int"`), record("R"), "$.a: the reader's field has no default, and the writer's record R lacks it"},
		{record("R"), record("S"), "$: the reader's record R has no alias for the writer's name S"},
		{record("R", `"int"`, `"int","aliases":["a"]`), record("R", `"int"`), ""},
		{`{"type":"record","name":"n.R","aliases":[".S"],"fields":[]}`, record("S"), "$: the reader's record n.R has no alias for the writer's name S"},
		{enum(`["A"],"default":"A"`), enum(`["A","B"]`), ""},
		{enum(`["A"]`), enum(`["A","B"]`), "$: the reader's enum E lacks the symbol B, and has no default"},
		{`["int","bytes"]`, `["null","string"]`, "$: the reader's union [int, bytes] cannot read the writer's null"},
		{doubling(60, `"long"`, ""), doubling(60, `"int"`, ""), ""},
	} {
		reasons, err := mustParse(t, c.reader).CheckReads(mustParse(t, c.writer))
		if got := strings.Join(reasons, "; "); err != nil || got != c.want {
			t.Errorf("%s reads %s: got %q, %v", c.reader, c.writer, got, err)
		}
	}
}

func TestCheckReads_IsBounded(t *testing.T) {
	reasons, err := mustParse(t, doubling(60, `"int"`, "")).CheckReads(mustParse(t, doubling(60, `"long"`, "")))
	if err != nil || len(reasons) != 20 {
		t.Errorf("got %d reasons, %v", len(reasons), err)
	}
	var branches []string
	for i := range 4000 {
		branches = append(branches, record(fmt.Sprint("R", i)))
	}
	wide := mustParse(t, "["+strings.Join(branches, ",")+"]")
	_, err = wide.CheckReads(wide)
	wantError(t, err, "limit exceeded")
}
