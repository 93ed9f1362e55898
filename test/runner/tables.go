package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// printResults prints the table of a run. It returns an error unless every suite has passed or was skipped.
func printResults(out io.Writer, results []result) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nsuite\tchecks passed\tseconds\tCPU seconds\tresult")
	names := map[outcome][]string{}
	var failedBefore []string
	for _, r := range results {
		if r.Outcome == passed && r.EarlierFailures > 0 {
			failedBefore = append(failedBefore, r.Name)
		}
		names[r.Outcome] = append(names[r.Outcome], r.Name)
		fmt.Fprintf(table, "%s\t%d\t%.0f\t%.0f\t%s\n", r.Name, r.Checks, r.Took.Seconds(), r.CPU.Seconds(), r.verdict())
	}
	summary := fmt.Sprintf("%d passed, %d failed", len(names[passed]), len(names[failed]))
	if notRun := len(names[skipped]) + len(names[unfinished]); notRun > 0 {
		summary += fmt.Sprintf(", %d skipped", notRun)
	}
	fmt.Fprintln(table, summary)
	err := table.Flush()
	for _, r := range results {
		fmt.Fprint(out, r.Excerpt)
	}
	for _, bad := range []outcome{failed, unfinished} {
		if len(names[bad]) > 0 {
			err = errors.Join(err, fmt.Errorf("%s: %s", bad, strings.Join(names[bad], ", ")))
		}
	}
	if len(failedBefore) > 0 {
		err = errors.Join(err, fmt.Errorf("failed in an earlier call: %s", strings.Join(failedBefore, ", ")))
	}
	if err == nil && len(names[passed]) == 0 {
		return errors.New("no suite ran")
	}
	return err
}

func (r result) verdict() string {
	switch {
	case r.Outcome == passed && r.EarlierFailures > 0:
		return fmt.Sprintf("ok, but failed in %d of %d runs", r.EarlierFailures, r.EarlierFailures+1)
	case r.Outcome == passed:
		return "ok"
	case r.Outcome == failed:
		return "FAILED: " + r.Reason
	default:
		return "not run: " + r.Reason
	}
}

func printList(out io.Writer) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "suite\twhat it checks [what it needs besides Go]")
	for _, s := range slices.Concat(suites, recorders) {
		needs := strings.Join(append(strings.Fields(s.needs), s.libraries...), ", ")
		fmt.Fprintf(table, "%s\t%s\n", s.name, strings.TrimSuffix(s.about+" ["+needs+"]", " []"))
	}
	fmt.Fprintln(table, "\ngroup\tmembers")
	for _, g := range groups {
		fmt.Fprintf(table, "%s\t%s\n", g.name, strings.TrimSuffix(g.members+" (short: "+g.short+")", " (short: )"))
	}
	fmt.Fprintln(table, "\nlevel\tmembers, each in its short form")
	for _, l := range levels {
		fmt.Fprintf(table, "%s\t%s\n", l.name, strings.Join(strings.Fields(l.members), " "))
	}
	return table.Flush()
}
