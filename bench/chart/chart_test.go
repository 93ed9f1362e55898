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
	ratios, err := readRatios(repository)
	if err != nil || len(ratios) == 0 {
		t.Fatalf("%d ratios: %v", len(ratios), err)
	}
	stored, err := fs.ReadFile(repository, chartFile)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(stored, draw(ratios)) {
		t.Errorf("%s is out of date: run go run ./bench/chart", chartFile)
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
	got := map[figureID]float64{}
	addRatios(got, "# NOT LEVEL\n"+strings.ReplaceAll(out.String(), "load", "cold"))
	addRatios(got, out.String())
	if want := (map[figureID]float64{{"load", "MB/s"}: 2}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
