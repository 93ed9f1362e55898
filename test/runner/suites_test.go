package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/test/launch"
)

func TestGroupsNameSuites(t *testing.T) {
	for _, g := range groups {
		for _, short := range []bool{false, true} {
			if _, err := choose([]string{g.name}, short); err != nil {
				t.Errorf("group %s: %v", g.name, err)
			}
		}
	}
	if _, err := choose([]string{"no-such-suite"}, false); err == nil {
		t.Error("an unknown name was accepted")
	}
}

func TestLeaveOut(t *testing.T) {
	chosen, _ := choose([]string{"smoke", "deb", "rpm"}, false)
	left, err := leaveOut(chosen, "smoke,rpm")
	if err != nil || len(left) != 1 || left[0].name != "deb" {
		t.Errorf("left %v, %v; want only deb", left, err)
	}
	if _, err := leaveOut(left, "no-such-suite"); err == nil {
		t.Error("an unknown name was accepted")
	}
}

func TestRotationBeginsWithEverySuiteWithinAWeek(t *testing.T) {
	const jobs = 4
	extra, _ := choose([]string{"ci-extra"}, true)
	began := map[string]bool{}
	for day := range 7 {
		today := rotate(extra, jobs, time.Date(2027, 1, day, 12, 0, 0, 0, time.UTC))
		if len(today) != len(extra) {
			t.Fatalf("%d of %d suites remain", len(today), len(extra))
		}
		for _, s := range today[:jobs] {
			began[s.name] = true
		}
	}
	if len(began) != len(extra) {
		t.Errorf("only these of %d suites came first: %v", len(extra), began)
	}
}

func TestWithinStopsAfterTheFirstJobs(t *testing.T) {
	defer func(j int, w time.Duration) { *jobs, *within = j, w }(*jobs, *within)
	env := &launch.Env{Ctx: t.Context()}
	// A suite whose needs are missing gets its result without a process.
	chosen := slices.Repeat([]spec{{name: "s", needs: "no-such-program"}}, 5)
	for limit, want := range map[time.Duration]int{0: 5, time.Hour: 5, time.Nanosecond: 2} {
		*jobs, *within = 2, limit
		if got := len(runAll(env, chosen)); got != want {
			t.Errorf("-within %v: %d suites started, want %d", limit, got, want)
		}
	}
}

// A test behind the build tag runs only as part of a suite, so none may be left out.
func TestSuitesAndTestsMatch(t *testing.T) {
	files, _ := filepath.Glob("../../test/*/*_test.go")
	for _, pattern := range []string{"../../test/*/*/*_test.go", "../../internal/zookeeper/ensemble/*_test.go"} {
		more, _ := filepath.Glob(pattern)
		files = append(files, more...)
	}
	used := map[string]bool{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(string(text), "//go:build processes") {
			continue
		}
		for _, test := range regexp.MustCompile(`(?m)^func Test(\w+)\(t `).FindAllStringSubmatch(string(text), -1) {
			found := false
			for _, s := range suites {
				top, _, _ := strings.Cut(s.pattern, "$/")
				if filepath.Dir(file) == "../../"+s.pkg && regexp.MustCompile("^"+top+"$").MatchString(test[1]) {
					found, used[s.name] = true, true
				}
			}
			if !found {
				t.Errorf("%s: no suite runs Test%s", file, test[1])
			}
		}
	}
	for _, s := range suites {
		if s.pkg != "" && !used[s.name] {
			t.Errorf("suite %s matches no test", s.name)
		}
	}
}
