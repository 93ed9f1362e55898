package javaregex

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

// The expected results are OpenJDK 17's, recorded by test/tools/Patterns.java.
func TestPattern_AsJava(t *testing.T) {
	golden, err := os.ReadFile("testdata/patterns.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(golden)) {
		f := strings.SplitN(strings.TrimSuffix(line, "\n"), "\t", 3)
		got := "invalid"
		p, err := Compile(f[0])
		if err == nil {
			matches, err1 := p.Matches(f[1])
			parts, err2 := p.Split(f[1])
			got, err = fmt.Sprintf("%t\t[%s]", matches, strings.Join(parts, "/")), errors.Join(err1, err2)
		}
		if got != f[2] {
			t.Errorf("%s on %s: %s (%v), want %s", f[0], f[1], got, err, f[2])
		}
	}
}

// No pattern crashes the translator, and any text matches its own quotation.
func FuzzPattern(f *testing.F) {
	f.Add(`(?i)[a-z&&[^b]]++\p{Alpha}(?<n>\x{41})\k<n>`)
	f.Add(strings.Repeat("([", 300))
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = Compile(text)
		p, err := Compile(`\Q` + strings.ReplaceAll(text, `\E`, `\E\\E\Q`) + `\E`)
		if err != nil {
			t.Fatal(err)
		}
		if ok, err := p.Matches(text); !ok {
			t.Errorf("%q does not match its quotation: %v", text, err)
		}
	})
}
