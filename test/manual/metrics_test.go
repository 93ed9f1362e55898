//go:build processes

package manual

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/test/suite"
)

var update = flag.Bool("update", false, "rewrite the table of docs/reference/metrics.md")

const metricsHeader = "| name | type | labels | meaning |\n|---|---|---|---|\n"

// TestMetricsPage compares the table of metrics with a scrape of a node that has every feature turned on.
func TestMetricsPage(t *testing.T) {
	r := &reader{network: newNetwork(suite.New(t), today), t: t, at: []string{"localhost"}}
	for _, s := range parseScript(t, "testdata/metrics.txt", "", nil) {
		r.take(s)
	}
	scrape, err := r.machine("localhost").run("paste_block", "cat scrape")
	suite.Must(t, err)
	const page = root + "/docs/reference/metrics.md"
	prose, table, _ := strings.Cut(readFile(t, page), metricsHeader)
	want := metricsTable(scrape)
	if *update {
		suite.Must(t, os.WriteFile(page, []byte(prose+metricsHeader+want), 0o644))
	} else if table != want {
		t.Errorf("%s is outdated: go test -tags processes ./test/manual -run MetricsPage -update", page)
	}
}

// metricsTable has a row for each family of a scrape, except those that every Go program has.
func metricsTable(scrape string) string {
	family := regexp.MustCompile(`(?m)^# HELP ((?:kafka|kalda)_\w+) (.*)\n# TYPE \w+ (\w+)\n((?:\w.*\n)*)`)
	label := regexp.MustCompile(`[{,](\w+)="`)
	var rows []string
	for _, match := range family.FindAllStringSubmatch(scrape, -1) {
		name, help, kind, series := match[1], match[2], match[3], match[4]
		var labels []string
		for _, found := range label.FindAllStringSubmatch(series, -1) {
			labels = append(labels, found[1])
		}
		slices.Sort(labels)
		rows = append(rows, fmt.Sprintf("| `%s` | %s | %s | %s |\n", name, kind, strings.Join(slices.Compact(labels), ", "), help))
	}
	slices.Sort(rows)
	return strings.Join(rows, "")
}
