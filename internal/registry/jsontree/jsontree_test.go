package jsontree

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/kalda/kalda/internal/registry/schema"
)

func TestParse_NamesThePlaceOfAnError(t *testing.T) {
	for text, want := range map[string]string{
		"":                                    "line 1, column 1: expected a JSON value, but the text ends",
		"{\n\"é\": 1,}":                       "line 2, column 8: expected a key",
		"[1 2]":                               "column 4: expected ',' or ']'",
		`["a\`:                                "column 2: the string has no closing quote",
		"/**/1":                               "column 1: expected a JSON value",
		strings.Repeat("[", 2000):             "limit exceeded: more than 1000 levels",
		"[" + strings.Repeat("1,", maxValues): "limit exceeded: more than 500000 values",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: got %v, want %q", text, err, want)
		}
	}
}

func TestParse_RepeatedKeyKeepsItsPlace(t *testing.T) {
	for _, keys := range []string{"a", "abcdefghijklmnopqrst"} {
		others := `"` + strings.Join(strings.Split(keys, ""), `":0,"`) + `":0`
		v, err := ParseWithComments(`{"z":1, // first` + "\n" + others + `,/* again */"z":2}`)
		if err != nil {
			t.Fatal(err)
		}
		if got := string(Format{}.Append(nil, v)); got != `{"z":2,`+others+"}" {
			t.Error(got)
		}
	}
}

func TestAppendString_HandlesEachByteAtEachPosition(t *testing.T) {
	for i := range 20 * 256 {
		text := []byte("twenty bytes of text")
		text[i/256] = byte(i)
		var got string
		quoted := AppendString(nil, text)
		err := json.Unmarshal(quoted, &got)
		if err != nil || !utf8.Valid(quoted) || got != strings.ToValidUTF8(string(text), "\uFFFD") {
			t.Fatalf("%q became %q: %v", text, quoted, err)
		}
	}
}

// FuzzParse compares the parser and the printer with encoding/json.
func FuzzParse(f *testing.F) {
	f.Add(`{"b":[1,-2.5e3,null,true],"a":"\u00e9\n\ud83d\ude00\u0001","b":{}}`)
	f.Fuzz(func(t *testing.T, text string) {
		v, err := Parse(text)
		valid := json.Valid([]byte(text)) && utf8.ValidString(text)
		if valid != (err == nil) && !errors.Is(err, schema.ErrLimit) {
			t.Fatalf("valid: %v, error: %v", valid, err)
		}
		var want, got any
		if err != nil || json.Unmarshal([]byte(text), &want) != nil {
			return
		}
		printed := Format{SortKeys: true}.Append(nil, v)
		if err := json.Unmarshal(printed, &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("printed as %s: %v", printed, err)
		}
	})
}
