package avro

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/registry/schema"
	"github.com/kalda/kalda/internal/testing/schemagen"
)

func TestDecodeFields_WritesOnlyTheNamedFields(t *testing.T) {
	const payload = "\x02\x04\x06"
	flat := record("R", `"int"`, `"int"`, `"int"`)
	for _, c := range []struct{ schema, names, want string }{
		{flat, "", `{"a":1,"b":2,"c":3}`},
		{flat, "b", `{"b":2}`},
		{flat, "c a c", `{"a":1,"c":3}`},
		{flat, "z", `{}`},
		{record("R", record("S", `"int"`, `"int"`), `"int"`), "a", `{"a":{"a":1,"b":2}}`},
		{`["null",` + record("S", `"int"`, `"int"`) + `]`, "a", `{"a":2,"b":3}`},
	} {
		s := mustParse(t, c.schema).(*parsed)
		got, err := s.DecodeFields([]byte("x"), []byte(payload), strings.Fields(c.names))
		if err != nil || string(got) != "x"+c.want {
			t.Errorf("DecodeFields(%q) of %s = %s, %v; want x%s", c.names, c.schema, got, err, c.want)
		}
	}
}

func TestDecodeFields_ChecksAndBoundsSkippedValues(t *testing.T) {
	const wide = `{"type":"bytes","logicalType":"decimal","precision":900,"scale":900}`
	for _, c := range [][3]string{
		{`{"type":"array","items":"null"}`, "feffffff0f00", "limit exceeded"},
		{`{"type":"array","items":` + record("Empty") + `}`, "feffffff0f00", "limit exceeded"},
		{`{"type":"array","items":` + wide + `}`, "8008" + strings.Repeat("0201", 512) + "00", "limit exceeded"},
		{doubling(60, record("Empty"), ""), "", "limit exceeded"},
		{`["null","Outer"]`, strings.Repeat("02", 5000), "limit exceeded"},
		{money, "00", "$.a: a decimal has 0 bytes"},
		{`"boolean"`, "02", "$.a: the byte 2 is not a boolean"},
		{intMap, "0202618080808010", "$.a[0]: an integer has more than 32 bits"},
		{`"int"`, "000000", "2 bytes follow"},
	} {
		payload, _ := hex.DecodeString(c[1])
		_, err := mustParse(t, record("Outer", c[0])).(*parsed).DecodeFields(nil, payload, []string{"z"})
		wantError(t, err, c[2])
	}
}

// compareWithDecode checks that DecodeFields gives the fields that Decode gives, or the same error.
func compareWithDecode(t *testing.T, s *parsed, payload []byte, names []string) {
	t.Helper()
	whole, wantErr := s.Decode(nil, payload)
	partial, err := s.DecodeFields(nil, payload, names)
	if errors.Is(wantErr, schema.ErrLimit) {
		return // Skipped values count less, so any outcome is right.
	}
	if fmt.Sprint(err) != fmt.Sprint(wantErr) {
		t.Fatalf("DecodeFields(%x, %q) of %s fails with %v; want %v", payload, names, s.Canonical(), err, wantErr)
	}
	if err != nil || bytes.Equal(partial, whole) {
		return
	}
	var got, want map[string]json.RawMessage
	err = errors.Join(json.Unmarshal(partial, &got), json.Unmarshal(whole, &want))
	maps.DeleteFunc(want, func(name string, _ json.RawMessage) bool { return !slices.Contains(names, name) })
	if err != nil || !maps.EqualFunc(got, want, slices.Equal) {
		t.Fatalf("DecodeFields(%x, %q) = %s, %v; want those fields of %s", payload, names, partial, err, whole)
	}
}

func TestProperty_DecodeFieldsAgreesWithDecode(t *testing.T) {
	r, checked := rand.New(rand.NewPCG(1, 1)), 0
	for seed := range uint64(500) {
		s, err := Parse(schema.Source{Text: record("Outer", `"long"`, schemagen.Avro(seed, 0), `"string"`)})
		if err != nil {
			continue
		}
		checked++
		for _, names := range [][]string{{"a"}, {"b"}, {"a", "c"}, {"z"}} {
			payload := appendRandom(nil, s.(*parsed).root, r)
			compareWithDecode(t, s.(*parsed), payload, names)
			compareWithDecode(t, s.(*parsed), payload[:r.IntN(len(payload))], names)
			payload[r.IntN(len(payload))] = byte(r.Int())
			compareWithDecode(t, s.(*parsed), payload, names)
		}
	}
	if checked < 200 {
		t.Errorf("%d schemas were checked; want at least 200", checked)
	}
}

func FuzzDecodeFields(f *testing.F) {
	for _, c := range examples {
		payload, _ := hex.DecodeString(c.hex + "02")
		f.Add(record("Outer", c.schema, `"int"`), payload, "b")
	}
	f.Fuzz(func(t *testing.T, text string, payload []byte, name string) {
		if s, err := Parse(schema.Source{Text: text, Stored: true}); err == nil {
			compareWithDecode(t, s.(*parsed), payload, []string{name})
		}
	})
}
