package avro

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"
)

const (
	money     = `{"type":"bytes","logicalType":"decimal","precision":25,"scale":2}`
	timestamp = `{"type":"long","logicalType":"timestamp-millis"}`
	intMap    = `{"type":"map","values":"int"}`
)

type example struct{ schema, json, hex string }

// examples hold in both directions.
var examples = []example{
	{`"long"`, "9223372036854775807", "feffffffffffffffff01"},
	{`"float"`, "0.1", "cdcccc3d"},
	{`"double"`, `"-Infinity"`, "000000000000f0ff"},
	{`"string"`, `"é\n"`, "06c3a90a"},
	{`"bytes"`, `"a\u00FF"`, "61ff"},
	{`"bytes"`, `""`, ""},
	{`["null","bytes"]`, `"a"`, "020261"},
	{record("R", money), `{"a":1.28}`, "040080"},
	{`{"type":"enum","name":"E","symbols":["A","B"]}`, `"B"`, "02"},
	{`{"type":"array","items":"boolean"}`, "[true,false]", "04010000"},
	{money, "-0.05", "fb"},
	{money, "-1.28", "80"},
	{money, "1.28", "0080"},
	{money, "-184467440737095516.16", "ff0000000000000000"},
	{`{"type":"fixed","name":"F","size":3,"logicalType":"decimal","precision":4}`, "-2", "fffffe"},
	{timestamp, `"1969-12-31T23:59:59.999Z"`, "01"},
	{`{"type":"int","logicalType":"date"}`, `"1969-12-31"`, "01"},
	{`{"type":"int","logicalType":"time-millis"}`, `"00:00:00.001"`, "02"},
	{`{"type":"int","logicalType":"time-millis"}`, "-1", "01"},
	{`{"type":"long","logicalType":"local-timestamp-nanos"}`, `"1677-09-21T00:12:43.145224192"`, "ffffffffffffffffff01"},
	{`{"type":"fixed","name":"F","size":16,"logicalType":"uuid"}`, `"00010203-0405-0607-0809-0a0b0c0d0e0f"`, "000102030405060708090a0b0c0d0e0f"},
	{`{"type":"fixed","name":"F","size":12,"logicalType":"duration"}`, `{"months":1,"days":2,"milliseconds":3}`, "010000000200000003000000"},
	{`["null","string","int"]`, "1", "0402"},
	{`["null","int","long"]`, `{"long":1}`, "0402"},
	{`["null","float"]`, `"NaN"`, "020000c07f"},
	{`["float","string"]`, `{"float":"NaN"}`, "000000c07f"},
	{`["float","string"]`, `"NaN"`, "02064e614e"},
	{`["double",` + timestamp + `]`, `{"long":9223372036854775807}`, "02feffffffffffffffff01"},
	{`["int",` + intMap + `]`, `{"a":1}`, "020202610200"},
	{`["int",` + intMap + `]`, `{"map":{"int":1}}`, "020206696e740200"},
	{record("R", `["null","R"]`), `{"a":{"a":null}}`, "0200"},
	{record("a", `["null","a"]`), `{"a":{"a":{"a":null}}}`, "0200"},
}

func TestDecode_WritesReadableJSON(t *testing.T) {
	for _, c := range append([]example{
		{intMap, `{"a":1,"b":2}`, "01060261020202620400"},
		{`"string"`, "\"\uFFFD\"", "02ff"},
	}, examples...) {
		payload, _ := hex.DecodeString(c.hex)
		if got, err := mustParse(t, c.schema).Decode([]byte("x"), payload); string(got) != "x"+c.json {
			t.Errorf("%v: got %s, %v", c, got, err)
		}
	}
}

func TestEncode_TakesEachForm(t *testing.T) {
	for _, c := range append([]example{
		{`["null","string"]`, `{"string":"a"}`, "020261"},
		{`["int","long"]`, "2147483648", "028080808010"},
		{`["null",` + record("n.R", `"int"`) + `]`, `{"n.R":{"a":1}}`, "0202"},
		{`["null",` + timestamp + `]`, "1", "0202"},
		{timestamp, `"1970-01-01T01:00:00+01:00"`, "00"},
		{money, `"1e-1"`, "0a"},
		{record("R", `["null","int"],"default":1`, money+`,"default":"1"`), "{}", "02020231"},
	}, examples...) {
		got, err := mustParse(t, c.schema).Encode([]byte{7}, []byte(c.json), "")
		if hex.EncodeToString(got) != "07"+c.hex {
			t.Errorf("%v: got %x, %v", c, got, err)
		}
	}
}

func TestEncode_TakesTheBranchThatKeepsTheNumber(t *testing.T) {
	twins := "[" + record("F", `["null","float"]`) + "," + record("G", `"float"`) + "," +
		record("D", `"double"`) + "]"
	for _, c := range [][3]string{
		{`["null","int","long","float","double","string"]`, "1234567.89", `{"double":1234567.89}`},
		{`["null","double","long"]`, "9007199254740993", `{"long":9007199254740993}`},
		{`["double","long"]`, "1234567890123456800", `{"long":1234567890123456800}`},
		{`["float","int"]`, "16777217", `{"int":16777217}`},
		{`["float","double"]`, "0.5", `{"float":0.5}`},
		{`["float","double"]`, "0.1", `{"double":0.1}`},
		{`["double","float"]`, "0.1", `{"double":0.1}`},
		{`["float","double"]`, "1e-60", `{"double":1e-60}`},
		{`["double",` + money + `]`, "19.99", `{"bytes":19.99}`},
		{`["float",` + timestamp + `]`, "123456790", "123456790"},
		{`["null","float"]`, "0.1", "0.1"},
		{`["null","double"]`, "0.10000000000000001", "0.1"},
		{twins, `{"a":1234567.89}`, `{"D":{"a":1234567.89}}`},
		{twins, `{"a":0.1}`, `{"D":{"a":0.1}}`},
		// The user or the schema has chosen the type.
		{`["null","float"]`, "3.14159265359", "3.1415927"},
		{`["null","string","double"]`, "3.14159265358979323846", "3.141592653589793"},
		{`["float","double"]`, `{"float":16777217}`, `{"float":16777216}`},
		{`["null",` + record("R", `"float"`) + `]`, `{"a":16777217}`, `{"a":16777216}`},
		{record("R", `["float","double"],"default":0.1`), "{}", `{"a":{"float":0.1}}`},
	} {
		s := mustParse(t, c[0])
		payload, err := s.Encode(nil, []byte(c[1]), "")
		if got, _ := s.Decode(nil, payload); err != nil || string(got) != c[2] {
			t.Errorf("%v: got %s, %v", c, got, err)
		}
	}
}

func TestEncode_NamesWhatIsWrong(t *testing.T) {
	list := record("R", `{"type":"array","items":["null",`+record("S", `"int"`)+`]}`)
	twins := record("A", `["A",`+record("B", `["A","B"]`)+`]`)
	for _, c := range [][3]string{
		{list, `{"a":[null,{"a":"1"}]}`, `$.a[1].a: expected int, found "1"`},
		{list, `{"a":[{"a":2147483648}]}`, "$.a[0].a: expected int, found 2147483648"},
		{list, `{"a":[],"z":1}`, "$.z: record R has no such field"},
		{list, `{"a":[1]}`, "$.a[0]: expected union [null, S], found 1"},
		{list, `{}`, "$.a: the field is missing"},
		{money, "0.001", "does not fit a decimal"},
		{money, "1e999999", "expected a decimal"},
		{timestamp, `"2020-01-01T00:00:00.0001Z"`, "cannot hold"},
		{`{"type":"long","logicalType":"timestamp-nanos"}`, `"9000-01-01T00:00:00Z"`, "cannot hold"},
		{timestamp, `"2020-01-01T00:00:00.0000000001Z"`, "cannot hold"},
		{`["int","float"]`, "3000000001", `write {"float": value} to round it`},
		{`["long","double"]`, "9223372036854775809", "without rounding"},
		{`["float",` + timestamp + `]`, "1700000000001", "without rounding"},
		{`["float","double"]`, "1e-9999", "without rounding"},
		{"[" + record("F", `"float"`) + "," + record("G", `"float"`) + "]", `{"a":16777217}`, "without rounding"},
		{`"float"`, "1e39", "too large"},
		{`"bytes"`, `"日"`, "U+00FF"},
		{twins, strings.Repeat(`{"a":`, 60) + "1" + strings.Repeat("}", 60), "limit exceeded"},
	} {
		_, err := mustParse(t, c[0]).Encode(nil, []byte(c[1]), "")
		wantError(t, err, c[2])
	}
}

func TestDecode_RefusesBadPayloads(t *testing.T) {
	for _, c := range [][3]string{
		{`{"type":"array","items":"null"}`, "feffffff0f00", "limit exceeded"},
		{record("R", `"R"`), "", "limit exceeded"},
		{record("R", `["null","R"]`), strings.Repeat("02", 5000), "limit exceeded"},
		{doubling(60, `"null"`, ""), "", "limit exceeded"},
		{record("R", `"string"`), "feffffff0f", "$.a: the value takes 2147483647 bytes"},
		{`"string"`, "01", "takes -1 bytes"},
		{`["null"]`, "02", "the index 1 is outside"},
		{`"int"`, "8080808010", "more than 32 bits"},
		{`"int"`, "80", "ends too early"},
		{`"int"`, "000000", "2 bytes follow"},
	} {
		payload, _ := hex.DecodeString(c[1])
		_, err := mustParse(t, c[0]).Decode(nil, payload)
		wantError(t, err, c[2])
	}
}

func BenchmarkDecode(b *testing.B) {
	line := record("Line", `"string"`, `"int"`, money)
	s := mustParse(b, record("Order", `"long"`, `"string"`, `["null","string"]`, timestamp, `"double"`,
		`{"type":"array","items":`+line+`}`, `"string"`, `"boolean"`))
	payload, err := s.Encode(nil, fmt.Appendf(nil, `{"a":123456789,"b":"6f1c2d3e-aaaa-bbbb-cccc-0123456789ab",
		"c":"someone@example.org","d":1767225600123,"e":52.5167,"f":[%[1]s,%[1]s,%[1]s],
		"g":"Please leave the parcel with the neighbor on the second floor.","h":true}`,
		`{"a":"SKU-0012345-BLUE","b":3,"c":19.99}`), "")
	var out []byte
	b.SetBytes(int64(len(payload)))
	b.ReportAllocs()
	for b.Loop() && err == nil {
		out, err = s.Decode(out[:0], payload)
	}
	if err != nil {
		b.Fatal(err)
	}
}
