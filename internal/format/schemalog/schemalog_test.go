package schemalog

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestKey_Spelling(t *testing.T) {
	for stored, want := range map[string]string{
		`{"subject":"a<","version":2,"magic":0,"keytype":"SCHEMA"}`: `{"keytype":"SCHEMA","subject":"a<","version":2,"magic":1}`,
		`{"keytype":"CONFIG","subject":null,"magic":0}`:             `{"keytype":"CONFIG","magic":0}`,
		`{"kaldaRetiredId":7,"context":".","keytype":"NOOP"}`:       `{"keytype":"NOOP","context":".","kaldaRetiredId":7,"magic":0}`,
	} {
		if key, err := DecodeKey([]byte(stored)); err != nil || string(key.Encode()) != want {
			t.Errorf("%s becomes %s, %v", stored, key.Encode(), err)
		}
	}
}

const stored = `{"subject":"a","version":2,"id":7,"schemaType":"JSON","references":[{"name":"n","subject":"b","version":1}],"metadata":{"properties":{"k":"v"}},"schema":"{\"a\":\"\\\\é\r\"}","deleted":false,"ts":1,"future":{"x":["}",null]}}`

func TestSchema_KeepsUnknownFields(t *testing.T) {
	s, err := DecodeSchema([]byte(stored))
	if err != nil || string(s.Record().Value) != stored {
		t.Fatalf("DecodeSchema() = %+v, %v; want a schema that encodes to %s", s, err, stored)
	}
}

func TestEachField_AgreesWithPackageJSON(t *testing.T) {
	for i := range len(stored) {
		for _, other := range []string{"", " ", "\n", `"`, `\`, ",", ":", "{", "}", "[", "]"} {
			for _, text := range []string{stored[:i] + other, stored[:i] + other + stored[i:], stored[:i] + other + stored[i+1:]} {
				err := eachField([]byte(text), func(_, value []byte) error { return json.Unmarshal(value, new(any)) })
				_, schemaErr := DecodeSchema([]byte(text))
				valid := json.Valid([]byte(text)) && text != "{}"
				if (err == nil) != valid || schemaErr == nil && !valid {
					t.Fatalf("%q: eachField() = %v, DecodeSchema() = %v; want eachField to succeed: %t, and DecodeSchema to fail if it does not",
						text, err, schemaErr, valid)
				}
			}
		}
	}
}

func FuzzRecord(f *testing.F) {
	f.Add([]byte(stored))
	f.Add([]byte(` { "version" : 1, "schema" : "\"\\\n\t", "ruleSet" : {"a":null}, "md5":"AAECAwQFBgcICQoLDA0ODw==" } `))
	f.Fuzz(func(t *testing.T, data []byte) {
		if key, err := DecodeKey(data); err == nil {
			if again, _ := DecodeKey(key.Encode()); again != key {
				t.Errorf("%+v becomes %+v", key, again)
			}
		}
		var fast, slow string
		valid := json.Unmarshal(data, &slow) == nil
		if err := decodeString(data, &fast); (err == nil) != valid || fast != slow {
			t.Errorf("%q, %v; want %q", fast, err, slow)
		}
		s, err := DecodeSchema(data)
		if err != nil {
			return
		}
		again, err := DecodeSchema(s.Record().Value)
		if err != nil || !again.Equal(&s.Body) || again.GUID() != s.GUID() || !reflect.DeepEqual(again.Record(), s.Record()) {
			t.Errorf("%+v becomes %+v, %v", s, again, err)
		}
	})
}
