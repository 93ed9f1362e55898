package jsonpath

import (
	"encoding/json"
	"strings"
	"testing"
)

var claims = map[string]any{
	"a": "x", "fraction": json.Number("1.50"), "odd": []any{"[x]", "$.y"},
	"object": map[string]any{"list": []any{nil, true, json.Number("1"), []any{}}},
}

var unsupported = []string{
	"", "@", "@..a", "@.*", "@.a[0] == 1", "@.a[?(@.b)]", "@.a.length() > 1", "$.a", "@['a','b']", "@.a&&@.b",
	"!@.a == 'x'", "['x'] == @.a", `@.a in ['\\']`, `@.a == '\u0078'`, "@.a === 'x'", "@.a =~ /(/",
	"@.a =~ /x/x", "@.a\t== 'x'", "@.a == {}", "true", "@.a) || (@.b",
}

func TestUnsupportedSyntaxIsAnError(t *testing.T) {
	for _, text := range append(unsupported, strings.Repeat("!", maxLength)+"@.a") {
		if _, err := ParseFilter(text); err == nil {
			t.Errorf("the filter %.40q parses", text)
		}
	}
	for _, text := range []string{"", "$", "$..a", "['a'][*]", "['a'][-1]", "[a]", `$.concat($.a, ":")`} {
		if _, err := ParsePath(text); err == nil {
			t.Errorf("the path %q parses", text)
		}
	}
}

func TestAnUnknownResultRefusesEvenIfNegated(t *testing.T) {
	for _, text := range []string{"'1.5' == @.fraction", "'[x]' in @.odd", "@.odd =~ /.+y/"} {
		for _, text := range []string{text, "!(" + text + ")"} {
			if f, err := ParseFilter(text); err != nil || f.Matches(claims) {
				t.Errorf("%s matches, or fails with %v", text, err)
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range unsupported {
		f.Add(text)
	}
	f.Add(`!(@.odd anyof ['a', 1]) && @.fraction >= 1.5 || @.object.list contains null || @.a =~ /X/i`)
	f.Add(`['object'].list[3][0]`)
	f.Fuzz(func(t *testing.T, text string) {
		if path, err := ParsePath(text); err == nil {
			path.Lookup(claims)
		}
		filter, err := ParseFilter(text)
		negated, negatedErr := ParseFilter("!(" + text + ")")
		if err == nil && negatedErr == nil && filter.Matches(claims) && negated.Matches(claims) {
			t.Error("the filter and its negation both match")
		}
	})
}
