package compare

import (
	"fmt"
	"io"
	"slices"
)

// Control is the side that is the base's servers measured once more, before the first round. Each of our
// measurements then lies between two of the base's, whose ratio shows the noise, or an unfinished warm-up.
const Control = "control"

// Turns returns the sides in the order of their measurements. They alternate, and Control has only the first
// turn.
func Turns(sides []string, rounds int) []string {
	i := slices.Index(sides, Control)
	if i < 0 {
		return slices.Repeat(sides, rounds)
	}
	return append([]string{Control}, slices.Repeat(slices.Concat(sides[:i], sides[i+1:]), rounds)...)
}

// Results collects measurements, and prints each as it arrives.
type Results struct {
	Out io.Writer

	series []series
	notes  []string
}

// series holds a figure's values by side, in the order of the rounds.
type series struct {
	row, figure string
	values      map[string][]float64
}

// Add records a side's next value of a figure, whose name includes the unit.
func (r *Results) Add(row, figure, side string, value float64) {
	i := slices.IndexFunc(r.series, func(s series) bool { return s.row == row && s.figure == figure })
	if i < 0 {
		i, r.series = len(r.series), append(r.series, series{row, figure, map[string][]float64{}})
	}
	values := r.series[i].values
	values[side] = append(values[side], value)
	fmt.Fprintf(r.Out, "%d %s %s %.2f %s\n", len(values[side]), side, row, value, figure)
}

// Note records a remark that the tables must be read with.
func (r *Results) Note(format string, args ...any) {
	note := fmt.Sprintf(format, args...)
	r.notes = append(r.notes, note)
	fmt.Fprintln(r.Out, "#", note)
}

// AddWarmUp records how a side's warm-up ended.
func (r *Results) AddWarmUp(row, side string, w WarmUp) {
	fmt.Fprintf(r.Out, "# %s: windows of the warm-up of %s: %.0f\n", row, side, w.Rates)
	r.Note("%s: warm-up of %s: %v", row, side, w)
}

// NoteIdleLoad records that the servers which awaited their turn used that many cores, if that can have
// disturbed the measured side.
func (r *Results) NoteIdleLoad(row, side string, cores float64) {
	const tolerated = 0.05
	if cores > tolerated {
		r.Note("%s: idle servers used %.0f%% of a core while %s was measured", row, 100*cores, side)
	}
}

// Column is a side and its title in a table.
type Column struct{ Side, Title string }

// Table selects the figures of two sides.
type Table struct {
	Ours, Base Column
	// Include chooses figures by the sides that have them.
	Include func(has func(side string) bool) bool
	// WithoutControl says that the side Control did not measure Base's servers.
	WithoutControl bool
}

// Print writes Markdown tables with one figure to a cell, and then the notes. It leaves out an empty table.
// A ratio is the median of the ratios within each round, which cancel the machine's drift better than a
// ratio of medians does.
func (r *Results) Print(tables ...Table) {
	for _, t := range tables {
		header := fmt.Sprintf("\n| row | figure | %[1]s | %[2]s | ratio | lowest | highest "+
			"| control | lowest | highest |\n|---|---|--:|--:|--:|--:|--:|--:|--:|--:|\n",
			t.Ours.Title, t.Base.Title)
		for _, s := range r.series {
			if t.Include != nil && !t.Include(func(side string) bool { return s.values[side] != nil }) {
				continue
			}
			ours, base := s.values[t.Ours.Side], s.values[t.Base.Side]
			var previous []float64 // the base's value before each round
			if control := s.values[Control]; control != nil && !t.WithoutControl {
				previous = slices.Concat(control, base)
			}
			fmt.Fprintf(r.Out, "%s| %s | %s | %s | %s | %s | %s |\n", header, s.row, s.figure,
				formatMedian(ours), formatMedian(base), ratioCells(ours, base), ratioCells(previous, base))
			header = ""
		}
	}
	fmt.Fprintln(r.Out)
	for _, note := range r.notes {
		fmt.Fprintln(r.Out, "-", note)
	}
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

func formatMedian(values []float64) string {
	if len(values) == 0 {
		return "-"
	}
	return format(median(values))
}

// format keeps at least two significant digits.
func format(value float64) string {
	switch {
	case value >= 100:
		return fmt.Sprintf("%.0f", value)
	case value >= 0.1:
		return fmt.Sprintf("%.2f", value)
	}
	return fmt.Sprintf("%#.2g", value)
}

// ratioCells gives the median, the lowest and the highest of the ratios within each round.
func ratioCells(values, base []float64) string {
	var ratios []float64
	for i := range min(len(values), len(base)) {
		if base[i] != 0 {
			ratios = append(ratios, values[i]/base[i])
		}
	}
	if len(ratios) == 0 {
		return "- | - | -"
	}
	return format(median(ratios)) + " | " + format(slices.Min(ratios)) + " | " + format(slices.Max(ratios))
}
