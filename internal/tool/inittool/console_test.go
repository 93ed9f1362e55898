package inittool

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestOnlyNewClustersOpenTheConsole(t *testing.T) {
	const open = "kalda.console.contents=all\nkalda.console.actions=all\nkalda.console.sessions.enable=true\n"
	for options, wantOpen := range map[string]bool{
		"": true,
		"--override kalda.http.anonymous.enable=false": true,
		"--override kalda.http.anonymous.enable=true":  false,
	} {
		t.Chdir(t.TempDir())
		run(t, Run, "c --nodes a,b,c "+options, 0)
		run(t, Run, "c --add d", 0)
		for _, host := range []string{"a", "d"} {
			text := content(t, "c/"+host+"/server.properties")
			if strings.Contains(text, open) != wantOpen || strings.Contains(text, "kalda.console") != wantOpen {
				t.Errorf("init %s: want an open console to be %v in:\n%s", options, wantOpen, text)
			}
		}
	}
}

func TestNodesOfAnEarlierClusterKeepItsConsole(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, Run, "c --nodes a,b,c", 0)
	addedLater := regexp.MustCompile(`,\s*"openConsole": true|kalda\.console\..*\n`)
	for _, name := range []string{stateFile, "a/server.properties", "b/server.properties", "c/server.properties"} {
		check(t, os.WriteFile("c/"+name, []byte(addedLater.ReplaceAllString(content(t, "c/"+name), "")), 0o600))
	}
	report := run(t, Run, "c --add d", 0) + run(t, Run, "c --replace b=e", 0) + run(t, Run, "c --renew", 0)
	for _, text := range []string{report, content(t, "c/d/server.properties"), content(t, "c/e/server.properties")} {
		if strings.Contains(text, "kalda.console") {
			t.Errorf("want no setting of the console in:\n%s", text)
		}
	}
}
