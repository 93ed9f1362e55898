package main

import (
	"strings"
	"testing"
)

func TestOnlyChangedBodiesAreCombined(t *testing.T) {
	const text = "package p\nconst c = 1\nfunc f(_ bool, a ...int) (n int) { return c }\nfunc g() { f(true) }\n"
	original, _ := parseSource("p.go", text)
	for _, test := range []struct{ old, changed, want string }{
		{"return c", "return 2", "return func(a []int) (n int) { return 2 }(a)\n}\n return c }"},
		{"f(true)", "f(false)", "if plantedCanary == \"bug\" {\nfunc() { f(false) }()\nreturn\n}\n f(true) }"},
		{"package p", "package p\nimport \"os\"", "package p\nimport \"os\"\nconst"},
		{"c = 1", "c = 2", ""},
		{"g()", "g(x int)", ""},
		{"const", "var v int\nconst", ""},
	} {
		patched, err := parseSource("p.go", strings.Replace(text, test.old, test.changed, 1))
		if err != nil {
			t.Fatal(err)
		}
		insertions, possible := original.insertionsFor("bug", patched)
		if got := original.with(insertions); possible != (test.want != "") || !strings.Contains(got, test.want) {
			t.Errorf("%q: combined is %t, with:\n%s", test.changed, possible, got)
		}
	}
}
