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

// series are rates at obs.HistoryInterval that end now.
type series struct {
	name  string
	rates []float64
}

// chart is a stack of areas.
type chart struct {
	Title, Current, Top, Middle, Span string
	Layers                            []layer // from the top down, so that each paints over the one before
}

type layer struct {
	Name, Line, Area string
	Color            int
}

// newChart stacks the series, or shows only their sum if there are too many. It aligns them by their ends,
// so the nodes' clocks do not matter.
func newChart(title string, units scale, all []series) chart {
	length := 0
	for _, s := range all {
		length = max(length, len(s.rates))
	}
	width := max(length, minChartSamples)
	c := chart{Title: title, Current: unknown, Span: formatAge(time.Duration(width-1) * obs.HistoryInterval)}
	if length == 0 {
		return c
	}
	var stacked []series
	total := make([]float64, length)
	for _, s := range all {
		for i, rate := range movingAverage(s.rates) {
			total[length-len(s.rates)+i] += rate
		}
		stacked = append(stacked, series{s.name, slices.Clone(total)})
	}
	if len(all) > maxLayers {
		stacked = []series{{"all brokers", total}}
	}
	top := units.roundUp(slices.Max(total))
	c.Current, c.Top, c.Middle = units.format(total[length-1]), units.format(top), units.format(top/2)
	x := func(i int) float64 { return float64(width-length+i) * chartWidth / float64(width-1) }
	for color, s := range slices.Backward(stacked) {
		if len(all) <= maxLayers && len(all[color].rates) == 0 {
			continue
		}
		var line strings.Builder
		for i, rate := range s.rates {
			fmt.Fprintf(&line, "%.1f,%.1f ", x(i), chartHeight*(1-rate/top))
		}
		area := fmt.Sprintf("%s%d,%d %.1f,%[3]d", &line, chartWidth, chartHeight, x(0))
		c.Layers = append(c.Layers, layer{Name: s.name, Line: line.String(), Area: area, Color: color})
	}
	return c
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
