// Package clientmetrics keeps the metrics that clients push to a broker (KIP-714), and exports them as
// Prometheus series. core/telemetry decides what each client is asked for.
package clientmetrics

import (
	"crypto/rand"
	"encoding/hex"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/telemetry"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/otlp"
	"github.com/kalda/kalda/internal/obs"
)

// Manager holds the client metrics subscriptions, the clients that have asked for them, and the latest value
// of each metric that a client has pushed. It is safe for concurrent use.
type Manager struct {
	now          func() time.Time
	Decompressor batch.Decompressor // decompresses pushed metrics, up to a size limit

	mu            sync.Mutex
	subscriptions *telemetry.Set
	clients       *telemetry.Clients
	values        map[[16]byte]*clientValues // by client instance id
}

// clientValues holds one client's metrics. The keys of series come from seriesKey: a metric's name and
// labels.
type clientValues struct {
	id     string // client.id
	series map[string]*otlp.Point
}

// maxExpansion is the factor by which a push of telemetry.max.bytes may grow when it is decompressed.
const maxExpansion = 16

// Init prepares a Manager for at most maxClients clients. maxBytes is telemetry.max.bytes, the size limit of
// a push before decompression.
func (m *Manager) Init(maxClients, maxBytes int, now func() time.Time) {
	m.now = now
	m.subscriptions = new(telemetry.Set)
	m.values = map[[16]byte]*clientValues{}
	m.clients = telemetry.NewClients(maxClients, func(id [16]byte) { delete(m.values, id) })
	m.Decompressor.MaxBytes = maxExpansion * maxBytes
}

// ApplyImage loads the subscriptions of an image, if d says that they changed.
func (m *Manager) ApplyImage(img *meta.Image, d *meta.Delta) {
	changed := d.Snapshot
	for c := range d.Configs {
		changed = changed || c.Kind == meta.ConfigClientMetrics
	}
	if !changed {
		return
	}
	set := new(telemetry.Set)
	for c, values := range img.Configs() {
		if c.Kind == meta.ConfigClientMetrics {
			set.Subscriptions = append(set.Subscriptions, telemetry.NewSubscription(c.Name, values))
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	set.Generation = m.subscriptions.Generation + 1
	m.subscriptions = set
}

// HasSubscriptions reports whether any client metrics subscription is configured.
func (m *Manager) HasSubscriptions() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.subscriptions.Subscriptions) > 0
}

// Subscribe registers a client, and returns which metrics it should push and how often.
func (m *Manager) Subscribe(client *telemetry.Client) (telemetry.Plan, kerr.Code) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.now()
	m.clients.Expire(now)
	return m.clients.Subscribe(now, client, m.subscriptions)
}

// AdmitPush checks that a client's push belongs to its current subscription, and is not too early.
func (m *Manager) AdmitPush(client *telemetry.Client, subscriptionID int32, terminating bool) kerr.Code {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.now()
	m.clients.Expire(now)
	return m.clients.Push(now, client, m.subscriptions, subscriptionID, terminating)
}

// Store replaces a client's metrics with those of a push. Clients are asked for cumulative values. If a
// client sends a delta anyway, Store adds it to the previous value.
func (m *Manager) Store(client *telemetry.Client, points []otlp.Point) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.clients.Knows(client.Instance) { // The client was evicted while its push was being decoded.
		return
	}
	v := m.values[client.Instance]
	if v == nil {
		v = &clientValues{id: client.ID, series: map[string]*otlp.Point{}}
		m.values[client.Instance] = v
	}
	next := make(map[string]*otlp.Point, len(points))
	for i := range points {
		p := &points[i]
		key := seriesKey(p)
		if old := v.series[key]; old != nil && p.Delta {
			p.Value += old.Value
		}
		next[key] = p
	}
	v.series = next
}

func seriesKey(p *otlp.Point) string {
	var b strings.Builder
	b.WriteString(p.Name)
	for _, l := range p.Labels {
		b.WriteByte(0)
		b.WriteString(l.Name)
		b.WriteByte(1)
		b.WriteString(l.Value)
	}
	return b.String()
}

// NewInstanceID returns a random UUID for a client that has no instance id yet.
func NewInstanceID() (id [16]byte) {
	_, _ = rand.Read(id[:]) // never fails
	id[6] = id[6]&0x0f | 0x40
	id[8] = id[8]&0x3f | 0x80
	return id
}

// Collect emits the metrics that clients have pushed, with their own labels plus client_id and
// client_instance_id.
func (m *Manager) Collect(emit func(obs.Sample)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.clients.Expire(m.now())
	for instance, v := range m.values {
		for _, p := range v.series {
			emit(toSample(instance, v.id, p))
		}
	}
}

func toSample(instance [16]byte, client string, p *otlp.Point) obs.Sample {
	d := &obs.Desc{
		Name: seriesName(p), Help: "Pushed by a client (KIP-714).", Kind: obs.KindGauge,
		Labels: []string{"client_id", "client_instance_id"},
	}
	s := obs.Sample{Desc: d, Value: p.Value, Values: []string{
		strings.ToValidUTF8(client, "?"), hex.EncodeToString(instance[:]),
	}}
	if p.Monotonic {
		d.Kind = obs.KindCounter
	}
	for _, l := range p.Labels {
		name := prometheusName(l.Name)
		if !slices.Contains(d.Labels, name) {
			d.Labels = append(d.Labels, name)
			s.Values = append(s.Values, strings.ToValidUTF8(l.Value, "?"))
		}
	}
	return s
}

// seriesName returns the Prometheus name of a client's metric. A name outside org.apache.kafka.* gets the
// prefix client_, so that it cannot replace a metric of the node.
func seriesName(p *otlp.Point) string {
	name := prometheusName(p.Name)
	if !strings.HasPrefix(name, "org_apache_kafka_") {
		name = "client_" + name
	}
	name = strings.TrimSuffix(name, "_total") // Prometheus reserves this suffix for counters.
	if p.Monotonic {
		name += "_total"
	}
	return name
}

// prometheusName converts s to a name of letters, digits and underscores that begins with a letter.
func prometheusName(s string) string {
	b := []byte(s)
	for i, c := range b {
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
		if !letter && (c < '0' || c > '9') {
			b[i] = '_'
		}
	}
	if len(b) == 0 || b[0] >= '0' && b[0] <= '9' || b[0] == '_' {
		b = append([]byte("client"), b...)
	}
	return string(b)
}
