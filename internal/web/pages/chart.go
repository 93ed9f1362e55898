package pages

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/obs"
)

const (
	chartWidth, chartHeight = 600, 100 // the SVG's view box
	maxLayers               = 6        // the style sheet's colors
	minChartSamples         = 16
	smoothingSamples        = 3
)

// series are evenly spaced values that end now. A negative one is unknown, and leaves a gap in the chart.
type series struct {
	name   string
	values []float64
}

// plot says how to draw some series.
type plot struct {
	title    string
	units    scale
	per      string // follows the current value
	interval time.Duration
	sumName  string // of the only layer if there are too many series
}

// chart is a stack of areas.
type chart struct {
	Title, Current, Per, Top, Middle, Span string
	Layers                                 []layer // from the top down, so that each paints over the one before
}

type layer struct {
	Name, Line, Area string
	Color            int
}

// IsPoint reports whether the line has a single point, which a browser draws only if it is given twice.
func (l layer) IsPoint() bool { return strings.Count(l.Line, ",") == 1 }

// chartGroup is a row of charts whose layers have the same colors.
type chartGroup struct {
	Charts []chart
	Legend []layer  // only their names and colors; empty for a single layer
	Notes  []string // what the charts lack
}

// legendOf names the colors that plot.draw gives to the series.
func legendOf(all []series) (legend []layer) {
	if len(all) < 2 || len(all) > maxLayers {
		return nil
	}
	for color, s := range all {
		legend = append(legend, layer{Name: s.name, Color: color})
	}
	return legend
}

// newChart draws rates that were sampled at obs.HistoryInterval.
func newChart(title string, units scale, all []series) chart {
	smoothed := make([]series, len(all))
	for i, s := range all {
		smoothed[i] = series{s.name, movingAverage(s.values)}
	}
	return plot{title, units, "/s", obs.HistoryInterval, "all brokers"}.draw(smoothed)
}

// draw stacks the series, or shows only their sum if there are too many. It aligns them by their ends, so the
// nodes' clocks do not matter.
func (p plot) draw(all []series) chart {
	length := 0
	for _, s := range all {
		length = max(length, len(s.values))
	}
	width := max(length, minChartSamples)
	span := time.Duration(width-1) * p.interval
	c := chart{Title: p.title, Current: unknown, Per: p.per, Span: formatAge(span)}
	if length == 0 {
		return c
	}
	var stacked []series
	total := make([]float64, length)
	for _, s := range all {
		addAtEnd(total, s.values)
		stacked = append(stacked, series{s.name, slices.Clone(total)})
	}
	if len(all) > maxLayers {
		stacked = []series{{p.sumName, total}}
	}
	top := p.units.roundUp(max(0, slices.Max(total)))
	c.Top, c.Middle = p.units.format(top), p.units.format(top/2)
	if current := total[length-1]; current >= 0 {
		c.Current = p.units.format(current)
	}
	x := func(i int) float64 { return float64(width-length+i) * chartWidth / float64(width-1) }
	for color, s := range slices.Backward(stacked) {
		if len(all) <= maxLayers && len(all[color].values) == 0 {
			continue
		}
		for first, last := range knownRuns(total) {
			var line strings.Builder
			for i := first; i <= last; i++ {
				fmt.Fprintf(&line, "%.1f,%.1f ", x(i), chartHeight*(1-s.values[i]/top))
			}
			area := fmt.Sprintf("%s%.1f,%d %.1f,%[3]d", &line, x(last), chartHeight, x(first))
			c.Layers = append(c.Layers, layer{Name: s.name, Line: line.String(), Area: area, Color: color})
		}
	}
	return c
}

// addAtEnd adds values to the last elements of total. A sum is unknown if one of its parts is.
func addAtEnd(total, values []float64) {
	total = total[len(total)-len(values):]
	for i, v := range values {
		if v < 0 || total[i] < 0 {
			total[i] = -1
		} else {
			total[i] += v
		}
	}
}

// knownRuns yields the first and the last index of each stretch without an unknown value.
func knownRuns(values []float64) func(yield func(first, last int) bool) {
	return func(yield func(first, last int) bool) {
		first := 0
		for i, v := range values {
			if v < 0 {
				first = i + 1
				continue
			}
			endsRun := i+1 == len(values) || values[i+1] < 0
			if endsRun && !yield(first, i) {
				return
			}
		}
	}
}

func movingAverage(rates []float64) []float64 {
	averages := make([]float64, len(rates))
	for i := range rates {
		window := rates[max(0, i+1-smoothingSamples) : i+1]
		for _, rate := range window {
			averages[i] += rate / float64(len(window))
		}
	}
	return averages
}

// roundUp returns the top of an axis that holds v: a round number in v's unit.
func (s scale) roundUp(v float64) float64 {
	unit := 1.0
	for v/unit >= s.base {
		unit *= s.base
	}
	step := math.Pow10(int(math.Log10(max(v/unit, 1))))
	return unit * min(step*(math.Floor(v/unit/step)+1), s.base)
}
