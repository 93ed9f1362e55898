package health

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func readRepositoryFile(t *testing.T, path string) string {
	text, err := os.ReadFile("../../../" + path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestEachFindingHasARunbookAndAnAlert(t *testing.T) {
	sections := map[string]string{}
	for section := range strings.SplitSeq(readRepositoryFile(t, "docs/runbooks.md"), "\n## ") {
		heading, text, _ := strings.Cut(section, "\n")
		sections[strings.ReplaceAll(strings.ToLower(heading), " ", "-")] = text
	}
	alerts := readRepositoryFile(t, "packaging/prometheus/alerts.yml")
	for _, name := range Names() {
		if sections[string(name)] == "" || !strings.Contains(alerts, string(name)) {
			t.Errorf("%s lacks a runbook or an alert", name)
		}
	}
	for _, rule := range strings.Split(alerts, "- alert: ")[1:] {
		alert, _, _ := strings.Cut(rule, "\n")
		_, link, _ := strings.Cut(rule, "runbook_url: "+Name("").Runbook())
		anchor, _, _ := strings.Cut(link, "\n")
		if !strings.Contains(sections[anchor], "`"+alert+"`") {
			t.Errorf("%s links to the runbook %q, which does not name it", alert, anchor)
		}
	}
	for _, match := range regexp.MustCompile(`finding=~?"(.*?)"`).FindAllStringSubmatch(alerts, -1) {
		for name := range strings.SplitSeq(match[1], "|") {
			if Name(name).Category() == "" {
				t.Errorf("an alert waits for the unknown finding %s", name)
			}
		}
	}
}

// A pasted block must be one command, which stops at each variable that is not set. Only a command that
// changes nothing may do without a variable.
func TestRunbookBlocksAreSafeToPaste(t *testing.T) {
	page := readRepositoryFile(t, "docs/runbooks.md")
	readOnly := regexp.MustCompile(`^kalda (doctor($| --bundle)|\S+ (--)?(describe|list|status))`)
	for _, match := range regexp.MustCompile("(?s)```sh\n(.*?)\n```").FindAllStringSubmatch(page, -1) {
		block := match[1]
		isSafe := strings.Contains(block, ":?}") || readOnly.MatchString(block)
		if regexp.MustCompile(`[^\\&]\n`).MatchString(block) || !isSafe {
			t.Errorf("this block has several commands, or no guard:\n%s", block)
		}
		for _, variable := range regexp.MustCompile(`\$(\w+)`).FindAllStringSubmatch(block, -1) {
			if !strings.Contains(block, "${"+variable[1]+":?}") {
				t.Errorf("%s has no guard in:\n%s", variable[0], block)
			}
		}
	}
}
