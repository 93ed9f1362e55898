package main

import (
	"bytes"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/kalda/kalda/bench/compare"
)

func TestChartIsCurrent(t *testing.T) {
	repository := os.DirFS("../..")
	files, err := generate(repository)
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range files {
		stored, err := fs.ReadFile(repository, path)
		if err != nil || !bytes.Equal(stored, want) {
			t.Errorf("%s is out of date (%v): run go run ./bench/chart", path, err)
		}
	}
}

func TestTableReplacesOnlyItsPartOfThePage(t *testing.T) {
	all := results{}
	all.add("2030-01-02T0304-fleet.txt", `
| row | figure | Kalda | Apache | ratio | lowest | highest | control | lowest | highest |
| fleet-ends | CPU µs/operation | 50.00 | 1000 | 0.050 | 0.040 | 0.060 | 1.01 | 0.99 | 1.02 |`)
	got, err := withTable("above\n"+tableBegin+"stale\n"+tableEnd+"below\n", all.detailedTable())
	want := "above\n" + tableBegin + tableHeader +
		"| **Many clients with little traffic each** | | | | | | | | | |\n" +
		"| ListOffsets (latest) for 720 partitions | CPU µs/operation | 50.00 | 1,000 | 0.050 | 0.040 | 0.060 | 1.01 " +
		"| - | [2030-01-02](2030-01-02T0304-fleet.txt) |\n\n" + tableEnd + "below\n"
	if err != nil || string(got) != want {
		t.Errorf("got %s (%v), want %s", got, err, want)
	}
	if _, err := withTable(tableBegin, ""); err == nil {
		t.Error("a page without the end of the table was accepted")
	}
}

func TestOnlyTheLatestRatioToApacheCounts(t *testing.T) {
	var out strings.Builder
	for i, base := range []string{"Apache", "Apache", "baseline"} {
		results := compare.Results{Out: &out}
		results.Add("load", "MB/s", "ours", float64(i+1))
		results.Add("load", "MB/s", "theirs", 1)
		results.Add("alone", "MB/s", "ours", 1)
		results.Print(compare.Table{
			Ours: compare.Column{Side: "ours", Title: "Kalda"}, Base: compare.Column{Side: "theirs", Title: base},
		})
	}
	all := results{}
	all.add("cold.txt", "# NOT LEVEL\n"+strings.ReplaceAll(out.String(), "load", "cold"))
	all.add("warm.txt", out.String())
	if len(all) != 1 || all[figureID{"load", "MB/s"}].ratio != "2.00" {
		t.Errorf("got %v, want only the ratio 2.00 of load", all)
	}
}

func TestHeadlineTableHasOneRun(t *testing.T) {
	const header = "| row | figure | Kalda | Apache | ratio | lowest | highest | control | lowest | highest |\n"
	all := results{}
	all.add("old.txt", header+"| steady-bulk-20000 | pooled p99.9 ms | 1 | 2 | 0.5 | - | - | - | - | - |")
	all.add("new.txt", header+"| steady-keyed-1500 | pooled p99.9 ms | 9.26 | 1200 | 0.1 | - | - | - | - | - |")
	got := all.headlineTable()
	if strings.Contains(got, "bulk") || !strings.Contains(got, "| **9.3** / 1,200 | 0.1 |") {
		t.Errorf("got %s, want only the keyed row, with rounded figures", got)
	}
}
