package protobuf

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// generator writes random schemas. Each declaration has a seed of its own, so that a second schema can differ
// from the first in a few declarations.
type generator struct {
	syntax string
	change *rand.Rand // nil for the first schema
}

var (
	keyTypes = strings.Fields("int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool string")
	allTypes = append(strings.Fields("float double bytes E A B"), keyTypes...)
)

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func randomSchema(seed uint64, change *rand.Rand) string {
	r := rand.New(rand.NewPCG(seed, 0))
	g := generator{syntax: pick(r, p2, p3, `edition = "2023"; `), change: change}
	return fmt.Sprintf("%s%s message A {\n%s}\nenum E { Z = 0; P = 1; N = -1; } message B {\n%s}",
		g.syntax, pick(r, "", "package a.b;"), g.body(r, 2), g.body(r, 0))
}

func (g generator) body(r *rand.Rand, depth int) string {
	var text strings.Builder
	for _, n := range r.Perm(12)[:2+r.IntN(4)] {
		seed := r.Uint64()
		if g.change != nil && g.change.IntN(5) == 0 {
			seed = g.change.Uint64()
		}
		fmt.Fprintln(&text, g.declaration(rand.New(rand.NewPCG(seed, 0)), 2*n+1, depth))
	}
	return text.String()
}

// declaration may use the numbers n and n+1.
func (g generator) declaration(r *rand.Rand, n, depth int) string {
	field := func(kind string, n int) string {
		option := pick(r, "", "", " [deprecated = true]", fmt.Sprintf(` [json_name = "j%d"]`, n))
		return fmt.Sprintf("%s f_%d = %d%s; ", kind, n, n, option)
	}
	label := pick(r, "", "", "repeated ")
	if label == "" && (g.syntax == p2 || g.syntax == p3 && r.IntN(2) == 0) {
		label = "optional "
	}
	switch choice := r.IntN(10); {
	case choice == 0:
		return fmt.Sprintf("reserved %d to %d;", n, n+r.IntN(2))
	case choice == 1:
		return field(fmt.Sprintf("map<%s, %s>", pick(r, keyTypes...), pick(r, allTypes...)), n)
	case choice == 2:
		return fmt.Sprintf("oneof o%d { %s%s}", n, field(pick(r, allTypes...), n+1), field(pick(r, allTypes...), n))
	case choice == 3 && depth > 0:
		return fmt.Sprintf("message M%d { %s} %s", n, g.body(r, depth-1), field(fmt.Sprint(label, "M", n), n))
	case choice == 4 && depth > 0 && g.syntax == p2:
		return fmt.Sprintf("%sgroup G%d = %d { %s}", label, n, n, g.body(r, depth-1))
	case choice == 4 && g.syntax != p2 && g.syntax != p3:
		return fmt.Sprintf("%sB f_%d = %d [features.message_encoding = DELIMITED];", label, n, n)
	case choice == 5 && g.syntax == p2:
		return field("required "+pick(r, keyTypes...), n)
	case choice == 6:
		return field(label+pick(r, allTypes...), n) + field(label+pick(r, allTypes...), n+1)
	}
	return field(label+pick(r, allTypes...), n)
}

func randomMessage(r *rand.Rand, d protoreflect.MessageDescriptor, depth int) *dynamicpb.Message {
	m := dynamicpb.NewMessage(d)
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		count := r.IntN(1 + max(0, depth))
		if f.Cardinality() == protoreflect.Required {
			count = 1
		}
		for range count {
			switch {
			case f.IsMap():
				m.Mutable(f).Map().Set(randomValue(r, f.MapKey(), 0).MapKey(), randomValue(r, f.MapValue(), depth))
			case f.IsList():
				m.Mutable(f).List().Append(randomValue(r, f, depth))
			default:
				m.Set(f, randomValue(r, f, depth))
			}
		}
	}
	return m
}

func randomValue(r *rand.Rand, f protoreflect.FieldDescriptor, depth int) protoreflect.Value {
	if f.Message() != nil {
		return protoreflect.ValueOfMessage(randomMessage(r, f.Message(), depth-1))
	}
	n := pick(r, 0, 1, math.MaxUint64, 1<<31, 1<<63, r.Uint64())
	x := pick(r, 0, 0.1, 1e-9, 1e25, math.Inf(-1), r.NormFloat64())
	text := pick(r, "", "a", "\"\\\n\x00", "é<😀>", strings.Repeat("long", 40))
	return protoreflect.ValueOf(map[string]any{
		"int32": int32(n), "sint32": int32(n), "sfixed32": int32(n), "uint32": uint32(n), "fixed32": uint32(n),
		"int64": int64(n), "sint64": int64(n), "sfixed64": int64(n), "uint64": n, "fixed64": n,
		"float": float32(x), "double": x, "string": text, "bytes": []byte(text), "bool": n%2 == 1,
		"enum": protoreflect.EnumNumber(n%4) - 1,
	}[f.Kind().String()])
}

func randomData(t *testing.T, r *rand.Rand, s *parsed) []byte {
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(randomMessage(r, s.file.Messages().Get(0), 3))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func readWithLibrary(t *testing.T, s *parsed, data []byte) *dynamicpb.Message {
	t.Helper()
	m := dynamicpb.NewMessage(s.file.Messages().Get(0))
	if err := (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(data, m); err != nil {
		t.Fatalf("%v in %x of:\n%s", err, data, s.Canonical())
	}
	return m
}

// checkAgainstLibrary compares Decode with Google's library, and returns the JSON.
func checkAgainstLibrary(t *testing.T, s *parsed, data []byte) []byte {
	t.Helper()
	got, err := s.Decode(nil, append([]byte{0}, data...))
	want, libraryErr := protojson.MarshalOptions{
		UseProtoNames: true, EmitDefaultValues: true, Resolver: linker.ResolverFromFile(s.file),
	}.Marshal(readWithLibrary(t, s, data))
	var a, b any
	json.Unmarshal(got, &a)
	// Go's library alone calls a group by the name of its type.
	json.Unmarshal([]byte(groupKey.ReplaceAllString(string(want), `"g$1":`)), &b)
	if (err == nil) != (libraryErr == nil) || err == nil && !reflect.DeepEqual(a, b) {
		t.Fatalf("got  %s, %v\nwant %s, %v\nwith %s", got, err, want, libraryErr, s.Canonical())
	}
	return got
}

var groupKey = regexp.MustCompile(`"G(\d+)":`)

func TestProperty_SchemaSurvivesPrinting(t *testing.T) {
	for seed := range uint64(30 * seedFactor) {
		checkNothingIsLost(t, randomSchema(seed, nil))
	}
}

func TestProperty_CodecAgreesWithLibrary(t *testing.T) {
	for seed := range uint64(50 * seedFactor) {
		r := rand.New(rand.NewPCG(seed, 1))
		s := mustParse(t, randomSchema(seed, nil))
		data := append(randomData(t, r, s), randomData(t, r, s)...) // Two messages in a row are merged.
		encoded := roundTrip(t, s, string(checkAgainstLibrary(t, s, data)), "")[1:]
		want := readWithLibrary(t, s, data)
		if !proto.Equal(readWithLibrary(t, s, encoded), want) || len(encoded) != proto.Size(want) {
			t.Fatalf("seed %d: encoded %x from %v", seed, encoded, want)
		}
	}
}

func TestProperty_CompatibleReaderKeepsData(t *testing.T) {
	passed, exceptions := 0, map[string]int{}
	for seed := range uint64(200 * seedFactor) {
		r := rand.New(rand.NewPCG(seed, 2))
		writer, reader := mustParse(t, randomSchema(seed, nil)), mustParse(t, randomSchema(seed, r))
		if reasons, _ := reader.CheckReads(writer); reasons != nil || reader.Canonical() == writer.Canonical() {
			continue
		}
		passed++
		for range 3 {
			data := randomData(t, r, writer)
			checkAgainstLibrary(t, reader, data)
			c := dataCheck{exceptions: exceptions}
			c.messages(readWithLibrary(t, reader, data), readWithLibrary(t, writer, data))
			if c.lost != nil {
				t.Fatalf("%v lost by:\n%s\nfrom:\n%s", c.lost, reader.Canonical(), writer.Canonical())
			}
		}
	}
	t.Logf("%d changed schemas passed; exceptions: %v", passed, exceptions)
	if passed < 10 {
		t.Error("too few changes were compatible")
	}
}

// dataCheck compares what was read with what was written. The registry's reference lists its exceptions.
type dataCheck struct {
	exceptions map[string]int
	lost       []protoreflect.FullName
}

func (c *dataCheck) messages(got, sent protoreflect.Message) {
	for i := range got.Descriptor().Fields().Len() {
		r := got.Descriptor().Fields().Get(i)
		w := sent.Descriptor().Fields().ByNumber(r.Number())
		isMissing := r.Cardinality() == protoreflect.Required && !got.Has(r)
		switch {
		case isMissing && w != nil:
			c.exceptions["an existing field became required"]++
		case isMissing:
			c.lost = append(c.lost, r.FullName())
		case w == nil || !sent.Has(w):
		case w.IsList() && !r.IsList():
			c.exceptions["a list became a single value"]++
		case w.IsMap() && r.IsMap() && w.MapKey().Kind() != r.MapKey().Kind():
			c.exceptions["a number changed its range"]++
		default:
			c.values(r, elements(r, got.Get(r)), elements(w, sent.Get(w)))
		}
	}
}

func elements(f protoreflect.FieldDescriptor, v protoreflect.Value) map[any]any {
	all := map[any]any{}
	switch {
	case f.IsMap():
		for key, value := range v.Map().Range {
			all[key.Interface()] = value.Interface()
		}
	case f.IsList():
		for i := range v.List().Len() {
			all[i] = v.List().Get(i).Interface()
		}
	default:
		all[0] = v.Interface()
	}
	return all
}

func (c *dataCheck) values(f protoreflect.FieldDescriptor, got, sent map[any]any) {
	for key, value := range sent {
		m, isMessage := value.(protoreflect.Message)
		want, have := plain(value), plain(got[key])
		fitsAllTypes := want == "0" || want == "1"
		_, isNumber := new(big.Int).SetString(want, 10)
		switch {
		case isMessage && got[key] != nil:
			c.messages(got[key].(protoreflect.Message), m)
		case want == have:
		case isNumber && !fitsAllTypes && got[key] != nil && reflect.TypeOf(value) != reflect.TypeOf(got[key]):
			c.exceptions["a number changed its range"]++
		default:
			c.lost = append(c.lost, f.FullName())
		}
	}
}

func plain(value any) string {
	switch v := value.(type) {
	case []byte:
		return string(v)
	case bool:
		return map[bool]string{false: "0", true: "1"}[v]
	}
	return fmt.Sprint(value)
}
