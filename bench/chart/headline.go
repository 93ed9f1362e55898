package main

import (
	"fmt"
	"strconv"
	"strings"
)

const headlineHeader = `
| load | records/s | median, ms | p99.9, ms | ratio | by round | limit, ms | CPU, µs | ratio |
|---|--:|--:|--:|--:|--:|--:|--:|--:|
`

// headlineRows lists the loads at a fixed rate. The name of each row ends with its rate.
var headlineRows = []struct{ label, row string }{
	{"keyed", "steady-keyed-1500"},
	{"keyed, only Kalda syncing", "synced-steady-keyed-1500"},
	{"bulk", "steady-bulk-20000"},
	{"bulk, only Kalda syncing", "synced-steady-bulk-20000"},
	{"keyed", "brief-steady-keyed-750"},
	{"bulk", "brief-steady-bulk-1000"},
	{"keyed, while retention deletes", "brief-steady-keyed-retention-750"},
	{"bulk, while retention deletes", "brief-steady-bulk-retention-20000"},
	{"keyed, while a group reads a backlog", "brief-steady-keyed-backlog-750"},
	{"bulk, while a group reads a backlog", "brief-steady-bulk-backlog-1000"},
	{"keyed, with Java's clients", "brief-steady-java-750"},
	{"keyed, secured as by `kalda init`", "brief-init-steady-keyed-750"},
	{"bulk, secured as by `kalda init`", "brief-init-steady-bulk-1000"},
}

// headlineTable has the rows of the run in which the first row was last measured, and a link to that run.
func (all results) headlineTable() string {
	const median, tail, cpu = "pooled p50 ms", "pooled p99.9 ms", "CPU µs/record"
	run := all[figureID{headlineRows[0].row, tail}].file
	var table strings.Builder
	for _, h := range headlineRows {
		figure := func(name string) result { return all[figureID{h.row, name}] }
		if figure(tail).file != run {
			continue
		}
		label, rate := h.label, h.row[strings.LastIndex(h.row, "-")+1:]
		if strings.HasPrefix(h.row, "brief-") {
			label += " †"
		}
		rounds := figure("p99.9 ms")
		cells := []string{
			label, withCommas(rate), figure(median).both(), figure(tail).both(), figure(tail).ratio,
			rounds.lowest + " to " + rounds.highest, rounded(figure("generator's pooled p99.9 ms").kalda),
			figure(cpu).both(), figure(cpu).ratio,
		}
		fmt.Fprintf(&table, "| %s |\n", strings.Join(cells, " | "))
	}
	link := fmt.Sprintf("\nThese rows are from [one run](../../%s%s).\n\n", resultsDir, run)
	return headlineHeader + table.String() + link
}

// both returns Kalda's value, and then Apache's.
func (r result) both() string { return "**" + rounded(r.kalda) + "** / " + rounded(r.apache) }

// rounded keeps one decimal of a number below 10, and none of a larger one.
func rounded(number string) string {
	value, err := strconv.ParseFloat(number, 64)
	switch {
	case err != nil:
		return number
	case value < 10:
		return fmt.Sprintf("%.1f", value)
	}
	return withCommas(fmt.Sprintf("%.0f", value))
}
