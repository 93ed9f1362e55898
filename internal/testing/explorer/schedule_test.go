package explorer

import (
	"strings"
	"testing"
)

func TestParseNamesTheMistake(t *testing.T) {
	for text, want := range map[string]string{
		"cluster\nexplode":        `line 2: unknown action "explode"`,
		"cluster\nkill nodes=1":   `line 2: kill has no argument "nodes"`,
		"cluster\n\nwait for=3":   "line 3: for=3: time: missing unit",
		"cluster brokers=several": "line 1: brokers=several",
		"heal # and nothing else": "no cluster line",
	} {
		if _, err := language().Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(Generate(1).String())
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := language().Parse(text); err == nil {
			if again, err := language().Parse(s.String()); err != nil || again.String() != s.String() {
				t.Errorf("%q does not survive printing: %v", text, err)
			}
		}
	})
}
