// Command chart writes the chart and the first table of docs/reference/performance.md from the files in
// bench/results. Run it in the repository's root.
package main

import (
	"io/fs"
	"log"
	"os"
	"strconv"
	"strings"
)

const (
	chartFile  = "docs/reference/performance.svg"
	pageFile   = "docs/reference/performance.md"
	resultsDir = "bench/results/"
)

// bar is one figure of one row of a benchmark.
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
	files, err := generate(os.DirFS("."))
	if err != nil {
		log.Fatal(err)
	}
	for path, content := range files {
		if err := os.WriteFile(path, content, 0o644); err != nil {
			log.Fatal(err)
		}
	}
}

// generate returns the chart and the page, by their paths.
func generate(repository fs.FS) (map[string][]byte, error) {
	all, err := readResults(repository)
	if err != nil {
		return nil, err
	}
	oldPage, err := fs.ReadFile(repository, pageFile)
	if err != nil {
		return nil, err
	}
	page, err := withTable(string(oldPage), all)
	return map[string][]byte{chartFile: draw(all.ratios()), pageFile: []byte(page)}, err
}

type figureID struct{ row, figure string }

// result is one line of a table that package compare has printed.
type result struct {
	file                            string // in resultsDir
	kalda, apache                   string
	ratio, lowest, highest, control string
}

// results has the latest comparison of each figure with Apache.
type results map[figureID]result

// readResults reads the files in the order of their names, which begin with their dates.
func readResults(repository fs.FS) (results, error) {
	paths, err := fs.Glob(repository, resultsDir+"*.txt")
	all := results{}
	for _, path := range paths {
		text, err := fs.ReadFile(repository, path)
		if err != nil {
			return nil, err
		}
		all.add(strings.TrimPrefix(path, resultsDir), string(text))
	}
	return all, err
}

// add reads the tables of one file, unless a JVM was still warming up.
func (all results) add(file, text string) {
	if strings.Contains(text, "NOT LEVEL") {
		return
	}
	const row, figure, ours, base, ratio, lowest, highest, control = 0, 1, 2, 3, 4, 5, 6, 7
	againstApache := false
	for line := range strings.Lines(text) {
		cells := strings.Split(strings.TrimPrefix(line, "| "), " | ")
		switch {
		case len(cells) <= control:
		case cells[row] == "row":
			againstApache = cells[ours] == "Kalda" && cells[base] == "Apache"
		case againstApache && cells[ratio] != "-":
			all[figureID{cells[row], cells[figure]}] = result{
				file: file, kalda: cells[ours], apache: cells[base],
				ratio: cells[ratio], lowest: cells[lowest], highest: cells[highest], control: cells[control],
			}
		}
	}
}

func (all results) ratios() map[figureID]float64 {
	ratios := map[figureID]float64{}
	for id, r := range all {
		if value, err := strconv.ParseFloat(r.ratio, 64); err == nil {
			ratios[id] = value
		}
	}
	return ratios
}
