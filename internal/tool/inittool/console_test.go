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

func TestAnAddedNodeWithoutALoginGetsNoOpenConsole(t *testing.T) {
	t.Chdir(t.TempDir())
	const waiver = " --override kalda.http.anonymous.enable=true"
	run(t, Run, "c --nodes a,b,c", 0)
	run(t, Run, "c --add d"+waiver, 0)
	run(t, Run, "c --add e --override kalda.console.contents=all"+waiver, 0)
	for host, want := range map[string]string{"d": "", "e": "kalda.console.contents=all"} {
		text := content(t, "c/"+host+"/server.properties")
		got := regexp.MustCompile(`kalda\.console\.(contents|actions)=.*`).FindAllString(text, -1)
		if strings.Join(got, " ") != want {
			t.Errorf("the file of %s has %q; want %q", host, got, want)
		}
	}
}
