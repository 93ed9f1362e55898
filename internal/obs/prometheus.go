package obs

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/common/expfmt"
)

// maxScrapes bounds the concurrent requests to a Handler.
const maxScrapes = 4

// Handler serves the metrics in Prometheus' text format. Nothing is set up before the first request.
func (r *Registry) Handler() http.Handler {
	slots := make(chan struct{}, maxScrapes)
	return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		default:
			http.Error(w, "too many concurrent scrapes; try again later", http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", string(expfmt.NewFormat(expfmt.TypeTextPlain)))
		out := io.Writer(w)
		if strings.Contains(q.Header.Get("Accept-Encoding"), "gzip") {
			w.Header().Set("Content-Encoding", "gzip")
			compressed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // The level is valid.
			defer func() { _ = compressed.Close() }()
			out = compressed
		}
		_ = r.WriteFor(q.Context(), out) // Invalid series are left out, and the rest is served.
	})
}

// Write renders the metrics as Prometheus text.
func (r *Registry) Write(w io.Writer) error { return r.write(context.Background(), w, false) }

// WriteFor renders what a scrape with this context would get.
func (r *Registry) WriteFor(ctx context.Context, w io.Writer) error {
	return r.write(ctx, w, r.Hide != nil)
}

func (r *Registry) write(ctx context.Context, w io.Writer, filtered bool) error {
	r.once.Do(func() {
		r.library = prometheus.NewRegistry()
		r.library.MustRegister(
			collectors.NewGoCollector(),
			collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
			&bridge{reg: r},
		)
	})
	text := &TextWriter{out: bufio.NewWriterSize(w, 32<<10)}
	families, err := r.library.Gather()
	encoder := expfmt.NewEncoder(text.out, expfmt.NewFormat(expfmt.TypeTextPlain))
	for _, f := range families {
		shown := f.Metric[:0]
		for _, m := range f.Metric {
			hidden := false
			for _, l := range m.Label {
				hidden = hidden || filtered && r.Hide(ctx, l.GetName(), l.GetValue())
			}
			if !hidden {
				shown = append(shown, m)
			}
		}
		f.Metric = shown
		if len(shown) > 0 {
			err = cmp.Or(err, encoder.Encode(f))
		}
	}
	r.mu.Lock()
	streams := slices.Clip(r.streams)
	r.mu.Unlock()
	for _, stream := range streams {
		stream(ctx, text)
	}
	if err = cmp.Or(err, text.out.Flush()); err != nil {
		return fmt.Errorf("writing metrics: %w", err)
	}
	return nil
}

// bridge turns a scrape of the Registry into Prometheus' metrics. It describes nothing, which makes it an
// unchecked collector: which metrics exist is only known at the scrape.
type bridge struct{ reg *Registry }

// Describe implements prometheus.Collector.
func (*bridge) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (b *bridge) Collect(out chan<- prometheus.Metric) {
	descs := map[*Desc]*prometheus.Desc{}
	b.reg.collect(func(s Sample) {
		d := descs[s.Desc]
		if d == nil {
			d = prometheus.NewDesc(s.Desc.Name, s.Desc.Help, s.Desc.Labels, nil)
			descs[s.Desc] = d
		}
		s.Values = validLabels(s.Values)
		m, err := s.metric(d)
		if err != nil {
			m = prometheus.NewInvalidMetric(d, err)
		}
		out <- m
	})
}

func (s *Sample) metric(d *prometheus.Desc) (prometheus.Metric, error) {
	switch s.Desc.Kind {
	case KindCounter:
		return prometheus.NewConstMetric(d, prometheus.CounterValue, s.Value, s.Values...)
	case KindSummary:
		quantiles := make(map[float64]float64, len(s.Desc.Quantiles))
		for _, q := range s.Desc.Quantiles {
			quantiles[q] = math.NaN()
			if s.Summary.Count > 0 && s.Summary.quantile != nil {
				quantiles[q] = float64(s.Summary.Quantile(q))
			}
		}
		count, sum := uint64(s.Summary.Count), float64(s.Summary.Sum)
		return prometheus.NewConstSummary(d, count, sum, quantiles, s.Values...)
	case KindGauge:
		return prometheus.NewConstMetric(d, prometheus.GaugeValue, s.Value, s.Values...)
	}
	scale := 1.0
	if s.Desc.Kind == KindTimer {
		scale = 1e-3 // microseconds to milliseconds
	}
	var total uint64
	bounds := make(map[float64]uint64, buckets)
	for i, count := range s.Hist.snapshot() {
		total += uint64(count)
		if i < buckets {
			bounds[math.Ldexp(scale, i)] = total
		}
	}
	return prometheus.NewConstHistogram(d, total, float64(s.Hist.Sum())*scale, bounds, s.Values...)
}

// validLabels spells out label values that are not UTF-8, such as a client id in Latin-1: Prometheus would
// drop their samples. Replacing the bad bytes with U+FFFD could give two series the same name.
func validLabels(values []string) []string {
	for i, v := range values {
		if !utf8.ValidString(v) {
			quoted := strconv.Quote(v)
			values = slices.Clone(values)
			values[i] = quoted[1 : len(quoted)-1]
		}
	}
	return values
}
