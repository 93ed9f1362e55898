//go:build processes

package growth

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/kalda/kalda/test/suite"
)

// factor is how many times as large the second size of a dimension is.
const factor = 10

// dimension is something that can be large.
type dimension struct {
	name        string
	full, short int // the smaller size in each form of the suite
	// setUp starts servers that have the subject's size, and returns the rows. They run in their order.
	setUp func(*subject) []row
}

var dimensions = []dimension{
	{"topics", 1000, 150, topics},
	{"brokers", 3, 3, brokers},
	{"backups", 100, 5, backups},
	{"offsets", 20_000, 5000, offsets},
	{"consumer-offsets-records", 100_000, 20_000, consumerOffsetsRecords},
	{"metadata-records", 100_000, 10_000, metadataRecords},
	{"segments", 2000, 100, segments},
	{"leader-epochs", 30, 10, leaderEpochs},
	{"compacted-logs", 150, 30, compactedLogs},
	{"batch-kilobytes", 600, 600, batchKilobytes},
	{"mirrored-topics", 200, 20, mirroredTopics},
	{"acls", 5000, 2000, acls},
	{"scram-users", 1000, 1000, scramUsers},
	{"quotas", 1000, 1000, quotas},
	{"connections", 500, 200, connections},
	{"fetch-sessions", 1000, 500, fetchSessions},
	{"members", 100, 50, members},
	{"members-with-a-pattern", 20, 20, membersWithAPattern},
	{"topics-of-a-pattern", 500, 150, topicsOfAPattern},
	{"zookeeper-children", 10_000, 3000, zooKeeperChildren},
	{"zookeeper-sessions", 500, 100, zooKeeperSessions},
}

func TestGrowth(t *testing.T) {
	*suite.Kalda = suite.New(t).Kalda // It is built once.
	chosen := slices.Clone(dimensions)
	if *suite.Only != "" {
		names := strings.Split(*suite.Only, ",")
		chosen = slices.DeleteFunc(chosen, func(d dimension) bool { return !slices.Contains(names, d.name) })
		if len(chosen) != len(names) {
			t.Fatalf("-only %s: want the names of dimensions", *suite.Only)
		}
	}
	results := make([][]result, len(chosen))
	t.Cleanup(func() { suite.Must(t, printTable(t.Output(), slices.Concat(results...))) })
	for i, d := range chosen {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			d.run(t, func(r result) {
				results[i] = append(results[i], r)
				if err := r.check(); err != nil {
					t.Errorf("FAIL %s: %v", r.row.work, err)
				}
			})
		})
	}
}

func (d dimension) run(t *testing.T, report func(result)) {
	size := d.full
	if testing.Short() {
		size = d.short
	}
	small, large := newSubject(t, size), newSubject(t, factor*size)
	smallRows, largeRows := d.setUp(small), d.setUp(large)
	for i, r := range smallRows {
		smallCosts, largeCosts := compare(&trial{subject: small, row: r}, &trial{subject: large, row: largeRows[i]})
		for j, m := range r.measures {
			report(result{d.name, size, r, m, smallCosts[j], largeCosts[j]})
		}
	}
}

// result is one measure of a row at both sizes.
type result struct {
	dimension    string
	size         int // the smaller one
	row          row
	measure      *measure
	small, large float64
}

func (r result) ratio() float64 { return r.large / r.small }

// exception returns that of the row, if it covers the measure.
func (r result) exception() *exception {
	if e := r.row.exception; e != nil && (e.measure == nil || e.measure == r.measure) {
		return e
	}
	return nil
}

// bound returns the highest ratio that passes.
func (r result) bound() float64 {
	if e := r.exception(); e != nil {
		return e.bound
	}
	return r.row.kind.aim
}

func (r result) check() error {
	if r.small <= 0 || r.large <= 0 {
		return fmt.Errorf("%s: %g and %g; want costs above those of an idle server",
			r.measure.name, r.small, r.large)
	}
	if r.ratio() > r.bound() {
		return fmt.Errorf("%s: %.1f at size %d, and %.1f at %d; want at most %g times as much",
			r.measure.name, r.small, r.size, r.large, factor*r.size, r.bound())
	}
	return nil
}

func (r result) verdict() string {
	switch {
	case r.check() != nil:
		return "FAILED"
	case r.exception() == nil:
		return "ok"
	case r.ratio() <= r.row.kind.aim:
		return "ok without the exception " + r.exception().name
	}
	return "EXCEPTION " + r.exception().name
}

// printTable prints all costs, and then the reasons of the exceptions among them.
func printTable(out io.Writer, results []result) error {
	var exceptions []*exception
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "dimension\tsizes\twork\tkind\tmeasure\tsmall\tlarge\tratio\tbound\tverdict")
	for _, r := range results {
		fmt.Fprintf(table, "%s\t%d, %d\t%s\t%s\t%s\t%.1f\t%.1f\t%.1f\t%g\t%s\n",
			r.dimension, r.size, factor*r.size, r.row.work, r.row.kind.name, r.measure.name,
			r.small, r.large, r.ratio(), r.bound(), r.verdict())
		if e := r.exception(); e != nil && !slices.Contains(exceptions, e) {
			exceptions = append(exceptions, e)
		}
	}
	for _, e := range exceptions {
		fmt.Fprintf(table, "exception %s: %s\n", e.name, e.reason)
	}
	return table.Flush()
}
