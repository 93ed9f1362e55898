package healthquery

import (
	"context"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/obs"
)

// WriteMetric writes kalda_health_finding. It names no topic, group or path, so every scraper may see it.
func (c *Cache) WriteMetric(ctx context.Context, w *obs.TextWriter) {
	const name = "kalda_health_finding"
	type series struct {
		finding        health.Name
		node, severity string
	}
	written := map[series]bool{}
	write := func(s series, value float64) {
		if !written[s] {
			written[s] = true
			w.Sample(name, value, "finding", string(s.finding), "node", s.node, "severity", s.severity)
		}
	}
	w.Family(name, "gauge", "1 for each finding about the cluster, as this node sees it. The severity is error, warning, info, or symptom if another finding explains it.")
	for _, f := range c.Findings(ctx, nil) {
		write(series{f.Name, f.Node, f.Severity.String()}, 1)
		for _, symptom := range f.Symptoms {
			write(series{symptom, f.Node, "symptom"}, 1)
		}
	}
	// One series always exists, so that a healthy cluster differs from a node that lacks the metric.
	write(series{health.CheckIncomplete, "", health.Warning.String()}, 0)
}
