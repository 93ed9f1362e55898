package admin

import (
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/server/ensemble/security"
)

// registerCertificateExpiry adds the gauge that Kafka nodes have too, so that one alert covers both.
func registerCertificateExpiry(registry *obs.Registry, s *security.Settings) {
	expiry := &obs.Desc{
		Name: "kalda_listener_certificate_expiry_timestamp_seconds", Kind: obs.KindGauge,
		Help: "When the listener's certificate expires.", Labels: []string{"listener"},
	}
	register := func(listener string, t *security.TLS) {
		if t != nil {
			registry.Func(expiry, func() float64 { return float64(t.Certificate().NotAfter.Unix()) }, listener)
		}
	}
	register("client", s.Clients.TLS)
	register("quorum", s.Quorum.TLS)
	register("admin", s.Admin)
	register("metrics", s.Metrics)
	register("http", s.Console)
}
