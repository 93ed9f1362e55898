//go:build long

package jsonschema

import (
	"strings"
	"testing"
)

func TestEncode_Validates(t *testing.T) {
	exponential := doubling(`{"type":"integer"}`)
	for _, c := range [][3]string{
		{`{"required":["a"]}`, "{}", "$: missing property 'a'"},
		{`{"additionalProperties":false}`, `{"z":1}`, "'z' not allowed"},
		{`{"propertyNames":{"maxLength":1}}`, `{"zz":1}`, "'zz'"},
		{`{"maximum":9007199254740992}`, "9007199254740993", "maximum"},
		{`{"minimum":1,"exclusiveMinimum":true}`, "1", "exclusiveMinimum"},
		{`{"type":"string","examples":"a","minLength":-1}`, "1", "want string"},
		{`{"enum":[]}`, "1", "'not' failed"},
		{`{"$ref":"#/$defs/a","definitions":{"a":{"type":"string"},"unused":{"type":"text"}}}`, "1", "want string"},
		{`{"items":[{"$id":"urn:x"},{"$id":"urn:x","type":["string","string"]}]}`, "[1,1]", "want string"},
		{`{"format":"date"}`, `"today"`, "not valid date"},
		{`{"pattern":"^(?=.*\\d)(?!a)\\p{L}"}`, `"é1"`, ""},
		{`{"pattern":"^(?=.*\\d)(?!a)\\p{L}"}`, `"a1"`, "does not match"},
		{`{"pattern":"\\p{Alpha}++"}`, `"1a1"`, ""},
		{`{"pattern":"^[\\w-.]+[^]$"}`, `"a-.!"`, ""},
		{`{"pattern":"^(a+)+$"}`, `"` + strings.Repeat("a", 80) + `!"`, "limit exceeded"},
		{`{"$ref":"#/$defs/d30","$defs":{` + exponential + `}}`, "1", "limit exceeded"},
		{`{` + modern + `,"$ref":"list","$defs":{` + exponential + `,
			"item":{"$dynamicAnchor":"T","$ref":"#/$defs/d30"},
			"list":{"$id":"list","items":{"$dynamicRef":"#T"},"$defs":{"t":{"$dynamicAnchor":"T"}}}}}`, "[1]", "limit exceeded"},
	} {
		wantError(t, validate(mustParse(t, c[0]), c[1]), c[2])
	}
}
