package protobuf

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kalda/kalda/internal/registry/schema"
)

const order = `{"id":"1234567890123","customer":"Ann Example <ann@example.com>","lines":[` +
	`{"sku":"SKU-000123-BLUE","count":2,"price":19.99},{"sku":"SKU-000456-GREEN","count":1,"price":5}],` +
	`"labels":{"channel":"web","region":"eu-north"},"at":"2030-01-31T12:00:00.250Z"}`

var standardValues = []string{
	`{"order":` + order + `}`,
	`{"at":"0001-01-01T00:00:00Z","took":"-0.000001s","mask":"a.fooBar,b","count":"0","small_number":0}`,
	`{"at":"1969-12-31T23:59:59.000000001Z","took":"1000s","mask":"","value":null}`,
	`{"value":{"a":[1.5,"x",null,false,{}],"b":[]}}`,
	`{"any":{"@type":"t/demo.Known","a":""},"b":{"any":{"@type":"t/demo.Known"}}}`,
	`{"any":{"@type":"t/google.protobuf.Duration","value":"1.500s"}}`,
}

func roundTrip(t testing.TB, s *parsed, value, messageName string) []byte {
	t.Helper()
	payload, err := s.Encode(nil, []byte(value), messageName)
	if err != nil {
		t.Fatalf("%s: %v", value, err)
	}
	if got, err := s.Decode([]byte("x,"), payload); string(got) != "x,"+value {
		t.Fatalf("got %s, %v, want %s", got, err, value)
	}
	return payload
}

func TestWellKnownTypes(t *testing.T) {
	s := mustParse(t, sample(t, "proto3.proto"))
	for _, value := range standardValues {
		checkAgainstLibrary(t, s, roundTrip(t, s, value, "")[1:])
	}
	roundTrip(t, s, `{"at":{"seconds":"1","nanos":-1},"took":{"seconds":"-1","nanos":1},"mask":{"paths":["A"]},`+
		`"any":{"type_url":"t/Unknown","value":"CAE="}}`, "")
}

func TestIndexPaths(t *testing.T) {
	s := mustParse(t, sample(t, "proto2.proto"))
	if got := roundTrip(t, s, `{"n":1}`, "Order.Second.Deep"); !bytes.Equal(got, []byte{6, 0, 6, 0, 8, 1}) {
		t.Errorf("got %v", got)
	}
	roundTrip(t, s, `{"weights":["NaN"],"by_name":{},"part":{"size":"BIG"},"[shop.v1.note]":"AA=="}`, "shop.v1.Rule")
	s = mustParse(t, p3+"message A { map<int32, A> m = 1; message B { int32 n = 1; } }")
	for _, index := range []byte{0, 2} { // without and with the map's entry type
		if got, err := s.Decode(nil, []byte{4, 0, index}); string(got) != `{"n":0}` {
			t.Errorf("got %s, %v", got, err)
		}
	}
}

func TestDecode_WithoutIndexPath(t *testing.T) {
	s := mustParse(t, p3+"message A { int32 n = 1; string s = 2; } message B {}")
	for payload, want := range map[string]string{
		"\x08\x02":             `{"n":2,"s":""}`,
		"\x12\x01x":            `{"n":0,"s":"x"}`,
		"\x04\x02\x00\x08\x02": "", // A wrong path is not taken for a field.
	} {
		if got, err := s.Decode(nil, []byte(payload)); string(got) != want {
			t.Errorf("%q: got %s, %v", payload, got, err)
		}
	}
}

func TestEncode_SpellingsAndErrors(t *testing.T) {
	s := mustParse(t, sample(t, "proto3.proto"))
	for _, c := range [][2]string{
		{`{"smallNumber":1.0e1,"a":null}`, "[0 56 10] <nil>"},
		{`{"order":{"id":0,"customer":""},"count":3}`, "[0 42 2 8 3 82 0] <nil>"},
		{`{"small_number":-1}`, "$.small_number: expected a value of type uint32, but found -1"},
		{`{"small_number":4294967296}`, "expected"},
		{`{"small_number":1,"smallNumber":1}`, "given twice"},
		{`{"order":{"lines":[{"count":1.5}]}}`, "$.order.lines[0].count: expected"},
		{`{"value":9007199254740993}`, "expected a value of type double"},
		{`{"value":1e-999}`, "expected a value of type double"},
		{`{"value":[9007199254740992,0.1,-0e5,100000000000000000000000]}`, "<nil>"},
		{`{"at":"2030-01-31T12:00:00.0000000001Z"}`, "expected a time"},
		{`{"at":"2030-01-31T12:00:00.0000000010+01:00"}`, "<nil>"},
		{`{"typo":1}`, `demo.Known has no field "typo"`},
		{`{"a":"","b":{}}`, "same oneof"},
		{`{"at":5}`, "expected a time"},
		{`{"any":{"@type":"t/X"}}`, "have the type"},
		{`{} {}`, "line 1, column 4"},
		{strings.Repeat(`{"b":`, 200) + "{}" + strings.Repeat("}", 200), "limit exceeded"},
	} {
		if got := fmt.Sprint(s.Encode(nil, []byte(c[0]), "")); !strings.Contains(got, c[1]) {
			t.Errorf("%s: got %s, want %s", c[0], got, c[1])
		}
	}
}

func TestDecode_Errors(t *testing.T) {
	s := mustParse(t, p3+"message A { A a = 1; }")
	for _, payload := range []string{"", "\x01", "\x02\x02", "\x04\x00", "\x00\x00", "\x00\x0a\x05", "\x00\x0c"} {
		if got, err := s.Decode([]byte("x"), []byte(payload)); err == nil || string(got) != "x" {
			t.Errorf("%q: got %s, %v", payload, got, err)
		}
	}
	var deep []byte
	for range maxDepth {
		deep = protowire.AppendBytes([]byte{10}, deep)
	}
	merged := protowire.AppendBytes([]byte{18}, make([]byte, 1<<20))
	for range 70 {
		merged = protowire.AppendBytes([]byte{10, 0, 10}, merged)
	}
	for _, data := range [][]byte{deep, merged, bytes.Repeat([]byte{10, 0}, maxOpenItems+1)} {
		if _, err := s.Decode(nil, append([]byte{0}, data...)); !errors.Is(err, schema.ErrLimit) {
			t.Errorf("got %v", err)
		}
	}
}

func FuzzCodec(f *testing.F) {
	var schemas []*parsed
	for _, name := range samples {
		schemas = append(schemas, mustParse(f, sample(f, name)))
	}
	for _, value := range standardValues {
		f.Add([]byte(value))
		f.Add(roundTrip(f, schemas[1], value, ""))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		for _, s := range schemas {
			payload, encodeErr := s.Encode(nil, input, "")
			if encodeErr != nil {
				payload = input
			}
			value, err := s.Decode(nil, payload)
			if err != nil {
				continue
			}
			m, _, _ := s.splitPayload(payload)
			if _, err := s.Encode(nil, value, string(m.descriptor.FullName())); err != nil || !json.Valid(value) {
				t.Fatalf("Encode(%s) = %v; want valid JSON from Decode, and nil", value, err)
			}
		}
	})
}

func BenchmarkDecode(b *testing.B) {
	s := mustParse(b, sample(b, "proto3.proto"))
	payload := roundTrip(b, s, order, "Order")
	b.SetBytes(int64(len(payload)))
	b.ReportAllocs()
	var out []byte
	for b.Loop() {
		out, _ = s.Decode(out[:0], payload)
	}
}
