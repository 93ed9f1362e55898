package main

import (
	"bytes"
	"fmt"
	"html"
)

// The layout, in pixels.
const (
	width, margin       = 720, 20
	barsLeft, barsWidth = 240, 410
	top, lineHeight     = 58, 24
)

// opening gives the chart a background of its own, because a page's theme can differ from the system's.
const opening = `<svg xmlns="http://www.w3.org/2000/svg" role="img"
  width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d">
<title>Kalda's throughput as a multiple of Apache's</title>
<style>
text { font: 14px system-ui, sans-serif; fill: #1f2328 }
line { stroke: #1f2328; stroke-width: 1.5 }
.page { fill: #ffffff } .bar { fill: #54a0f0 } .bold { font-weight: 600 } .title { font-size: 17px }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 } line { stroke: #e6edf3 } .page { fill: #0d1117 } .bar { fill: #2f75c9 }
}
</style>
<rect class="page" width="%[1]d" height="%[2]d" rx="6"/>
<text class="bold title" x="%[3]d" y="32">Kalda's throughput as a multiple of Apache's</text>
<text x="%[3]d" y="54">Longer is faster. The line marks Apache.</text>
`

// draw returns the chart as SVG.
func draw(ratios map[figureID]float64) []byte {
	largest := 1.0
	for _, g := range groups {
		for _, b := range g.bars {
			largest = max(largest, ratios[figureID{b.row, b.figure}])
		}
	}
	c := canvas{y: top, unit: barsWidth / largest}
	for _, g := range groups {
		c.group(g, ratios)
	}
	return fmt.Appendf(fmt.Appendf(nil, opening, width, c.y+margin, margin), "%s</svg>\n", &c.body)
}

// canvas draws from top to bottom.
type canvas struct {
	body bytes.Buffer
	y    int     // the baseline of the latest line
	unit float64 // the length of a ratio of 1
}

func (c *canvas) group(g group, ratios map[figureID]float64) {
	titled := false
	for _, b := range g.bars {
		ratio, ok := ratios[figureID{b.row, b.figure}]
		if !ok {
			continue
		}
		if !titled {
			c.y += lineHeight * 3 / 2
			c.text("bold", margin, g.title)
			titled = true
		}
		c.bar(b.label, ratio)
	}
}

func (c *canvas) bar(label string, ratio float64) {
	const aboveBaseline, thickness, gap = 13, 16, (lineHeight - 16) / 2
	c.y += lineHeight
	y := c.y - aboveBaseline
	c.text("label", margin, label)
	fmt.Fprintf(&c.body, `<rect class="bar" x="%d" y="%d" width="%.0f" height="%d"/>`+"\n",
		barsLeft, y, ratio*c.unit, thickness)
	fmt.Fprintf(&c.body, `<line x1="%.0f" x2="%.0[1]f" y1="%d" y2="%d"/>`+"\n",
		barsLeft+c.unit, y-gap, y+thickness+gap)
	c.text("bold", barsLeft+max(ratio, 1)*c.unit+2*gap, fmt.Sprintf("%.2f×", ratio))
}

func (c *canvas) text(class string, x float64, words string) {
	fmt.Fprintf(&c.body, `<text class="%s" x="%.0f" y="%d">%s</text>`+"\n",
		class, x, c.y, html.EscapeString(words))
}
