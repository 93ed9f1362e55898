package backup

import (
	"os"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/tool/cli"
)

// Each of these is refused before anything is created or contacted.
func TestRefusals(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	expand := strings.NewReplacer("URL", "file://"+dir+"/new", "SERVER", "--bootstrap-server=127.0.0.1:1",
		"ENDPOINT", "--s3-endpoint=http://127.0.0.1:1")
	for line, want := range map[string]string{
		"backup SERVER":   "[to]",
		"backup --to URL": "[bootstrap-server]",
		"backup SERVER --to file://relative/path":          "absolute path",
		"backup SERVER ENDPOINT --to s3://key:hunter2@b/p": "s3://BUCKET",
		"backup SERVER ENDPOINT --to s3://bucket":          "AWS_ACCESS_KEY_ID",
		"backup SERVER --to URL --topics (":                "regular expression",
		"backup SERVER ENDPOINT --to ./bucket":             "s3://BUCKET",
		"backup SERVER --to s3:/bucket":                    "s3://BUCKET",
		"backup SERVER --to host:9000/bucket":              "--s3-endpoint",
		"backup SERVER --to ~/backups":                     "begins with / or ./",
		"backup SERVER --to bucket/prefix":                 "begins with / or ./",
		"backup SERVER --to s3//bucket":                    "s3://BUCKET",
		"backup SERVER --to s3.example.com/bucket":         "--s3-endpoint",
		"backup list --from //bucket/prefix":               "s3://BUCKET",
		"backup list --from /":                             "s3://BUCKET",
		"backup SERVER --to URL verfy":                     "verfy",
		"backup list --from URL":                           "folder of the backups",
		"backup prune --to URL --older-than 30":            "30d",
		"backup prune --from URL --older-than 6m":          "months",
		"backup prune --from URL --older-than=-1h":         "30d",
		"restore SERVER --from URL --until 2027-01-01":     "zone",
		"restore SERVER --from URL --until 1798804800":     "milliseconds",
		"restore SERVER --from URL --rename a":             "OLD=NEW",
		"restore SERVER --from URL --acls --no-acls":       "no-acls",
	} {
		var out strings.Builder
		words := strings.Fields(expand.Replace(line))
		tool := map[string]func(*cli.Env, []string) int{"backup": Backup, "restore": Restore}[words[0]]
		code := tool(&cli.Env{Out: &out, Err: &out, Getenv: func(string) string { return "" }}, words[1:])
		first, _, _ := strings.Cut(out.String(), "\n")
		if code != 1 || !strings.Contains(first, want) || strings.Contains(out.String(), "hunter2") {
			t.Errorf("%s: exit code %d: %s", line, code, first)
		}
	}
	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		t.Error("a folder was created")
	}
}

func TestParseTime(t *testing.T) {
	for _, text := range []string{
		"2027-01-01T12:00:00Z", "2027-01-01 13:00:00.000+01:00", "2027-01-01T07:00:00-0500", "2027-01-01t12:00z", "1798804800000",
	} {
		if got, ok := parseTime(text); !ok || got.Unix() != 1798804800 {
			t.Errorf("parseTime(%q) = %v, %t; want 2027-01-01 12:00 UTC, true", text, got, ok)
		}
	}
}
