package main

import (
	"os"
	"path/filepath"
	"regexp"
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
