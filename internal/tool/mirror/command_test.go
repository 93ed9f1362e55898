package mirror

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	core "github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/transfer/mirror"
)

func expectTexts(t *testing.T, got string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing from:\n%s", want, got)
		}
	}
}

func TestMistakesAreNamed(t *testing.T) {
	for args, want := range map[string]string{
		"--topics t --bootstrap-server x":      "source",
		"failover --bootstrap-server x":        "topics",
		"promote --dry-run":                    "Only failover",
		"promot --topics t":                    `Unexpected argument "promot"`,
		"status --topics *":                    "--topics must be a regular expression",
		"status --topics a --topics b":         "topics",
		"status --throttle 1M":                 "--throttle must be",
		"status --bootstrap-server lacks-port": "the destination: Invalid url",
	} {
		var out strings.Builder
		code := Mirror(&cli.Env{Out: io.Discard, Err: &out, Getenv: func(string) string { return "" }}, strings.Fields(args))
		if first, _, _ := strings.Cut(out.String(), "\n"); code != 1 || !strings.Contains(first, want) {
			t.Errorf("%s: exit code %d, %s", args, code, first)
		}
	}
}

func TestFiltersMatchWholeNames(t *testing.T) {
	o, err := newSpec().Parse([]string{"--topics", "orders|logs-.*", "--exclude-topics", "other,.*-debug"})
	if err != nil {
		t.Fatal(err)
	}
	config, err := parseConfig(o)
	if err != nil || !config.Groups("any") || config.AcceptGap("orders") {
		t.Fatal("wrong defaults", err)
	}
	for name, want := range map[string]bool{"orders": true, "orders2": false, "logs-a": true, "logs-debug": false} {
		if config.Topics(name) != want {
			t.Errorf("%s: want %v", name, want)
		}
	}
}

var (
	noon    = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	example = mirror.Report{Bytes: 1500, Topics: []mirror.TopicReport{
		{
			Name: "a", State: mirror.StateMirroring, Lag: 4,
			Partitions: []mirror.PartitionReport{{End: 3, SourceEnd: 7, Cause: core.CauseExpired, Stopped: "why"}},
		},
		{
			Name: "new", State: mirror.StateWaiting,
		},
		{
			Name: "b", State: mirror.StatePromoted, Failover: true, Promoted: noon, Aborted: 2,
			CaughtUp: noon.Add(-time.Minute), Groups: noon.Add(-time.Hour),
			Partitions: []mirror.PartitionReport{{End: 5, SourceEnd: 9, Unstable: 3}, {Partition: 1, End: 2, SourceEnd: 2}},
		},
	}}
)

func TestReportNamesCausesAndLosses(t *testing.T) {
	var out strings.Builder
	printReport(&out, example, noon)
	expectTexts(t, out.String(), "a-0 is stopped at offset 3 (source-expired): why.", "--accept-gap", "No mirror is running",
		"after 2030-01-01T11:59:00Z, 1m0s before", "b-0: offsets 5 to 8", "b-1: any offsets from 2 on",
		" ? ", "2 open transactions", "commits after 2030-01-01T11:00:00Z",
		"b-0: transactions within offsets 2 to 4")
}

func TestProgressAndMetrics(t *testing.T) {
	var out strings.Builder
	d := newDisplay(&out)
	d.update(example)
	var registry obs.Registry
	registry.OnScrape(d.collect)
	if err := registry.Write(&out); err != nil {
		t.Fatal(err)
	}
	expectTexts(t, out.String(), "1 partition, 1 stopped: 4 offsets behind, 1.5 kB copied",
		`kalda_mirror_lag_offsets{topic="a"} 4`, `kalda_mirror_lag_seconds{topic="a"}`,
		`kalda_mirror_stopped_partitions{topic="a"} 1`, "kalda_mirror_copied_bytes_total 1500")
}

func TestWarningsNameTheClusterAndAreRare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		w := &warnings{out: &out, cluster: "source", progress: cli.NewProgressLine(io.Discard)}
		for range 100 {
			io.WriteString(w, "down\n")
			time.Sleep(time.Second)
		}
		if out.String() != "[source] down\n[source] down\n" {
			t.Error(out.String())
		}
	})
}

func TestDryRunNamesLossesAndOmissions(t *testing.T) {
	var out strings.Builder
	printReport(&out, mirror.Report{DryRun: true, Topics: []mirror.TopicReport{
		example.Topics[0],
		{Name: "old", State: mirror.StatePromoted, Refusal: "why"},
		{
			Name: "moved", State: mirror.StatePromoted, Omission: "stranded",
			Partitions: []mirror.PartitionReport{{End: 5, SourceEnd: 9}},
		},
	}}, noon)
	expectTexts(t, out.String(), "a-0: offsets 3 to 6", "old is not copied: why.",
		"moved-0: only the source has offsets 5 to 8", "This was a dry run.")
}

func TestReportEscapesStoredTexts(t *testing.T) {
	const text = "g\nforged\x1b[2J"
	var out strings.Builder
	printReport(&out, mirror.Report{SourceError: text, Topics: []mirror.TopicReport{
		{Name: "a", State: mirror.StateRefused, Refusal: text},
		{Name: "b", Problem: text, Partitions: []mirror.PartitionReport{{Cause: core.CauseExpired, Stopped: text}}},
	}}, noon)
	if strings.Count(out.String(), `g\nforged\x1b[2J`) != 4 {
		t.Errorf("printReport() wrote %q; want the text escaped in all 4 places", out.String())
	}
}

func TestPrintReport_NamesPendingAuditsAfterTheTable(t *testing.T) {
	var out strings.Builder
	printReport(&out, mirror.Report{Unverified: []string{"c-0"}}, noon)
	if _, rest, _ := strings.Cut(out.String(), "\n"); !strings.HasPrefix(rest, "Deleted keys may remain in c-0,") {
		t.Errorf("printReport() wrote %q; want the header, and then a warning for c-0", out.String())
	}
}
