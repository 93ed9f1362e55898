package main

import (
	"bytes"
	"fmt"
	"html"
	"math"
	"slices"
	"strconv"
)

// The layout, in pixels.
const (
	width, height           = 720, 380
	panelWidth, panelHeight = 280, 210
	panelsLeft, panelsTop   = 60, 120
	panelGap                = 70
)

// opening gives the chart a background of its own, because a page's theme can differ from the system's.
const opening = `<svg xmlns="http://www.w3.org/2000/svg" role="img"
  width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d">
<title>Latency from producer to consumer, by percentile</title>
<style>
text { font: 13px system-ui, sans-serif; fill: #1f2328 }
polyline { fill: none; stroke-width: 2.5 }
.page { fill: #ffffff } .grid { stroke: #d1d9e0; stroke-width: 1 }
.bold { font-weight: 600 } .title { font-size: 17px } .end { text-anchor: end } .middle { text-anchor: middle }
.apache { stroke: #d1730f } .kalda { stroke: #2f81e0 } .synced { stroke: #2f81e0; stroke-dasharray: 6 4 }
@media (prefers-color-scheme: dark) { text { fill: #e6edf3 } .page { fill: #0d1117 } .grid { stroke: #3d444d } }
</style>
<rect class="page" width="%[1]d" height="%[2]d" rx="6"/>
<text class="bold title" x="20" y="32">Latency from producer to consumer, by percentile</text>
<text x="20" y="54">Milliseconds, on a logarithmic scale. Lower is faster.</text>
`

// panels lists the loads that the chart shows, from left to right.
var panels = []struct{ title, row string }{
	{"Keyed: 1,500 records a second", "steady-keyed-1500"},
	{"Bulk: 20,000 records a second", "steady-bulk-20000"},
}

// curve is one server's line in each panel.
type curve struct {
	label, class string
	rowPrefix    string
	value        func(result) string
}

var curves = []curve{
	{"Apache Kafka", "apache", "", func(r result) string { return r.apache }},
	{"Kalda", "kalda", "", func(r result) string { return r.kalda }},
	{"Kalda, syncing every record", "synced", "synced-", func(r result) string { return r.kalda }},
}

// percentiles are those that bench/cluster pools.
var percentiles = []float64{50, 75, 90, 95, 99, 99.5, 99.9, 99.99}

// latencies returns the milliseconds of a row at each of percentiles.
func (c curve) latencies(all results, row string) ([]float64, error) {
	var ms []float64
	for _, percent := range percentiles {
		id := figureID{c.rowPrefix + row, fmt.Sprintf("pooled p%g ms", percent)}
		value, err := strconv.ParseFloat(c.value(all[id]), 64)
		if err != nil {
			return nil, fmt.Errorf("%s has no result for %s of %s", resultsDir, id.figure, id.row)
		}
		ms = append(ms, value)
	}
	return ms, nil
}

// draw returns the chart as SVG. The panels share a scale, from 1 ms to the next power of ten.
func draw(all results) ([]byte, error) {
	c := canvas{decades: 1}
	latencies := make([][][]float64, len(panels)) // by panel and curve
	for i, p := range panels {
		for _, line := range curves {
			ms, err := line.latencies(all, p.row)
			if err != nil {
				return nil, err
			}
			latencies[i] = append(latencies[i], ms)
			c.decades = max(c.decades, math.Ceil(math.Log10(slices.Max(ms))))
		}
	}
	c.legend()
	for i, p := range panels {
		c.left = float64(panelsLeft + i*(panelWidth+panelGap))
		c.text("bold", c.left, panelsTop-12, p.title)
		c.axes()
		for j, line := range curves {
			c.curve(line.class, latencies[i][j])
		}
	}
	return fmt.Appendf(fmt.Appendf(nil, opening, width, height), "%s</svg>\n", &c.body), nil
}

type canvas struct {
	body    bytes.Buffer
	left    float64 // of the current panel
	decades float64 // on the vertical axis
}

// x gives each further nine of a percentile the same width.
func (c *canvas) x(percent float64) float64 {
	nines := func(percent float64) float64 { return -math.Log10(1 - percent/100) }
	first, last := nines(percentiles[0]), nines(percentiles[len(percentiles)-1])
	return c.left + panelWidth*(nines(percent)-first)/(last-first)
}

func (c *canvas) y(ms float64) float64 { return panelsTop + panelHeight*(1-math.Log10(ms)/c.decades) }

func (c *canvas) legend() {
	const baseline, sampleWidth, letterWidth = 80, 28, 7
	x := 20.0
	for _, line := range curves {
		c.polyline(line.class, x, baseline-4, x+sampleWidth, baseline-4)
		c.text("label", x+sampleWidth+6, baseline, line.label)
		x += float64(2*sampleWidth + letterWidth*len(line.label))
	}
}

func (c *canvas) axes() {
	for ms := 1.0; ms <= math.Pow(10, c.decades); ms *= 10 {
		c.polyline("grid", c.left, c.y(ms), c.left+panelWidth, c.y(ms))
		c.text("end", c.left-6, c.y(ms)+4, withCommas(fmt.Sprint(ms)))
	}
	for _, percent := range []float64{50, 90, 99, 99.9, 99.99} {
		c.polyline("grid", c.x(percent), panelsTop, c.x(percent), panelsTop+panelHeight)
		c.text("middle", c.x(percent), panelsTop+panelHeight+20, fmt.Sprint("p", percent))
	}
}

func (c *canvas) curve(class string, ms []float64) {
	var points []float64
	for i, percent := range percentiles {
		points = append(points, c.x(percent), c.y(ms[i]))
	}
	c.polyline(class, points...)
}

// polyline takes the x and the y of each point in turn.
func (c *canvas) polyline(class string, points ...float64) {
	list := bytes.Trim(fmt.Appendf(nil, "%.0f", points), "[]")
	fmt.Fprintf(&c.body, `<polyline class="%s" points="%s"/>`+"\n", class, list)
}

func (c *canvas) text(class string, x, y float64, words string) {
	fmt.Fprintf(&c.body, `<text class="%s" x="%.0f" y="%.0f">%s</text>`+"\n",
		class, x, y, html.EscapeString(words))
}
