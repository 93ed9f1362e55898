package version

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestChangelogBeginsWithThisVersion(t *testing.T) {
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	headings := regexp.MustCompile(`(?m)^## (\S+)`).FindAllStringSubmatch(string(changelog), -1)
	if len(headings) == 0 || headings[0][1] != Number {
		t.Fatalf("the first section of CHANGELOG.md must be %q; the sections are %q", "## "+Number, headings)
	}
	for i := 1; i < len(headings); i++ {
		if above, below := headings[i-1][1], headings[i][1]; slices.Compare(parse(t, above), parse(t, below)) <= 0 {
			t.Errorf("CHANGELOG.md has %s above %s, but it must list the newest version first", above, below)
		}
	}
}

func parse(t *testing.T, version string) (numbers []int) {
	t.Helper()
	if !regexp.MustCompile(`^\d+\.\d+\.\d+$`).MatchString(version) {
		t.Fatalf("%q is not MAJOR.MINOR.PATCH", version)
	}
	for part := range strings.SplitSeq(version, ".") {
		n, _ := strconv.Atoi(part)
		numbers = append(numbers, n)
	}
	return numbers
}
