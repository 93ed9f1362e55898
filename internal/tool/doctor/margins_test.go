package doctor

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/tool/cli"
)

func TestMarginsCountOnlyInStrictMode(t *testing.T) {
	for strict, want := range map[bool]int{false: 0, true: 1} {
		x := newExamination(&Options{Strict: strict})
		x.addHealth(health.Finding{Name: health.SettingsDiffer, Severity: Warning, Margin: true})
		if x.ExitCode() != want || x.count(Warning) != want || x.Findings[0].Severity != Warning {
			t.Errorf("strict %v: exit code %d for %+v", strict, x.ExitCode(), x.Findings)
		}
	}
}

func TestTheClientFileNamesTheCluster(t *testing.T) {
	file := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(file, []byte("bootstrap.servers=127.0.0.1:1"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, o := range map[string]*Options{
		"127.0.0.1:1": {},
		"127.0.0.1:2": {Bootstrap: "127.0.0.1:2"},
		"":            {File: "server.properties"},
	} {
		o.ClientFile = file
		err := o.chooseTargets(&cli.Env{Err: io.Discard})
		if err != nil || o.Bootstrap != want || o.CheckLocalNode != (want == "") {
			t.Errorf("got %+v, %v; want the address %q", o, err, want)
		}
	}
}

func TestMarginsOfAFileAlone(t *testing.T) {
	const authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	for want, settings := range map[string]map[string]string{
		"":                          {"authorizer.class.name": authorizer, "super.users": "User:ANONYMOUS"},
		"logs in as User:ANONYMOUS": {"authorizer.class.name": authorizer, "super.users": "User:node"},
		"interval.ms of the file":   {"broker.session.timeout.ms": "2000"},
	} {
		p := newHealthyNode(t)
		p.useTwoVoters()
		maps.Copy(p.conf, settings)
		got := slices.DeleteFunc(p.examine().Findings, func(f Finding) bool { return !f.Uncounted })
		if (len(got) == 0) != (want == "") || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("want %q, found %+v", want, got)
		}
	}
}
