package obs

import (
	"context"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// Kind is how a metric behaves.
type Kind int8

// The kinds of metrics.
const (
	KindCounter Kind = iota
	KindGauge
	KindHistogram // plain values
	KindTimer     // a histogram of durations, rendered in milliseconds as Apache's *TimeMs are
	KindSummary   // count, sum and quantiles
)

// Desc names a metric. Labels are the label names, in the order in which values are given.
type Desc struct {
	Name   string
	Help   string
	Kind   Kind
	Labels []string

	Quantiles []float64 // of a KindSummary
}

// Sample is one value given by a scrape function. The kind of Desc selects Value, Hist or Summary.
type Sample struct {
	Desc    *Desc
	Values  []string // of Desc.Labels
	Value   float64
	Hist    *Histogram
	Summary *SummaryValues
}

// Registry holds the metrics of a process. The zero value is ready.
type Registry struct {
	// Hide reports whether a series of OnScrape with this label is left out of an HTTP response. It may be nil,
	// and must be set before the first scrape.
	Hide func(request context.Context, label, value string) bool

	mu      sync.Mutex
	scrapes []func(emit func(Sample))
	streams []func(context.Context, *TextWriter)

	once    sync.Once
	library *prometheus.Registry
}

// Stream adds a function that writes whole families on every scrape. It gets the request's context.
func (r *Registry) Stream(fn func(context.Context, *TextWriter)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.streams = append(r.streams, fn)
}

// OnScrape adds a function that emits samples; it runs on every scrape, never before.
func (r *Registry) OnScrape(fn func(emit func(Sample))) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.scrapes = append(r.scrapes, fn)
}

// Counter exposes c as the metric d with these label values.
func (r *Registry) Counter(d *Desc, c *Counter, values ...string) {
	r.OnScrape(func(emit func(Sample)) { emit(Sample{Desc: d, Values: values, Value: float64(c.Load())}) })
}

// Gauge exposes g as the metric d with these label values.
func (r *Registry) Gauge(d *Desc, g *Gauge, values ...string) {
	r.OnScrape(func(emit func(Sample)) { emit(Sample{Desc: d, Values: values, Value: float64(g.Load())}) })
}

// Func exposes the result of fn as the metric d with these label values.
func (r *Registry) Func(d *Desc, fn func() float64, values ...string) {
	r.OnScrape(func(emit func(Sample)) { emit(Sample{Desc: d, Values: values, Value: fn()}) })
}

// Histogram exposes h as the metric d with these label values.
func (r *Registry) Histogram(d *Desc, h *Histogram, values ...string) {
	r.OnScrape(func(emit func(Sample)) { emit(Sample{Desc: d, Values: values, Hist: h}) })
}

func (r *Registry) collect(emit func(Sample)) {
	r.mu.Lock()
	scrapes := slices.Clip(r.scrapes)
	r.mu.Unlock()
	for _, fn := range scrapes {
		fn(emit)
	}
}
