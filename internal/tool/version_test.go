package tool

import (
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/version"
)

// Scripts parse these lines, so their form must not change.
func TestVersionOutputKeepsItsForm(t *testing.T) {
	commit, _ := version.Build()
	line := cli.KafkaVersion + " (Kalda " + version.Number + ", commit " + commit + ")\n"
	for command, want := range map[string]string{
		"kalda version": line, "kalda --version": line, "kalda version --short": version.Number + "\n",
	} {
		var out strings.Builder
		if code := Dispatch(&cli.Env{Out: &out}, strings.Fields(command)); code != 0 || out.String() != want {
			t.Errorf("%s: exit code %d and %q, want %q", command, code, &out, want)
		}
	}
}
