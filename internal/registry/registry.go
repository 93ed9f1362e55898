// Package registry serves the REST API of Confluent's schema registry.
//
// A handler checks the user's permission, and then asks core/subjects, which decides. Package store provides
// the state and commits the changes. Package parse provides the schema languages. The listener and the logins
// belong to the caller.
package registry

import (
	"context"
	"net/http"
	"time"

	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/kafka/audit"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/registry/store"
	"github.com/kalda/kalda/internal/transport/perclient"
)

// The bounds of a request.
const (
	requestTimeout = 20 * time.Second // for all its waits and checks together
	freshTimeout   = 2 * time.Second  // after which a read makes do with the state that the node has

	maxBodyBytes   = 4 << 20
	smallBodyBytes = 32 << 10
	maxLargeBodies = 4 // in memory at once

	// A decoded value takes up to 400 bytes, and each level a frame of the stack. A schema's text is one value.
	maxBodyValues = 1 << 15
	maxBodyDepth  = 100
	// A schema's text may have one value for each limitPerValue bytes of the node's memory limit. Parsing takes
	// about 300 bytes for each, before a language's own bounds apply.
	limitPerValue = 1 << 10
)

// Registry is a node's schema registry. It is safe for concurrent use.
type Registry struct {
	Audit *audit.Trail // It may be set before the first request.

	clusterID   string
	memoryLimit memory.Limit
	store       *store.Store
	schemas     *schemaCache
	routes      []route
	largeBodies slots
	writers     *perclient.Slots[sender]
	crossOrigin http.CrossOriginProtection

	served, refused, failed obs.Counter
}

// New returns a Registry that has no state until Run.
func New(cfg store.Config, limit memory.Limit) *Registry {
	return &Registry{
		clusterID: cfg.ClusterID, store: store.New(cfg), routes: routes(), memoryLimit: limit,
		schemas:     newSchemaCache(limit.Fit(memory.ParsedSchemas, maxCacheBytes)),
		largeBodies: newSlots(maxLargeBodies),
		writers:     perclient.New[sender](1),
	}
}

// Run follows _schemas until ctx ends.
func (g *Registry) Run(ctx context.Context) { g.store.Run(ctx) }

// Handler returns the API as a user sees it who has already logged in.
func (g *Registry) Handler(user authorizer.Session) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q := &request{Registry: g, http: r, user: user, query: r.URL.Query()}
		defer q.release()
		answer, err := q.dispatch()
		if err != nil {
			g.writeError(w, err)
			return
		}
		g.served.Inc()
		writeAnswer(w, answer)
	})
}

// RegisterMetrics adds the registry's metrics.
func (g *Registry) RegisterMetrics(metrics *obs.Registry) {
	requests := &obs.Desc{
		Name: "kalda_schema_registry_requests_total", Kind: obs.KindCounter, Labels: []string{"status"},
		Help: "Requests to the schema registry, by the class of their HTTP status.",
	}
	metrics.Counter(requests, &g.served, "2xx")
	metrics.Counter(requests, &g.refused, "4xx")
	metrics.Counter(requests, &g.failed, "5xx")
	metrics.Func(&obs.Desc{
		Name: "kalda_schema_registry_versions", Kind: obs.KindGauge,
		Help: "Versions in all subjects, including soft-deleted ones.",
	}, func() float64 {
		if state := g.store.Current(); state != nil {
			return float64(state.Len())
		}
		return 0
	})
	metrics.Func(&obs.Desc{
		Name: "kalda_schema_registry_healthy", Kind: obs.KindGauge,
		Help: "1 while _schemas has the right settings and this node can read it to its end.",
	}, func() float64 {
		if g.store.Err() != nil {
			return 0
		}
		return 1
	})
}
