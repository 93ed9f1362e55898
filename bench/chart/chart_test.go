package main

import (
	"bytes"
	"io/fs"
	"maps"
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
	got, err := withTable("above\n"+tableBegin+"stale\n"+tableEnd+"below\n", all)
	want := "above\n" + tableBegin + tableHeader +
		"| **Many clients with little traffic each** | | | | | | | | | |\n" +
		"| the ends of 720 partitions | CPU µs/operation | 50.00 | 1,000 | 0.050 | 0.040 | 0.060 | 1.01 " +
		"| - | [2030-01-02](../../bench/results/2030-01-02T0304-fleet.txt) |\n\n" + tableEnd + "below\n"
	if err != nil || got != want {
		t.Errorf("got %s (%v), want %s", got, err, want)
	}
	if _, err := withTable(tableBegin, all); err == nil {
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
	got := all.ratios()
	if want := (map[figureID]float64{{"load", "MB/s"}: 2}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
