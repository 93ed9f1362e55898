package search

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// CheckCanaries checks that the patches that match a pattern apply to the repository at root. A change
// to the code around a planted bug must update its patch, or tools/canaries.sh could not run it.
func CheckCanaries(t *testing.T, pattern, root string) {
	paths, _ := filepath.Glob(pattern)
	if len(paths) == 0 {
		t.Fatal("no canaries")
	}
	hunkHeader := regexp.MustCompile(`(?m)^@@ .*\n`)
	for _, path := range paths {
		patch, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(patch), "\nViolation: ") {
			t.Errorf("%s has no line \"Violation: KIND\" that says how the bug shows", path)
		}
		for _, section := range strings.Split(string(patch), "\n+++ b/")[1:] {
			name, hunks, _ := strings.Cut(section, "\n")
			if strings.HasSuffix(name, "_test.go") {
				t.Errorf("%s changes the test %s", path, name)
			}
			hunks, _, _ = strings.Cut(hunks, "\ndiff --git ")
			source, err := os.ReadFile(filepath.Join(root, name))
			for _, hunk := range hunkHeader.Split(hunks, -1)[1:] {
				var before strings.Builder
				for line := range strings.Lines(hunk) {
					if line[0] == ' ' || line[0] == '-' {
						before.WriteString(line[1:])
					}
				}
				if !strings.Contains(string(source), before.String()) {
					t.Errorf("%s: %s no longer has these lines (%v):\n%s", path, name, err, &before)
				}
			}
		}
	}
}
