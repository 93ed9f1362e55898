package main

import (
	"fmt"
	"strconv"
	"strings"
)

const tableHeader = `
| load | unit | Kalda | Apache | ratio | lowest | highest | control | CPU ratio | run |
|---|---|--:|--:|--:|--:|--:|--:|--:|---|
`

// line is one figure of one row of a benchmark.
type line struct{ label, row, figure string }

type group struct {
	title string
	lines []line
}

// groups lists what the detailed table shows.
var groups = []group{
	{"Three Kafka nodes on loopback", []line{
		{"small writes", "produce-sync-12", "records/s"},
		{"small writes, both synced", "both-synced-produce-sync-12", "records/s"},
		{"64 KiB batches", "produce-64k", "records/s"},
		{"64 KiB batches, both synced", "both-synced-produce-64k", "records/s"},
		{"Java consumers", "java-group", "records/s"},
	}},
	{"Three Kafka nodes, 20 ms apart, Apache tuned", []line{
		{"small writes", "rtt20-small-writes", "writes/s"},
		{"transactions", "rtt20-transactions", "transactions/s"},
		{"a distant consumer", "rtt20-consume", "records/s"},
	}},
	{"The same, with the logs on a tmpfs", []line{
		{"64 KiB batches, 1 partition", "rtt20-produce-64k-1", "records/s"},
		{"64 KiB batches, 12 partitions", "rtt20-produce-64k-12", "records/s"},
		{"480 KiB batches, 1 partition", "rtt20-bulk-1", "records/s"},
		{"480 KiB batches, 12 partitions", "rtt20-bulk-12", "records/s"},
		{"new replicas, 1 partition", "rtt20-refill-1", "MB/s"},
		{"new replicas, 12 partitions", "rtt20-refill-12", "MB/s"},
	}},
	{"Three ZooKeeper servers", []line{
		{"64 synchronous writers", "64 writers", "requests/s"},
		{"pipelined writes", "pipelined writes", "requests/s"},
		{"pipelined writes, 20 ms apart", "rtt20-writes", "requests/s"},
	}},
	{"Kalda synced, Apache not", []line{
		{"small writes", "synced-produce-sync-12", "records/s"},
		{"small writes, secured as by `kalda init`", "init-produce-sync-12", "records/s"},
	}},
	{"Many clients with little traffic each", fleetLines("fleet-")},
	{"The same, secured as by `kalda init`; only Kalda syncs", fleetLines("init-fleet-")},
}

func fleetLines(prefix string) []line {
	const cpu = "CPU µs/operation"
	return []line{
		{"a record read by one of 120 groups", prefix + "apps", cpu},
		{"a record read by a consumer of 720 partitions", prefix + "wide", cpu},
		{"a record read by one of 200 consumers", prefix + "fanout", cpu},
		{"a new client that writes one record", prefix + "connect", cpu},
		{"an offset commit", prefix + "commit", cpu},
		{"a search by time in 720 partitions", prefix + "by-time", cpu},
		{"the metadata of 720 partitions", prefix + "metadata", cpu},
		{"the metadata of 7,200 partitions", prefix + "metadata-7200", cpu},
		{"ListOffsets (latest) for 720 partitions", prefix + "ends", cpu},
		{"ListOffsets (latest) for 7,200 partitions", prefix + "ends-7200", cpu},
	}
}

// detailedTable leaves out a row without a result.
func (all results) detailedTable() string {
	var table strings.Builder
	for _, g := range groups {
		title := "| **" + g.title + "** | | | | | | | | | |\n"
		for _, l := range g.lines {
			r, ok := all[figureID{l.row, l.figure}]
			if !ok {
				continue
			}
			run := fmt.Sprintf("[%.10s](%[1]s)", r.file)
			cells := []string{
				l.label, l.figure, withCommas(r.kalda), withCommas(r.apache),
				r.ratio, r.lowest, r.highest, r.control, all.cpuRatio(l), run,
			}
			fmt.Fprintf(&table, "%s| %s |\n", title, strings.Join(cells, " | "))
			title = ""
		}
	}
	return tableHeader + table.String() + "\n"
}

// cpuRatio returns the ratio of the CPU time for one of the things that a line counts.
func (all results) cpuRatio(l line) string {
	thing := strings.TrimSuffix(strings.TrimSuffix(l.figure, "/s"), "s")
	for _, unit := range []string{"CPU µs/", "CPU us/"} {
		if r, ok := all[figureID{l.row, unit + thing}]; ok {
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
