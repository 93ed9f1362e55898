//go:build processes

package manual

import (
	"cmp"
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

// metricsTable lists the families of a scrape, except those that every Go program has. Families with the same
// type and meaning share a row.
func metricsTable(scrape string) string {
	family := regexp.MustCompile(`(?m)^# HELP ((?:kafka|kalda)_\w+) (.*)\n# TYPE \w+ (\w+)\n((?:\w.*\n)*)`)
	label := regexp.MustCompile(`[{,](\w+)="`)
	byMeaning := map[string]metricRow{}
	families := family.FindAllStringSubmatch(scrape, -1)
	slices.SortFunc(families, func(a, b []string) int { return strings.Compare(a[1], b[1]) })
	for _, match := range families {
		name, help, kind, series := match[1], match[2], match[3], match[4]
		var labels []string
		for _, found := range label.FindAllStringSubmatch(series, -1) {
			labels = append(labels, found[1])
		}
		slices.Sort(labels)
		row := byMeaning[kind+help]
		row.kind, row.help = kind, help
		row.names = append(row.names, "`"+name+"`")
		row.labels = append(row.labels, strings.Join(slices.Compact(labels), ", "))
		byMeaning[kind+help] = row
	}
	var rows []string
	for _, row := range byMeaning {
		rows = append(rows, row.markdown())
	}
	slices.Sort(rows)
	return strings.Join(rows, "")
}

type metricRow struct {
	kind, help string
	names      []string
	labels     []string // for each name
}

// markdown prints the labels once if all names have the same.
func (r metricRow) markdown() string {
	labels := r.labels[0]
	if slices.ContainsFunc(r.labels, func(other string) bool { return other != labels }) {
		var each []string
		for _, list := range r.labels {
			each = append(each, cmp.Or(list, "none"))
		}
		labels = strings.Join(each, "; ")
	}
	return fmt.Sprintf("| %s | %s | %s | %s |\n", strings.Join(r.names, "; "), r.kind, labels, r.help)
}
