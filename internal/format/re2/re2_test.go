package re2

import (
	"fmt"
	"strings"
	"testing"
)

func TestCompileFullMatch(t *testing.T) {
	for _, c := range []struct{ expr, match, mismatch string }{
		{"a|bc", "bc", "abc"},
		{`\Qa.`, "a.", "ab"},
		{`\Qa)\`, `a)\`, "a)"},
		{`(?m)a$`, "a", "a\n"},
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

func listOf(format string, n int) string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf(format, i*7919)
	}
	return strings.Join(names, "|")
}

func TestCompileLimitedAcceptsLongLists(t *testing.T) {
	for expr, match := range map[string]string{
		listOf(`%d\.orders\.customer-table`, 1000): "7919.orders.customer-table",
		listOf(`(.*-%d-v\d+)`, 1000):               "eu-7919-v2",
		listOf(`%d`, 3000):                         "7919",
		`(?i)[a-z0-9._-]{1,249}|\pL+|[à-ÿ]`:        "Orders",
		`((a{1000}){0}){1000}b`:                    "b",
	} {
		if re, err := CompileLimited(expr); err != nil || !re.MatchString(match) {
			t.Errorf("CompileLimited(%.40q) = %v; want an expression that matches %q", expr, err, match)
		}
	}
}

func TestCompileLimitedRefusesExpensiveExpressions(t *testing.T) {
	for expr, want := range map[string]string{
		strings.Repeat(`(a{1000}b|)`, 2900):            "the limit is 100000",
		strings.Repeat(`((ab){1,30}){30,}`, 100):       "the limit is 100000",
		strings.Repeat(`.*`, 16_000):                   "the limit is 100000",
		strings.Repeat(`a`, 40_000):                    "32767 bytes",
		strings.Repeat(`\pL`, 10_000):                  "500 Unicode classes",
		`(?si)` + strings.Repeat(`[B-\x{1e942}]`, 100): "10 ranges",
		strings.Repeat("(?i:[B-\U0001e942])", 100):     "10 ranges",
		`(`: "missing closing )",
	} {
		if _, err := CompileLimited(expr); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("CompileLimited(%.40q) = %v; want an error with %q", expr, err, want)
		}
	}
}
