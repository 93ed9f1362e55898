package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The generated part of the page lies between these lines.
const (
	tableBegin = "<!-- go run ./bench/chart writes this table. -->\n"
	tableEnd   = "<!-- End of the generated table. -->\n"
)

const tableHeader = `
| load | unit | Kalda | Apache | ratio | lowest | highest | control | CPU ratio | run |
|---|---|--:|--:|--:|--:|--:|--:|--:|---|
`

// tableGroups lists what the table shows: the chart's rows, and then those that compare unlike settings or
// CPU time.
var tableGroups = slices.Concat(groups, []group{
	{"Kalda synced, Apache not", []bar{
		{"small writes", "synced-produce-sync-12", "records/s"},
		{"small writes, secured as by `kalda init`", "init-produce-sync-12", "records/s"},
	}},
	{"Many clients with little traffic each", fleetBars("fleet-")},
	{"The same, secured as by `kalda init`; only Kalda syncs", fleetBars("init-fleet-")},
})

func fleetBars(prefix string) []bar {
	const cpu = "CPU µs/operation"
	return []bar{
		{"a record read by one of 120 groups", prefix + "apps", cpu},
		{"a record read by a consumer of 720 partitions", prefix + "wide", cpu},
		{"a record read by one of 200 consumers", prefix + "fanout", cpu},
		{"a new client that writes one record", prefix + "connect", cpu},
		{"an offset commit", prefix + "commit", cpu},
		{"a search by time in 720 partitions", prefix + "by-time", cpu},
		{"the metadata of 720 partitions", prefix + "metadata", cpu},
		{"the metadata of 7,200 partitions", prefix + "metadata-7200", cpu},
		{"the ends of 720 partitions", prefix + "ends", cpu},
		{"the ends of 7,200 partitions", prefix + "ends-7200", cpu},
	}
}

// withTable returns the page with its generated table replaced. A row without a result is left out.
func withTable(page string, all results) (string, error) {
	before, rest, _ := strings.Cut(page, tableBegin)
	_, after, found := strings.Cut(rest, tableEnd)
	if !found {
		return "", fmt.Errorf("%s lacks the line %q or %q", pageFile, tableBegin, tableEnd)
	}
	var table strings.Builder
	for _, g := range tableGroups {
		title := "| **" + g.title + "** | | | | | | | | | |\n"
		for _, b := range g.bars {
			r, ok := all[figureID{b.row, b.figure}]
			if !ok {
				continue
			}
			run := fmt.Sprintf("[%.10s](../../%s%s)", r.file, resultsDir, r.file)
			cells := []string{
				b.label, b.figure, withCommas(r.kalda), withCommas(r.apache),
				r.ratio, r.lowest, r.highest, r.control, all.cpuRatio(b), run,
			}
			fmt.Fprintf(&table, "%s| %s |\n", title, strings.Join(cells, " | "))
			title = ""
		}
	}
	return before + tableBegin + tableHeader + table.String() + "\n" + tableEnd + after, nil
}

// cpuRatio returns the ratio of the CPU time for one of the things that a bar counts.
func (all results) cpuRatio(b bar) string {
	thing := strings.TrimSuffix(strings.TrimSuffix(b.figure, "/s"), "s")
	for _, unit := range []string{"CPU µs/", "CPU us/"} {
		if r, ok := all[figureID{b.row, unit + thing}]; ok {
			return r.ratio
		}
	}
	return "-"
}

// withCommas separates the thousands of a whole number.
func withCommas(number string) string {
	if _, err := strconv.Atoi(number); err != nil || len(number) <= 3 {
		return number
	}
	last := len(number) - 3
	return withCommas(number[:last]) + "," + number[last:]
}
