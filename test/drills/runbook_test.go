//go:build processes && linux

package drills

import (
	"fmt"
	"html"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/kalda/kalda/internal/core/health"
)

// prelude gives a block the binary under test, and notes its calls of systemctl for the suite to carry out.
const prelude = `set -eo pipefail
kalda() { "$KALDA" "$@"; }
systemctl() { echo "systemctl: $1"; }
`

var shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)```")

func (d *drill) section(name health.Name) string {
	page, err := os.ReadFile(filepath.Join(d.Root, "docs", "runbooks.md"))
	d.must(err)
	_, rest, _ := strings.Cut(string(page), fmt.Sprintf("\n## %s\n", name))
	section, _, _ := strings.Cut(rest, "\n## ")
	return section
}

// followLink continues in the runbook of another finding, to which the current one must link.
func (d *drill) followLink(to health.Name) {
	if !strings.Contains(d.section(d.finding), fmt.Sprintf("](#%s)", to)) {
		d.T.Fatalf("FAIL the runbook of %s does not link to %s", d.finding, to)
	}
	d.finding = to
}

// runBlock runs the first block of the finding's runbook that contains some words, and returns its output.
func (d *drill) runBlock(words string, variables ...string) string {
	d.T.Helper()
	blocks := shellBlock.FindAllStringSubmatch(d.section(d.finding), -1)
	i := slices.IndexFunc(blocks, func(match []string) bool { return strings.Contains(match[1], words) })
	if i < 0 {
		d.T.Fatalf("FAIL the runbook of %s has no block with %q", d.finding, words)
	}
	variables = append(variables, "KALDA="+d.Kalda, "BOOTSTRAP="+d.address, "TOPIC="+topic, "PARTITION=0", "GROUP="+group)
	variables = append(variables, "KALDA_PROFILE="+d.profile)
	out, err := d.Output(d.Work, variables, "bash", "-c", prelude+blocks[i][1])
	d.must(err)
	return out
}

// suggestion matches a finding's command that describes or lists something. The runbooks have the remedies.
var suggestion = regexp.MustCompile("[`>](kalda [^`<]*(?:describe|list|status|find-hanging)[^`<]*)[`<]")

// runSuggestions runs the commands in the text of the doctor or the console.
func (d *drill) runSuggestions(text string) error {
	for _, match := range suggestion.FindAllStringSubmatch(text, -1) {
		command := html.UnescapeString(match[1])
		variables := []string{"KALDA=" + d.Kalda, "KALDA_PROFILE=" + d.profile}
		out, err := d.Output(d.Work, variables, "bash", "-c", prelude+command)
		// The status of a faulty mirror has the exit code 1.
		showsMirror := strings.HasPrefix(command, "kalda mirror status") && strings.Contains(out, topic)
		if err != nil && !showsMirror {
			return err
		}
		d.T.Log("ran", command)
	}
	return nil
}

// unit is a server that the suite supervises in place of systemd.
type unit interface {
	Launch() error
	Running() bool
	Stop(syscall.Signal) error
}

// runUnitBlock runs the block that starts or restarts a server.
func (d *drill) runUnitBlock(server unit, variables ...string) {
	d.T.Helper()
	out := d.runBlock("systemctl", append(variables, "UNIT=drill")...)
	start, restart := strings.Contains(out, "systemctl: start"), strings.Contains(out, "systemctl: restart")
	if restart && server.Running() {
		d.must(server.Stop(syscall.SIGTERM))
	}
	if (start || restart) && !server.Running() {
		d.must(server.Launch())
	}
}

func (d *drill) wantText(text, want string) {
	d.T.Helper()
	if !strings.Contains(text, want) {
		d.T.Errorf("FAIL %q is missing from:\n%s", want, text)
	}
}
