package opt

import "testing"

func TestMatcher(t *testing.T) {
	spec := &Spec{Flags: []Flag{Value("topics", "regex", "")}}
	for _, c := range []struct{ value, match, mismatch string }{
		{"a,b", "b", "ab"},
		{"a, b.*", "bc", "ac"},
		{"a{1,2},b", "aa", "aaa"},
		{"a[,b]", "a,", "a|"},
		{`a\,b`, "a,b", "b"},
	} {
		o, err := spec.Parse([]string{"--topics", c.value})
		if err != nil {
			t.Fatal(err)
		}
		matches, err := o.Matcher("topics")
		if err != nil || !matches(c.match) || matches(c.mismatch) {
			t.Errorf("%+v does not hold: %v", c, err)
		}
	}
}
