package re2

import "testing"

func TestCompileFullMatch(t *testing.T) {
	for _, c := range []struct{ expr, match, mismatch string }{
		{"a|bc", "bc", "abc"},
		{`\Qa.`, "a.", "ab"},
		{"(?i)a.*", "Ab", "ba"},
	} {
		re, err := CompileFullMatch(c.expr)
		if err != nil || !re.MatchString(c.match) || re.MatchString(c.mismatch) {
			t.Errorf("%s compiles to %v, %v", c.expr, re, err)
		}
	}
	for _, expr := range []string{"(", "a)|(b", "a(?=b)"} {
		if _, err := CompileFullMatch(expr); err == nil {
			t.Errorf("%s compiles", expr)
		}
	}
}
