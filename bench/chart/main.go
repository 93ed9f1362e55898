// Command chart draws the chart of docs/reference/performance.md from the files in bench/results. Run it in the
// repository's root.
package main

import (
	"io/fs"
	"log"
	"os"
	"strconv"
	"strings"
)

const chartFile = "docs/reference/performance.svg"

// bar is the rate of one row of a benchmark.
type bar struct{ label, row, figure string }

type group struct {
	title string
	bars  []bar
}

// groups lists what the chart shows. A bar without a result is left out.
var groups = []group{
	{"Three Kafka nodes on loopback", []bar{
		{"small writes", "produce-sync-12", "records/s"},
		{"small writes, both synced", "both-synced-produce-sync-12", "records/s"},
		{"64 KiB batches", "produce-64k", "records/s"},
		{"64 KiB batches, both synced", "both-synced-produce-64k", "records/s"},
		{"Java consumers", "java-group", "records/s"},
	}},
	{"Three Kafka nodes, 20 ms apart, Apache tuned", []bar{
		{"small writes", "rtt20-small-writes", "writes/s"},
		{"transactions", "rtt20-transactions", "transactions/s"},
		{"a distant consumer", "rtt20-consume", "records/s"},
	}},
	{"The same, with the logs on a tmpfs", []bar{
		{"64 KiB batches, 1 partition", "rtt20-produce-64k-1", "records/s"},
		{"64 KiB batches, 12 partitions", "rtt20-produce-64k-12", "records/s"},
		{"480 KiB batches, 1 partition", "rtt20-bulk-1", "records/s"},
		{"480 KiB batches, 12 partitions", "rtt20-bulk-12", "records/s"},
		{"new replicas, 1 partition", "rtt20-refill-1", "MB/s"},
		{"new replicas, 12 partitions", "rtt20-refill-12", "MB/s"},
	}},
	{"Three ZooKeeper servers", []bar{
		{"64 synchronous writers", "64 writers", "requests/s"},
		{"pipelined writes", "pipelined writes", "requests/s"},
		{"pipelined writes, 20 ms apart", "rtt20-writes", "requests/s"},
	}},
}

func main() {
	ratios, err := readRatios(os.DirFS("."))
	if err == nil {
		err = os.WriteFile(chartFile, draw(ratios), 0o644)
	}
	if err != nil {
		log.Fatal(err)
	}
}

type figureID struct{ row, figure string }

// readRatios returns the ratios to Apache. The files' names begin with their dates, and the latest result wins.
func readRatios(repository fs.FS) (map[figureID]float64, error) {
	paths, err := fs.Glob(repository, "bench/results/*.txt")
	ratios := map[figureID]float64{}
	for _, path := range paths {
		text, err := fs.ReadFile(repository, path)
		if err != nil {
			return nil, err
		}
		addRatios(ratios, string(text))
	}
	return ratios, err
}

// addRatios reads the tables that package compare prints, unless a JVM was still warming up.
func addRatios(ratios map[figureID]float64, text string) {
	if strings.Contains(text, "NOT LEVEL") {
		return
	}
	const row, figure, ours, base, ratio = 0, 1, 2, 3, 4
	againstApache := false
	for line := range strings.Lines(text) {
		cells := strings.Split(strings.TrimPrefix(line, "| "), " | ")
		if len(cells) <= ratio {
			continue
		}
		if cells[row] == "row" {
			againstApache = cells[ours] == "Kalda" && cells[base] == "Apache"
		}
		if value, err := strconv.ParseFloat(cells[ratio], 64); err == nil && againstApache {
			ratios[figureID{cells[row], cells[figure]}] = value
		}
	}
}
