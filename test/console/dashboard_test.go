//go:build processes && unix

package console

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/transport/porttest"
	"github.com/kalda/kalda/test/suite"
)

const (
	dashboardFile = "../../packaging/grafana/kalda.json"
	// Prometheus takes five seconds to find its targets, and a rate needs two scrapes.
	dashboardWaitLimit = 40 * time.Second
)

// dashboard is the part of Grafana's model that holds queries.
type dashboard struct {
	Templating struct{ List []variable }
	Panels     []panel
}

type variable struct {
	Name, Type, Query, AllValue string
	IncludeAll                  bool
}

type panel struct {
	Title, Type string
	Targets     []struct{ Expr string }
	Panels      []panel // of a collapsed row
}

func loadDashboard(t *testing.T) (d dashboard) {
	text, err := os.ReadFile(dashboardFile)
	suite.Must(t, err)
	suite.Must(t, json.Unmarshal(text, &d))
	for _, row := range d.Panels {
		d.Panels = append(d.Panels, row.Panels...)
	}
	queries := 0
	for _, p := range d.Panels {
		if queries += len(p.Targets); len(p.Targets) == 0 && p.Type != "row" {
			t.Errorf("panel %q has no query", p.Title)
		}
	}
	if inFile := strings.Count(string(text), `"expr"`); queries == 0 || queries != inFile {
		t.Fatalf("found %d of the dashboard's %d queries", queries, inFile)
	}
	return d
}

// prometheus is the URL of a running Prometheus.
type prometheus string

func startPrometheus(t *testing.T, jobs map[string][]server) prometheus {
	lines := []string{"global: {scrape_interval: 1s}", "scrape_configs:"}
	for job, servers := range jobs {
		lines = append(lines, "  - job_name: "+job, "    static_configs:")
		for _, s := range servers {
			lines = append(lines, fmt.Sprintf("      - targets: [%q]", strings.TrimPrefix(s.url, "http://")))
		}
	}
	dir, addr := t.TempDir(), porttest.Addr(t)
	spawn(t, "prometheus", "--config.file="+writeLines(t, dir+"/prometheus.yml", lines...),
		"--storage.tsdb.path="+dir+"/data", "--web.listen-address="+addr)
	eventually(t, func() error { _, err := get("http://" + addr + "/-/ready"); return err })
	return prometheus("http://" + addr)
}

func (p prometheus) call(path string, query url.Values, data any) error {
	body, err := get(string(p) + "/api/v1/" + path + "?" + query.Encode())
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(body), &struct{ Data any }{data})
}

// wantData fails unless a query returns a series with a number.
func (p prometheus) wantData(query string) error {
	var data struct{ Result []struct{ Value [2]any } }
	if err := p.call("query", url.Values{"query": {query}}, &data); err != nil {
		return err
	}
	for _, series := range data.Result {
		if series.Value[1] != "NaN" {
			return nil
		}
	}
	return fmt.Errorf("no data for %s", query)
}

var labelValues = regexp.MustCompile(`^label_values\((.+), (\w+)\)$`)

// options returns what a variable offers.
func (p prometheus) options(query string) (values []string, err error) {
	parts := labelValues.FindStringSubmatch(query)
	if parts == nil {
		return nil, fmt.Errorf("%s is not a call of label_values", query)
	}
	err = p.call("label/"+parts[2]+"/values", url.Values{"match[]": {parts[1]}}, &values)
	return values, err
}

// run fills in the variables as Grafana does, and runs every query. A variable without a choice is "All".
func (p prometheus) run(d dashboard, choices map[string]string) (err error) {
	values := map[string]string{"__rate_interval": "1m", "__range": "1h"}
	expand := func(query string) string {
		return os.Expand(query, func(name string) string {
			if values[name] == "" {
				err = errors.Join(err, fmt.Errorf("%s uses the unknown variable %s", query, name))
			}
			return values[name]
		})
	}
	for _, v := range d.Templating.List {
		if v.Type == "datasource" {
			continue
		}
		options, err := p.options(expand(v.Query))
		choice, chosen := choices[v.Name]
		switch {
		case err != nil:
			return err
		case !chosen && v.IncludeAll && len(options) > 0:
			values[v.Name] = v.AllValue
		case !slices.Contains(options, choice):
			return fmt.Errorf("variable %s offers %q, and not %q", v.Name, options, choice)
		case v.IncludeAll:
			quoted := strconv.Quote(regexp.QuoteMeta(choice))
			values[v.Name] = quoted[1 : len(quoted)-1]
		default:
			values[v.Name] = choice
		}
	}
	for _, panel := range d.Panels {
		for _, target := range panel.Targets {
			if failure := p.wantData(expand(target.Expr)); failure != nil {
				err = errors.Join(err, fmt.Errorf("%s: %w", panel.Title, failure))
			}
		}
	}
	return err
}

func TestDashboard_EveryQueryHasData(t *testing.T) {
	const oddGroup = `<b>"a\b" (.*)</b>`
	d := loadDashboard(t)
	jobs := map[string][]server{
		"default":   startKafka(t, 3, "offsets.topic.num.partitions=3"),
		"in-totals": startKafka(t, 3, "offsets.topic.num.partitions=3", "kalda.metrics.topics.in.totals=true"),
		"zookeeper": startZooKeeper(t, 3),
	}
	p := startPrometheus(t, jobs)
	for _, job := range []string{"default", "in-totals"} {
		keepBusy(t, jobs[job][0])
		commit(t, newClient(t, jobs[job][0]), oddGroup, "page-views", 0, 0)
	}
	for _, choices := range []map[string]string{
		{"job": "default", "ensemble": "zookeeper"},
		{"job": "in-totals", "ensemble": "zookeeper"},
		{"job": "default", "ensemble": "zookeeper", "topic": "page-views", "group": oddGroup},
	} {
		eventuallyWithin(t, dashboardWaitLimit, func() error { return p.run(d, choices) })
	}
	// The checks themselves must be able to fail.
	for _, query := range []string{"kalda_no_such_series", "sum(", "0 / (0 * kalda_ready)"} {
		if p.wantData(query) == nil {
			t.Errorf("%s passes", query)
		}
	}
}
