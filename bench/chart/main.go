// Command chart writes the chart and the first tables of docs/reference/performance.md and of
// bench/results/README.md from the runs in bench/results. Run it in the repository's root.
package main

import (
	"fmt"
	"io/fs"
	"log"
	"os"
	"strings"
)

const (
	chartFile   = "docs/reference/performance.svg"
	pageFile    = "docs/reference/performance.md"
	resultsDir  = "bench/results/"
	detailsFile = resultsDir + "README.md"
)

// The generated part of a page lies between these lines.
const (
	tableBegin = "<!-- go run ./bench/chart writes this table. -->\n"
	tableEnd   = "<!-- End of the generated table. -->\n"
)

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

// generate returns the chart and the pages, by their paths.
func generate(repository fs.FS) (map[string][]byte, error) {
	all, err := readResults(repository)
	if err != nil {
		return nil, err
	}
	chart, err := draw(all)
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{chartFile: chart}
	for path, table := range map[string]string{pageFile: all.headlineTable(), detailsFile: all.detailedTable()} {
		page, err := fs.ReadFile(repository, path)
		if err != nil {
			return nil, err
		}
		if files[path], err = withTable(string(page), table); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	return files, nil
}

// withTable returns the page with its generated part replaced.
func withTable(page, table string) ([]byte, error) {
	before, rest, _ := strings.Cut(page, tableBegin)
	_, after, found := strings.Cut(rest, tableEnd)
	if !found {
		return nil, fmt.Errorf("the line %q or %q is missing", tableBegin, tableEnd)
	}
	return []byte(before + tableBegin + table + tableEnd + after), nil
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
