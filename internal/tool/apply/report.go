package apply

import (
	"bufio"
	"fmt"
	"io"

	"github.com/kalda/kalda/internal/core/desired"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/tool/cli"
)

// maxRemarks bounds the errors, and the warnings, that are printed.
const maxRemarks = 50

func printPlan(w io.Writer, plan *desired.Plan) {
	out := bufio.NewWriter(w)
	verbs := [...]string{desired.Create: "create", desired.Change: "change", desired.Delete: "delete"}
	for _, o := range plan.Outlines() {
		fmt.Fprintf(out, "%s %s %s\n", verbs[o.Action], o.Kind, printable.Name(o.Name))
		for _, d := range o.Details {
			if d.Risk == 0 {
				fmt.Fprintf(out, "    %s\n", printable.Line(d.Text))
			} else {
				fmt.Fprintf(out, "  ! %s  [%s: %s]\n", printable.Line(d.Text), d.Risk, d.Reason)
			}
		}
	}
	switch {
	case !plan.IsEmpty():
		fmt.Fprintf(out, "Plan: %d to create, %d to change, %d to delete.\n",
			plan.Count(desired.Create), plan.Count(desired.Change), plan.Count(desired.Delete))
	case len(plan.Errors) == 0:
		fmt.Fprintln(out, "No differences.")
	}
	_ = out.Flush() // cli.Env.Run reports output that was lost.
}

// report prints what was found before the first change, and returns an error if there are errors.
func report(env *cli.Env, found desired.Findings) error {
	for i, warning := range found.Warnings {
		if i == maxRemarks {
			env.Warnf("%d more warnings are not shown.", len(found.Warnings)-i)
			break
		}
		env.Warnf("%v", warning)
	}
	switch {
	case len(found.Errors) > 0:
		return fmt.Errorf("nothing was changed: %w", summarize(env, found.Errors))
	case len(found.Warnings) > 0 && env.Strict():
		return fmt.Errorf("nothing was changed, because of --strict: %s", printable.Line(found.Warnings[0].Error()))
	}
	return nil
}

// summarize returns one error for the last line of a run. If there are several, it prints them first.
func summarize(env *cli.Env, failures []desired.Remark) error {
	first := printable.Line(failures[0].Error())
	if len(failures) == 1 {
		return fmt.Errorf("%s", first)
	}
	for _, failure := range failures[:min(len(failures), maxRemarks)] {
		fmt.Fprintln(env.Err, printable.Line(failure.Error()))
	}
	return fmt.Errorf("%d errors; the first is %s", len(failures), first)
}
