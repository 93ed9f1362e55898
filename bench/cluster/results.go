//go:build linux

package main

import (
	"fmt"
	"io"
	"slices"
	"time"
)

// figure is one number of a measurement. Its name includes the unit.
type figure struct {
	name  string
	value float64
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// series holds a figure's values by side, in the order of the rounds.
type series struct {
	row, figure string
	values      map[string][]float64
}

type results struct{ series []series }

func (r *results) add(row, side string, f figure) {
	i := slices.IndexFunc(r.series, func(s series) bool { return s.row == row && s.figure == f.name })
	if i < 0 {
		i, r.series = len(r.series), append(r.series, series{row, f.name, map[string][]float64{}})
	}
	r.series[i].values[side] = append(r.series[i].values[side], f.value)
}

// print writes a Markdown table of medians.
func (r *results) print(w io.Writer, base string) {
	r.printZooKeeperMode(w, kalda, "Kalda in KRaft mode")
	r.printZooKeeperMode(w, apacheZK, "Apache in ZooKeeper mode")
	series := slices.DeleteFunc(slices.Clone(r.series), func(s series) bool { return s.values[kaldaZK] != nil })
	if len(series) == 0 {
		return
	}
	fmt.Fprintf(w, "\n| row | figure | Kalda | %[1]s | Kalda / %[1]s | %[1]s / %[1]s |\n", base)
	fmt.Fprintln(w, "|---|---|--:|--:|--:|--:|")
	for _, s := range series {
		k, a := s.values[kalda], s.values[apache]
		fmt.Fprintf(w, "| %s | %s | %s | %s | %s | %s |\n",
			s.row, s.figure, formatMedian(k), formatMedian(a), formatRatio(k, a), formatRatio(s.values[control], a))
	}
}

// printZooKeeperMode writes a table of the rows that compare Kalda's ZooKeeper mode with one other side.
func (r *results) printZooKeeperMode(w io.Writer, side, title string) {
	header := "\n| row | figure | Kalda in ZooKeeper mode | " + title + " | ratio |\n|---|---|--:|--:|--:|\n"
	for _, s := range r.series {
		if ours, other := s.values[kaldaZK], s.values[side]; ours != nil && other != nil {
			fmt.Fprintf(w, "%s| %s | %s | %s | %s | %s |\n",
				header, s.row, s.figure, formatMedian(ours), formatMedian(other), formatRatio(ours, other))
			header = ""
		}
	}
}

func formatMedian(values []float64) string {
	if len(values) == 0 {
		return "-"
	}
	sorted := slices.Sorted(slices.Values(values))
	median := (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
	if median >= 100 {
		return fmt.Sprintf("%.0f", median)
	}
	return fmt.Sprintf("%.2f", median)
}

// formatRatio gives the median and the range of the ratios within each round, which cancel the machine's
// drift better than a ratio of medians does.
func formatRatio(values, base []float64) string {
	ratios := make([]float64, min(len(values), len(base)))
	for i := range ratios {
		ratios[i] = values[i] / base[i]
	}
	if len(ratios) < 2 {
		return formatMedian(ratios)
	}
	return fmt.Sprintf("%s (%.2f to %.2f)", formatMedian(ratios), slices.Min(ratios), slices.Max(ratios))
}
