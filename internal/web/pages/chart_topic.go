package pages

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/obs/traffic"
)

// topicCharts stacks a topic's past rates on each broker that holds one of its replicas. Any of those may
// have been a leader, or have served consumers.
func topicCharts(t *meta.Topic, histories []traffic.History) chartGroup {
	reported := map[meta.NodeID]traffic.History{}
	for _, h := range histories {
		reported[meta.NodeID(h.Broker)] = h
	}
	holders := map[meta.NodeID]bool{}
	for _, p := range t.Partitions {
		for _, id := range p.Replicas {
			holders[id] = true
		}
	}
	var records, in, out []series
	var silent []string
	lengths := map[meta.NodeID]int{}
	for _, id := range slices.Sorted(maps.Keys(holders)) {
		h, hasReported := reported[id]
		if !hasReported {
			silent = append(silent, fmt.Sprint(id))
			continue
		}
		samples := slices.Concat(h.Rates[max(0, len(h.Rates)-traffic.HistorySteps):], []traffic.Rates{h.Now})
		lengths[id] = len(samples)
		column := func(of func(traffic.Rates) float64) series {
			s := series{name: fmt.Sprint("broker ", id)}
			for _, rates := range samples {
				s.values = append(s.values, of(rates))
			}
			return s
		}
		records = append(records, column(func(r traffic.Rates) float64 { return r.RecordsIn }))
		in = append(in, column(func(r traffic.Rates) float64 { return r.BytesIn }))
		out = append(out, column(func(r traffic.Rates) float64 { return r.BytesOut }))
	}
	draw := func(title string, units scale, all []series) chart {
		return plot{title, units, "/s", traffic.HistoryStep, "all brokers"}.draw(all)
	}
	group := chartGroup{Legend: legendOf(records), Notes: restartNotes(lengths), Charts: []chart{
		draw("Records in", countScale, records),
		draw("Bytes in", byteScale, in),
		draw("Bytes out", byteScale, out),
	}}
	if len(silent) > 0 {
		group.Notes = append(group.Notes, "The graphs lack the share of broker "+strings.Join(silent, ", ")+
			". A broker reports no history while it is down, or if it runs Apache Kafka or a Kalda before 0.6.0.")
	}
	return group
}

// restartNotes names the brokers whose histories are shorter than the others'.
func restartNotes(lengths map[meta.NodeID]int) (notes []string) {
	const tolerance = 2 // samples, for brokers that have started together
	longest := 0
	for _, length := range lengths {
		longest = max(longest, length)
	}
	for _, id := range slices.Sorted(maps.Keys(lengths)) {
		if lengths[id] < longest-tolerance {
			uptime := formatAge(time.Duration(lengths[id]) * traffic.HistoryStep)
			notes = append(notes, fmt.Sprintf("Broker %d started about %s ago, so the graphs lack its earlier share.", id, uptime))
		}
	}
	return notes
}
