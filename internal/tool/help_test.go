package tool

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/tool/cli"
)

func TestHelp_IsGroupedByTask(t *testing.T) {
	out, _, code := runKalda(t, "", "kalda", "help")
	for task, tool := range map[string]string{
		"Run servers": "dev", "Write and read records": "consume", "Operate a cluster": "kafka-reassign-partitions",
	} {
		if code != 0 || !regexp.MustCompile(`\n\n`+task+`:\n(  .*\n)*  `+tool+` `).MatchString(out) {
			t.Errorf("%s is not under %q: exit code %d\n%s", tool, task, code, out)
		}
	}
}

func TestHelp_OnAToolSucceeds(t *testing.T) {
	for _, tool := range Tools() {
		out, errs, code := runKalda(t, "", "kalda", "help", tool.Name)
		if code != 0 || errs != "" || len(out) < 40 || strings.HasPrefix(out, helpHead) {
			t.Errorf("help %s: %d %q %q", tool.Name, code, out, errs)
		}
	}
	if out, _, code := runKalda(t, "", "kalda", "help", "storage", "format"); code != 0 || !strings.Contains(out, "--cluster-id") {
		t.Errorf("a sub-command: %d %q", code, out)
	}
	if _, errs, code := runKalda(t, "", "kalda", "help", "topicz"); code != 1 || !strings.Contains(errs, "kafka-topics?") {
		t.Errorf("no such tool: %d %q", code, errs)
	}
	if _, _, code := runKalda(t, "", "kalda", "topics", "--help"); code != 1 {
		t.Errorf("--help exits with %d, and Apache's with 1", code)
	}
}

func TestHelp_ReadsNoZooKeeperScripts(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "java.env"), []byte("\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	env := &cli.Env{Out: &out, Err: &out, Getenv: func(string) string { return "" }}
	if code := Dispatch(env, []string{"kalda", "zkCli", "--config", dir, "--help"}); code != 0 {
		t.Errorf("exit code %d: %s", code, &out)
	}
}

func TestCompletion_Words(t *testing.T) {
	for line, want := range map[string]string{
		"top":                   "topics",
		"kafka-top":             "kafka-topics",
		"help doc":              "doctor",
		"--over":                "--override",
		"dev --":                "--help --nodes --override --schema-registry",
		"kafka-topics.sh --cr":  "--create",
		"topics --topic --":     "",
		"topics --list --boot":  "--bootstrap-server",
		"console-consumer --wh": "--whitelist",
		"storage f":             "feature-dependencies format",
		"storage format --clu":  "--cluster-id",
		"storage format -c ":    "",
		"schemas ":              "check list register show",
		"schemas check --ref":   "--reference",
		"zkCli -s":              "-server",
		"zkServer st":           "start start-foreground status stop",
		"zkServer stop ":        "",
		"zkTxnLogToolkit --ch":  "--chop",
		"server ":               "",
		"nothing --":            "",
		"features --bootstrap-server h:1 upgrade --dry": "--dry-run",
	} {
		out, errs, code := runKalda(t, "", append([]string{"kalda", "completion", "--words"}, strings.Split(line, " ")...)...)
		if got := strings.Join(strings.Fields(out), " "); got != want || errs != "" || code != 0 {
			t.Errorf("%q: %q, want %q; %d %q", line, got, want, code, errs)
		}
	}
}
