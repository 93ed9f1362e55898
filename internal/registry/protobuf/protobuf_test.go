package protobuf

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/kalda/kalda/internal/registry/schema"
)

const p2, p3 = `syntax = "proto2"; `, `syntax = "proto3"; `

var samples = []string{"proto2.proto", "proto3.proto", "editions.proto"}

func sample(t testing.TB, name string) string {
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func mustParse(t testing.TB, text string, imports ...schema.Import) *parsed {
	t.Helper()
	s, err := Parse(schema.Source{Text: text, Imports: imports})
	if err != nil {
		t.Fatalf("%v in:\n%s", err, text)
	}
	return s.(*parsed)
}

func indexPaths(s *parsed) string {
	paths := map[protoreflect.FullName][]int{}
	for name := range s.types() {
		if found := s.records().find(string(name)); found != nil {
			paths[name] = found.path
		}
	}
	return fmt.Sprint(paths)
}

// checkForms checks that every form of a schema is the same schema.
func checkForms(t *testing.T, s *parsed) {
	t.Helper()
	again := mustParse(t, s.Canonical())
	if again.Canonical() != s.Canonical() || indexPaths(again) != indexPaths(s) {
		t.Fatalf("got:\n%s\nwant:\n%s", again.Canonical(), s.Canonical())
	}
	interpreted := proto.CloneOf(s.layout) // A descriptor has only the options that could be interpreted.
	takeOptions(interpreted, anyOption)
	if got := mustParse(t, s.Serialized()).Structure(); got != s.print(interpreted, plainStyle) {
		t.Fatalf("the descriptor is:\n%s\nwant:\n%s", got, s.Structure())
	}
	normal := mustParse(t, s.Normalized())
	if normal.Canonical() != s.Normalized() || normal.Normalized() != s.LooseStructure() {
		t.Fatalf("the normal form changes from:\n%s\nto:\n%s", s.Normalized(), normal.Normalized())
	}
	sender := mustParse(t, s.Structure()+"\n") // Java counts no entry types if it asks for normalization.
	if s.isDescriptor && s.Normalized() != s.LooseStructure() {
		sender = s
	}
	if reasons, _ := normal.CheckReads(s); reasons != nil || indexPaths(normal) != indexPaths(sender) {
		t.Fatalf("%v: the normal form:\n%s\ndiffers from:\n%s", reasons, s.Normalized(), s.Canonical())
	}
}

func checkNothingIsLost(t *testing.T, text string) {
	t.Helper()
	s := mustParse(t, text)
	checkForms(t, s)
	if mustParse(t, s.Canonical()).Serialized() != s.Serialized() {
		t.Fatalf("the descriptor of:\n%s\ndiffers from that of:\n%s", s.Canonical(), text)
	}
}

func TestPrint_LosesNothing(t *testing.T) {
	for _, name := range samples {
		checkNothingIsLost(t, sample(t, name))
	}
}

func TestPrint_Text(t *testing.T) {
	s := mustParse(t, p3+`package p; enum E { Z = 0; P = 1; N = -1; } // gone
		message A { E e = 2 [json_name = "e"]; map<int32, A> m = 1; }`)
	const format = "syntax = \"proto3\";\npackage p;\n\nmessage A {\n  %s;\n  %s;\n}\n\nenum E {\n  Z = 0;\n  %s;\n  %s;\n}\n"
	const e, m = ".p.E e = 2", "map<int32, .p.A> m = 1"
	if s.Canonical() != fmt.Sprintf(format, e, m, "P = 1", "N = -1") {
		t.Error(s.Canonical())
	}
	if s.Normalized() != fmt.Sprintf(format, m, e, "N = -1", "P = 1") {
		t.Error(s.Normalized())
	}
}

func TestPrint_ExponentHasNoPlus(t *testing.T) {
	s := mustParse(t, p2+"message A { optional double d = 1 [default = 1e30]; }")
	if !strings.Contains(s.Canonical(), "1e30") || !strings.Contains(s.FormerText(), "1e+30") {
		t.Error(s.Canonical(), s.FormerText())
	}
}

func serialize(file *descriptorpb.FileDescriptorProto) string {
	raw, _ := proto.Marshal(file)
	return base64.StdEncoding.EncodeToString(raw)
}

func TestParse_DescriptorFromProtoc(t *testing.T) {
	file := protodesc.ToFileDescriptorProto(descriptorpb.File_google_protobuf_descriptor_proto)
	got := mustParse(t, serialize(file)).file.FileDescriptorProto()
	file.Name = got.Name
	if serialize(got) != serialize(file) {
		t.Error("the descriptor has changed")
	}
}

func TestParse_BuiltInImports(t *testing.T) {
	text := p3 + "message A { google.type.Money m = 1; confluent.type.Decimal d = 2; }"
	for path := range builtIns() {
		text += fmt.Sprintf("import %q;", path)
	}
	checkNothingIsLost(t, text)
}

func TestParse_JavaDialect(t *testing.T) {
	for dialect, standard := range map[string]string{
		`message A { repeated .A.MEntry m = 1; message B {}
			message MEntry { option map_entry = true; string key = 1; B value = 2; } }`: `message A { message B {} map<string, B> m = 1; }`,
		`message A { int32 n = 1 [(confluent.field_meta).doc = "d"]; }`: `import "confluent/meta.proto";
			message A { int32 n = 1 [(confluent.field_meta) = {doc: "d"}]; }`,
	} {
		if got := mustParse(t, p3+dialect).Structure(); got != mustParse(t, p3+standard).Canonical() {
			t.Error(got)
		}
	}
}

func TestParse_KeepsWhatOnlyProtocRefuses(t *testing.T) {
	for text, want := range map[string]string{
		`message A { oneof o {} option (x) = [1, {a: [2, 3]}]; }`:          "option (x) = 1;\n  option (x) = {a: [ 2, 3 ]};",
		`message A { string s = 1 [packed = true, (x).y = ["\d", "b"]]; }`: `[packed = true, (x).y = "d", (x).y = "b"]`,
		`option made_up = 1.0;`: "option made_up = 1.0;",
		`import "v.proto"; message A { int32 n = 1 [(v.r).i = {gt: -1, s: "- ."}]; }`: `[(v.r).i = {gt: -1, s: "- ."}]`,
		`enum E { UNKNOWN = 0; } enum F { UNKNOWN = 0; }`:                             "enum F {\n  UNKNOWN = 0;",
		`message A { B B = 1; message B {} }`:                                         ".A.B B = 1;",
		`message A { google.protobuf.Timestamp at = 1; }`:                             `import "google/protobuf/timestamp.proto";`,
		`message A { int32 a_b = 1; int32 aB = 2; reserved 2; }`:                      "aB = 2",
	} {
		s := mustParse(t, p3+text)
		checkForms(t, s)
		if !strings.Contains(s.Canonical(), want) {
			t.Errorf("%s lacks %s", s.Canonical(), want)
		}
	}
}

func TestParse_StoredIsLenient(t *testing.T) {
	text := p3 + `message A { E e = 1 [(no.such) = 1]; } enum E { ONE = 1; UNO = 1; } message B { A a = 1; A b = 1; }`
	if _, err := Parse(schema.Source{Text: text}); err == nil {
		t.Error("accepted as a new schema")
	}
	s, err := Parse(schema.Source{Text: text, Stored: true})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := s.Decode(nil, []byte{0, 8, 1}); string(got) != `{"e":"ONE"}` {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestParse_StoredFlawsStillDecodeAndEvolve(t *testing.T) {
	for _, flaw := range []string{
		"int32 a = 0;", "int32 a = 19000;", "int32 a-b = 2;", "enum E-F { G-H = 0; } .A.E-F e = 2;",
		"int32 a = 2; int32 b = 2;", "int32 a = 2; int32 a = 3;", "extend A { int32 x = 2; }",
	} {
		text := p3 + "message A { int32 k = 1; " + flaw + " }"
		if _, err := Parse(schema.Source{Text: text}); err == nil {
			t.Errorf("%s is accepted in a new schema", flaw)
		}
		s, err := Parse(schema.Source{Text: text, Stored: true})
		if err == nil {
			s, err = Parse(schema.Source{Text: s.Canonical(), Stored: true})
		}
		if err != nil {
			t.Fatalf("%s: %v", flaw, err)
		}
		if strings.Count(s.Canonical(), "-") != strings.Count(flaw, "-") {
			t.Errorf("%s became %s", flaw, s.Canonical())
		}
		if got, err := s.Decode(nil, []byte{0, 8, 7}); !strings.Contains(string(got), `"k":7`) {
			t.Errorf("%s: decoded %s, %v", flaw, got, err)
		}
		if payload, err := s.Encode(nil, []byte(`{"a":1}`), ""); err == nil {
			if _, err := s.Decode(nil, payload); err != nil {
				t.Errorf("%s: cannot read its own record: %v", flaw, err)
			}
		}
		for _, reader := range []schema.Schema{s, mustParse(t, p3+"message A { int32 k = 1; }")} {
			if reasons, err := reader.CheckReads(s); reasons != nil || err != nil {
				t.Errorf("%s: CheckReads() = %q, %v; want no reasons, nil", flaw, reasons, err)
			}
		}
	}
}

func TestParse_CountsDeclarationsBeforeExpanding(t *testing.T) {
	descriptor := base64.StdEncoding.EncodeToString([]byte(strings.Repeat("\x22\x00", 300_000)))
	for _, text := range []string{numbered(60_000, "message M%d{}"), descriptor} {
		allocations := testing.AllocsPerRun(1, func() {
			if _, err := Parse(schema.Source{Text: text, Stored: true}); !errors.Is(err, schema.ErrLimit) {
				t.Errorf("Parse(%.20s...) = %v; want ErrLimit", text, err)
			}
		})
		if allocations > 1000 {
			t.Errorf("%.20s: %v allocations", text, allocations)
		}
	}
	const three = p2 + `option (o) = {a {b: 1; c: "};"} d: [{}]}; message A { reserved 2;;
		optional A a = 1 [(o) = {x {} y: 1}]; extend A { optional A b = 3; } }`
	if got := countDeclarations(three); got != 3 {
		t.Errorf("counted %d declarations", got)
	}
}

func TestParse_Errors(t *testing.T) {
	withMessage := func(m *messageProto) string {
		return serialize(&descriptorpb.FileDescriptorProto{MessageType: []*messageProto{m}})
	}
	inOneof := []*fieldProto{{Name: new("f"), OneofIndex: new(int32(3))}}
	imports := []schema.Import{{Name: "loop", Text: `import "loop";`}, {Name: "bad", Text: "\n\n}"}}
	for _, c := range [][2]string{
		{" ", "empty"},
		{"// a\n/* \né */ }", "line 3, column 6: syntax error"},
		{"message A {} /*/", "never terminates"},
		{"nonsense", "neither .proto text nor"},
		{p3 + "\nmessage A { int32 a = ; }", "line 2, column 23: syntax error"},
		{p3 + "\nmessage A { B b = 1; }", "line 2, column 13: field A.b: unknown type B"},
		{p3 + "message A { int32 a = 1; int32 b = 1; }", "same tag"},
		{`import "testdata/proto3.proto"; message A { optional demo.Known k = 1; }`, `line 1, column 1: import "testdata/proto3.proto": no reference`},
		{`import "loop";`, "cycle"},
		{`import "bad";`, `import "bad": line 3, column 1`},
		{withMessage(&messageProto{Name: new("A {} message B")}), "not a valid name"},
		{withMessage(&messageProto{Name: new("A"), Field: inOneof}), "oneof that does not exist"},
	} {
		_, err := Parse(schema.Source{Text: c[0], Imports: imports})
		if !strings.Contains(fmt.Sprint(err), c[1]) {
			t.Errorf("%s: got %v, want %s", c[0], err, c[1])
		}
	}
}

func numbered(count int, format string) string {
	var text strings.Builder
	for i := range count {
		fmt.Fprintf(&text, format, i+1)
	}
	return text.String()
}

func TestParse_Limits(t *testing.T) {
	diamonds := []schema.Import{{Name: "0", Text: p3}, {Name: "1", Text: p3}}
	for i := range 60 {
		text := fmt.Sprintf(`import public "%d"; import public "%d";`, i, i+1)
		diamonds = append(diamonds, schema.Import{Name: fmt.Sprint(i + 2), Text: text})
	}
	for _, text := range []string{
		strings.Repeat(";", maxFileSize+1),
		"option (a) = " + strings.Repeat("{ /* } */ b: '}' a ", 1000),
		"option (a)" + strings.Repeat(".a", 1000) + " = 1;",
		"message " + strings.Repeat("A", 1000) + " {}",
		strings.Repeat("message "+strings.Repeat("A", 300)+" {", 2) + "}}",
		strings.Repeat("message A {}\n", maxDeclarations+1),
		"message A { extensions 1,2,3,4,5,6,7,8,9 [verification = UNVERIFIED]; }",
		`import "61";`,
		strings.Repeat(";", maxPunctuation+1),
		"message A {" + numbered(maxRanges+1, "extensions %d;") + "}",
		p3 + "message A {" + numbered(maxFields+1, "A f%[1]d = %[1]d;") + "}",
		"enum E {" + numbered(5000, "V%[1]d = %[1]d [deprecated = true];") + "}",
	} {
		if _, err := Parse(schema.Source{Text: text, Imports: diamonds}); !errors.Is(err, schema.ErrLimit) {
			t.Errorf("Parse(%.50s...) = %v; want ErrLimit", text, err)
		}
	}
}

func TestCheckReads(t *testing.T) {
	for _, c := range []struct{ syntax, writer, reader, reason string }{
		{p3, "int32 a = 1; string b = 2;", "uint64 renamed = 1; bytes b = 2; A c = 3;", ""},
		{p3, "E a = 1; enum E { Z = 0; } map<int32, A> m = 2;", "bool a = 1;", ""},
		{p3, "map<int32, A> m = 1;", "map<int64, A> renamed = 1;", ""},
		{p3, "int32 a = 1;", "oneof o { int32 a = 1; int32 b = 2; }", ""},
		{p3, "oneof o { int32 a = 1; int32 b = 2; }", "oneof renamed { int32 a = 1; int32 b = 2; }", ""},
		{p3, "optional int32 a = 1; optional string b = 2;", "int32 a = 1; repeated string b = 2;", ""},
		{p3, "int32 a = 1;", "sint32 a = 1;", "A.a (field 1): the reader's type sint32 cannot read the writer's type int32"},
		{p3, "oneof o { int32 a = 1; int32 b = 2; }", "oneof o { int32 a = 1; } int32 b = 2;", ""},
		{p3, "float a = 1;", "double a = 1;", "cannot read"},
		{p3, "A a = 1;", "bytes a = 1;", "cannot read"},
		{p3, "A a = 1;", "B a = 1; message B {}", "type A.B cannot read"},
		{p3, "map<int32, A> m = 1;", "map<string, A> m = 1;", "map<string, A> cannot read"},
		{p3, "message B {}", "", "A.B: the reader lacks this message"},
		{p3, "repeated int32 a = 1;", "optional int32 a = 1;", "optional for the reader, but repeated"},
		{p3, "oneof o { int32 a = 1; int32 b = 2; }", "oneof o { int32 a = 1; }", "not in the reader's"},
		{p3, "oneof o { int32 a = 1; int32 b = 2; }", "oneof renamed { int32 a = 1; }", "not in the reader's"},
		{p3, "int32 a = 1; int32 b = 2;", "oneof o { int32 a = 1; int32 b = 2; }", "together with a"},
		{p3, "oneof o { int32 a = 1; } int32 b = 2;", "oneof o { int32 a = 1; int32 b = 2; }", "together with a"},
		{p3, "", "} package p; message B {", "package"},
		{p2, "", "required int32 a = 1;", "the reader requires it"},
		{p2, "required int32 a = 1;", "", "the writer requires it"},
	} {
		reader := mustParse(t, c.syntax+"message A {"+c.reader+"}")
		reasons, err := reader.CheckReads(mustParse(t, c.syntax+"message A {"+c.writer+"}"))
		if err != nil || (reasons == nil) != (c.reason == "") || !strings.Contains(fmt.Sprint(reasons), c.reason) {
			t.Errorf("%+v: got %q, %v", c, reasons, err)
		}
	}
}

func TestCheckReads_FollowsReferences(t *testing.T) {
	with := func(kind string) *parsed {
		return mustParse(t, p3+`import "b"; message A { map<string, B> b = 1; }`,
			schema.Import{Name: "b", Text: p3 + "message B { " + kind + " n = 1; B next = 2; }"})
	}
	if reasons, _ := with("string").CheckReads(with("int32")); len(reasons) != 1 {
		t.Errorf("got %q", reasons)
	}
}

func TestCheckReads_ImportMayChangeItsPackage(t *testing.T) {
	with := func(pkg, kind string) *parsed {
		return mustParse(t, p3+`import "b"; message A { `+pkg+".B b = 1; }",
			schema.Import{Name: "b", Text: p3 + "package " + pkg + "; message B { " + kind + " n = 1; }"})
	}
	for kind, want := range map[string]int{"int64": 0, "string": 1} {
		if reasons, _ := with("v2", kind).CheckReads(with("v1", "int32")); len(reasons) != want {
			t.Errorf("%s: got %q", kind, reasons)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(spelledEvent))
	f.Add([]byte(plainEvent + `option (a).b = {c: -1.5 d: ["e"]}; option (f) = [1, "\d"];`))
	for _, name := range samples {
		raw, _ := decodeBase64(mustParse(f, sample(f, name)).Serialized())
		f.Add(raw)
		f.Add([]byte(sample(f, name)))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		for _, text := range []string{string(input), base64.StdEncoding.EncodeToString(input)} {
			if s, err := Parse(schema.Source{Text: text}); err == nil {
				checkForms(t, s.(*parsed))
			} else if s, err := Parse(schema.Source{Text: text, Stored: true}); err == nil {
				s.CheckReads(s)
				s.Decode(nil, []byte{0, 8, 1, 18, 0})
			}
		}
	})
}

func TestParse_LinesThatEndInCR(t *testing.T) {
	if got := mustParse(t, p3+"// a comment\rmessage A {}\r").Canonical(); !strings.Contains(got, "message A") {
		t.Errorf("got %q", got)
	}
}
