package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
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

func TestEverySuiteIsInALevel(t *testing.T) {
	all, err := choose([]string{levelAll}, true)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range suites {
		if !hasSuite(all, s.name) {
			t.Errorf("the suite %s is in no level: add it to one in levels.go", s.name)
		}
	}
	for _, s := range recorders {
		if hasSuite(all, s.name) {
			t.Errorf("%s rewrites files, and must be in no level", s.name)
		}
	}
}

func TestEachLevelIncludesTheOneBefore(t *testing.T) {
	for i, l := range levels {
		members := strings.Fields(l.members)
		if i > 0 && !slices.Contains(members, levels[i-1].name) {
			t.Errorf("the level %s does not include %s", l.name, levels[i-1].name)
		}
		for _, name := range members {
			if !isLevel(name) && !hasSuite(suites, name) {
				t.Errorf("the level %s names %s; want only suites and levels", l.name, name)
			}
		}
	}
}

func TestNamesAreUnique(t *testing.T) {
	var names []string
	for _, s := range slices.Concat(suites, recorders) {
		names = append(names, s.name)
	}
	for _, g := range groups {
		names = append(names, g.name)
	}
	for _, l := range levels {
		names = append(names, l.name)
	}
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			t.Errorf("%s names more than one suite, group or level", name)
		}
	}
}

func TestOnlyLevelsFixTheSeed(t *testing.T) {
	for name, want := range map[string]bool{"ci": true, levelAll: true, "chaos": false} {
		chosen, err := choose([]string{name}, true)
		if err != nil {
			t.Fatal(err)
		}
		chaos := chosen[slices.IndexFunc(chosen, func(s spec) bool { return s.name == "chaos-kraft" })]
		if args := chaos.commandLine(); slices.Contains(args, "-seed=1") != want {
			t.Errorf("%s runs %q; want a fixed seed: %t", name, args, want)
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
			for _, s := range slices.Concat(suites, recorders) {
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
