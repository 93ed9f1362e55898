package pages

import (
	"strings"
	"testing"
)

func TestDiffLines(t *testing.T) {
	many := func(s string) string { return strings.Repeat(s, 2000) }
	for _, c := range [][3]string{
		{"abc", "abc", "abc"},
		{"", "ab", "+a+b"},
		{many("a"), many("a") + "b", "aaaaaaaa1,984 unchanged linesaaaaaaaa+b"},
		{"aa", "a", "a-a"},
		{"abcdef", "axcefy", "a-b+xc-def+y"},
		{"<" + many("a") + ">", "<" + many("b") + ">", "<" + many("-a") + many("+b") + ">"},
	} {
		var got strings.Builder
		for _, line := range foldUnchanged(diffLines(strings.Split(c[0], ""), strings.Split(c[1], ""))) {
			got.WriteString(map[string]string{added: "+", removed: "-"}[line.Change] + line.Text)
		}
		if got.String() != c[2] {
			t.Errorf("got %.40s, want %.40s", got.String(), c[2])
		}
	}
}
